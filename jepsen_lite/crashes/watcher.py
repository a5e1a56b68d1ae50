"""Find out which files a check may have changed, without looking at the others. See inotify(7).

Each file has its own watch, because a watch on its directory misses changes through a new hard
link. Stores through `mmap` cause no event, but they need a file that was opened for writing.
"""

from __future__ import annotations

import errno
import os
import select
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from struct import Struct
from typing import Final, NamedTuple

from jepsen_lite.crashes.sandbox import read_available
from jepsen_lite.machine.namespaces.privileges import call_libc

_READS: Final = 0x1 | 0x20  # IN_ACCESS, IN_OPEN
_WRITES: Final = 0x2 | 0x4 | 0x8  # IN_MODIFY, IN_ATTRIB, IN_CLOSE_WRITE
_NAMINGS: Final = 0x40 | 0x80 | 0x100 | 0x200  # IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE, IN_DELETE
_DEPARTURES: Final = 0x400 | 0x800  # IN_DELETE_SELF, IN_MOVE_SELF
_IGNORED: Final = 0x8000
_DONT_FOLLOW: Final = 0x200_0000
_EVENT: Final = Struct("iI4xI")  # watch, mask, length of the name


class Changes(NamedTuple):
    """Relative paths. If the empty path has *changed*, then anything may have."""

    changed: set[bytes]
    read: set[bytes]


class Watcher:
    """Watches paths in *directory* until *stack* closes. Raises OSError if that does not work."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self._directory = bytes(directory)
        self._paths: dict[int, bytes] = {}
        self._descriptor = call_libc("inotify_init1", os.O_NONBLOCK | os.O_CLOEXEC)
        stack.callback(os.close, self._descriptor)
        self._mounts = select.poll()  # A mount causes no event either.
        table = stack.enter_context(Path("/proc/self/mounts").open("rb"))  # noqa: SIM115
        self._mounts.register(table, select.POLLPRI)
        # Some file systems accept a watch, but report nothing.
        with tempfile.NamedTemporaryFile(dir=directory) as trial:
            self.add(name := os.fsencode(Path(trial.name).name))
            os.close(os.open(trial.name, os.O_RDWR))
            if name not in self.changes().changed:
                raise OSError(errno.ENOTSUP, "inotify reports nothing")

    def add(self, path: bytes) -> None:
        """Watch a file, or a directory with its names. Raise OSError if there are too many."""
        mask = _READS | _WRITES | _NAMINGS | _DEPARTURES | _DONT_FOLLOW
        watch = call_libc(
            "inotify_add_watch", self._descriptor, self._directory + b"/" + path, mask
        )
        self._paths[watch] = path

    def changes(self) -> Changes:
        """Return what has happened since the last call."""
        changes = Changes({b""} if self._mounts.poll(0) else set(), set())
        for watch, mask, name in self._events():
            path = self._paths.get(watch, b"")  # An overflow of the queue has no watch.
            if not name:
                (changes.read if mask & _READS else changes.changed).add(path)
            elif mask & _NAMINGS:
                changes.changed.add((path + b"/" + name).removeprefix(b"/"))
            if mask & _IGNORED:
                self._paths.pop(watch, None)
        return changes

    def _events(self) -> Iterator[tuple[int, int, bytes]]:
        while data := read_available(self._descriptor):
            end = 0
            while end < len(data):
                watch, mask, length = _EVENT.unpack_from(data, end)
                end += _EVENT.size + length
                yield watch, mask, data[end - length : end].rstrip(b"\0")
