"""The free space of a disk that fills up during a run. All amounts are pages."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Hashable, Iterator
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
    has been full for *seconds*, or has refused *refusals* calls, unless that is 0.
    """

    def __init__(self, disk: Disk, pages: int, seconds: float = inf, refusals: int = 0) -> None:
        self.open_inodes: Callable[[], Collection[int]] = tuple
        """Returns the open files, which keep their pages even if they are deleted."""
        self._disk = disk
        self._left = pages
        self._seconds = seconds
        self._capacity: int | None = None
        self._full_until = inf
        self._refusals_max = refusals
        self._refusals = 0
        self._first_refused: Hashable = None
        self._last_retry = 0
        """The number of the latest refusal of that same call."""
        self._noticed = 0
        """How many refusals came before the program last saw that the disk was full."""

    def free(self) -> int | None:
        """Return the free pages, or None if the disk has not run out of them."""
        self._noticed = self._refusals
        return self._free()

    def grant(self, pages: int) -> int:
        """Return how many of *pages* a call can have."""
        if not pages:
            return 0
        if self._capacity is None and pages > self._left:
            self._capacity = self._used() + self._left
            self._full_until = time.monotonic() + self._seconds
        if (free := self._free()) is None or free >= pages:
            return pages
        self._noticed = self._refusals
        return free

    def note_refusal(self, call: Hashable) -> None:
        """Count a *call* that has failed. A retry is equal to it."""
        self._refusals += 1
        if self._first_refused in {None, call}:
            self._first_refused, self._last_retry = call, self._refusals
        if self._refusals == self._refusals_max:
            self._full_until = -inf

    def turning_points(self) -> tuple[int, ...]:
        """Return the values of *refusals* that are worth trying, and would have changed this run.

        A runtime can hide refusals by retrying. libuv hides one, and a text file in Python two.
        """
        return tuple(one for one in sorted({1, 2, self._last_retry}) if 0 < one <= self._noticed)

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

    def _free(self) -> int | None:
        if self._capacity is None or time.monotonic() > self._full_until:
            return None
        return max(self._capacity - self._used(), 0)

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


def fill_points(recording: Recording) -> Iterator[tuple[int, int]]:
    """Yield the sizes of a `Space` that runs out at the start or in the middle of each call.

    Each comes with the index of that call.
    """
    total = 0
    for index, disk in islice(recording.replay(), len(recording.events)):
        event = recording.events[index]
        if pages := pages_for(disk, event.name, *event.args):
            yield from ((size, index) for size in sorted({total, total + pages // 2}))
            total += pages
