"""The free space of a disk that fills up during a run. All amounts are pages."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator
from itertools import islice
from math import inf
from typing import Any

from jepsen_lite.crashes.recording import Recording
from jepsen_lite.machine.disks.model import PAGE, Disk
from jepsen_lite.machine.disks.model.disk import PUNCH_HOLE
from jepsen_lite.machine.disks.model.inodes import INLINE_TARGET_BYTES


class Space:
    """Lets a program allocate *pages* on *disk*. From then on, it gets only what it frees.

    Waiting for an operator is a correct way to handle a full disk. So there is space again after it
    has been full for *seconds*.
    """

    def __init__(self, disk: Disk, pages: int, seconds: float = inf) -> None:
        self.open_inodes: Callable[[], Collection[int]] = tuple
        """Returns the open files, which keep their pages even if they are deleted."""
        self._disk = disk
        self._left = pages
        self._seconds = seconds
        self._capacity: int | None = None
        self._full_until = inf

    def free(self) -> int | None:
        """Return the free pages, or None if the disk has not run out of them."""
        if self._capacity is None or time.monotonic() > self._full_until:
            return None
        return max(self._capacity - self._used(), 0)

    def grant(self, pages: int) -> int:
        """Return how many of *pages* a call can have."""
        if not pages:
            return 0
        if self._capacity is None and pages > self._left:
            self._capacity = self._used() + self._left
            self._full_until = time.monotonic() + self._seconds
        return pages if (free := self.free()) is None else min(pages, free)

    def fitting(self, inode: int, offset: int, size: int) -> int:
        """Return how many of *size* bytes can be written at *offset*."""
        holes = self._disk.holes(inode, offset, size)
        granted = self.grant(sum(map(len, holes)))
        for hole in holes:
            if granted < len(hole):
                return max(hole[granted] * PAGE - offset, 0)
            granted -= len(hole)
        return size

    def count(self, name: str, *args: Any) -> None:
        """Count a call that is about to be made."""
        self._left = max(self._left - pages_for(self._disk, name, *args), 0)

    def _used(self) -> int:
        return self._disk.used_pages(self.open_inodes())


def pages_for(disk: Disk, name: str, *args: Any) -> int:
    """Return how many pages a call of *disk* would allocate. An empty file needs none."""
    match name, args:
        case "write", (inode, offset, data):
            return sum(map(len, disk.holes(inode, offset, len(data))))
        case "fallocate", (inode, mode, offset, length) if not mode & PUNCH_HOLE:
            return sum(map(len, disk.holes(inode, offset, length)))
        case "symlink", (_, _, target, *_):
            return len(target) > INLINE_TARGET_BYTES
        case _:
            return name == "mkdir"


def fill_points(recording: Recording) -> Iterator[int]:
    """Yield the sizes of a `Space` that runs out at the start or in the middle of each call."""
    total = 0
    for index, disk in islice(recording.replay(), len(recording.events)):
        event = recording.events[index]
        if pages := pages_for(disk, event.name, *event.args):
            yield from sorted({total, total + pages // 2})
            total += pages
