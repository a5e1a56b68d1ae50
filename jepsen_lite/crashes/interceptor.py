"""Handle the calls of a recorded program that FUSE alone would get wrong.

FUSE locks a file during its sync, which a real file system does not do. A held sync would then keep
out the very writes that it must not cover. So a helper process makes the sync in the caller's
place, and then waits for its end in an ioctl, which takes no lock.

FUSE also never hears of a rename or a link across the edge of its mount.
"""

from __future__ import annotations

import mmap
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks import global_syncs
from jepsen_lite.machine.disks import protocol as fuse
from jepsen_lite.machine.disks.edges import descriptor_field, path_outside
from jepsen_lite.machine.disks.seccomp import FILE_SYNCS, NAMINGS, OTHER_RANGE_SYNC, StoppedCall
from jepsen_lite.machine.namespaces.privileges import call_libc
from jepsen_lite.machine.threads import is_alone
from jepsen_lite.outcome.gaps import UNFOLLOWED_RANGE_SYNC, UNSEEN_SYNCS, Gap, GapCode
from jepsen_lite.support.visibility import is_hidden

_PATH_BYTES: Final = 300


class Interceptor:
    """Create it in the process that serves *directory*, and call `install` in the program's."""

    def __init__(self, directory: Path, *, slow_syncs: bool, watches_edge: bool) -> None:
        self._directory = directory
        self._calls = OTHER_RANGE_SYNC, *FILE_SYNCS * slow_syncs, *NAMINGS * watches_edge
        self._sandbox = os.getpid()
        # The three processes share this memory.
        self.helpers = memoryview(mmap.mmap(-1, 8)).cast("q")
        """Holds the helper's pid, once it runs."""
        self._has_missed_syncs = mmap.mmap(-1, 1)
        self._has_other_range_sync = mmap.mmap(-1, 1)
        self._outside = mmap.mmap(-1, _PATH_BYTES)

    def install(self) -> None:
        """Start the helper, which watches this process and its descendants."""
        extension = global_syncs.Extension(self._calls, self._handle, self._is_harmless)
        self.helpers[0] = global_syncs.watch_syncs(self._directory, self._miss, extension) or 0

    def gaps(self, *, has_lost_naming: bool) -> Iterator[Gap]:
        """Yield the blind spots that the program may have touched. See `Drive.has_lost_naming`."""
        if self._has_missed_syncs[0]:
            yield UNSEEN_SYNCS
        if self._has_other_range_sync[0]:
            yield UNFOLLOWED_RANGE_SYNC
        subject = "moves into or out of the directory"
        if path := self._outside[:].rstrip(b"\0").decode(errors="replace"):
            reason = f"a rename or a link failed, because {path} is outside the test's own mount"
            yield Gap(GapCode.EDGE_CROSSED, subject, reason)
        elif has_lost_naming:
            reason = (
                "a rename or a link with hidden paths may have led outside the test's own mount"
            )
            yield Gap(GapCode.EDGE_CROSSED, subject, reason)

    def _miss(self) -> None:
        self._has_missed_syncs[0] = 1

    def _is_harmless(self, call: StoppedCall) -> bool:
        """Return whether *call* is a sync whose lock no other thread can meet."""
        return call.name in FILE_SYNCS and is_alone(call.thread, self._sandbox, self.helpers)

    def _handle(self, call: StoppedCall) -> bool:
        if call.name in FILE_SYNCS:
            return self._sync_file(call)
        if call.name in NAMINGS:
            self._note_naming(call)
            return False
        if call.name == OTHER_RANGE_SYNC:
            file = Path(f"/proc/{call.thread}/fd/{call.arguments[0]}")
            if is_hidden(call.thread) or file.stat().st_dev == self._directory.stat().st_dev:
                self._has_other_range_sync[0] = 1
            return False
        with suppress(OSError), _opened(self._directory) as root:
            _stand_in(root, call.thread)
        return global_syncs.pass_on(call, self._directory, self._miss)

    def _sync_file(self, call: StoppedCall) -> bool:
        descriptor = call.arguments[0]
        path = Path(f"/proc/{call.thread}/fd/{descriptor}")
        status = path.stat()
        if (
            status.st_dev != self._directory.stat().st_dev
            or stat.S_IFMT(status.st_mode) not in {stat.S_IFREG, stat.S_IFDIR}
            or descriptor_field(call.thread, descriptor, "flags", 8) & os.O_PATH
        ):
            return False
        with _opened(path) as file:
            _stand_in(file, call.thread)
            call_libc(call.name, file)
            call_libc("ioctl", file, fuse.AWAIT_SYNC, None)
        return True

    def _note_naming(self, call: StoppedCall) -> None:
        try:
            path = path_outside(call, self._directory)
        except PermissionError:
            with _opened(self._directory) as root:
                call_libc("ioctl", root, fuse.EXPECT_NAMING, fuse.NUMBER.pack(call.thread))
            return
        if path and not self._outside[0]:
            self._outside[:] = os.fsencode(path)[-_PATH_BYTES:].ljust(_PATH_BYTES, b"\0")


@contextmanager
def _opened(path: Path) -> Iterator[int]:
    file = os.open(path, fuse.OWN_OPEN)
    try:
        yield file
    finally:
        os.close(file)


def _stand_in(file: int, thread: int) -> None:
    call_libc("ioctl", file, fuse.STAND_IN, fuse.NUMBER.pack(thread))
