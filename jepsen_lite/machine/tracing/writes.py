"""The handlers of calls that change the data of a file. The data is read back from that file."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from jepsen_lite.machine.disks.model import PAGE
from jepsen_lite.machine.disks.model.disk import KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE
from jepsen_lite.machine.tracing.call import AT_FDCWD, Call
from jepsen_lite.machine.tracing.closes import Closes
from jepsen_lite.machine.tracing.comparison import changed_pages
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.limits import Limits
from jepsen_lite.machine.tracing.mappings import Mappings
from jepsen_lite.machine.tracing.steps import Run, Steps, Sync, has_failed
from jepsen_lite.machine.tracing.syncs import Syncs

_AT_POSITION: Final = -1
_RWF_DSYNC, _RWF_SYNC, _RWF_APPEND, _RWF_NOAPPEND, _RWF_ATOMIC = 0x2, 0x4, 0x10, 0x20, 0x40
_SECTOR: Final = 512
_BUFFERS_MAX: Final = 1024


class Writes:
    """Repeats writes on the model. See `Tracer` for *will_fail*."""

    def __init__(
        self,
        files: Files,
        mappings: Mappings,
        closes: Closes,
        syncs: Syncs,
        limits: Limits,
        will_fail: Callable[[], bool],
    ) -> None:
        self._files = files
        self._disk = files.disk
        self._mappings = mappings
        self._closes = closes
        self._syncs = syncs
        self._limits = limits
        self._will_fail = will_fail

    def write(self, call: Call, descriptor: int, size: int, offset: int = _AT_POSITION) -> Steps:
        """Handle `write` and `pwrite`."""
        return self._write(call, descriptor, offset, lambda: size != 0)

    def write_buffers(
        self,
        call: Call,
        descriptor: int,
        buffers: int,
        count: int,
        offset: int = _AT_POSITION,
        options: int = 0,
    ) -> Steps:
        """Handle `writev` and its variants."""

        def has_data() -> bool:
            indexes = range(min(count, _BUFFERS_MAX))
            return any(call.number_at(buffers + 16 * index + 8) for index in indexes)

        return self._write(call, descriptor, offset, has_data, options)

    def copy(
        self, call: Call, size: int, source: int, source_pointer: int, target: int, pointer: int = 0
    ) -> Steps:
        """Handle `sendfile`, `copy_file_range` and `splice`, which may have pointers to offsets."""
        status = os.stat(call.file(source))
        is_file = stat.S_ISREG(status.st_mode)

        def has_data() -> bool:
            position = call.open_file(source).position
            start = call.number_at(source_pointer) if source_pointer else position
            return size != 0 and (not is_file or start < status.st_size)

        offset = call.number_at(pointer) if pointer else _AT_POSITION
        run = Run.ALONE if is_file else Run.BESIDE_OTHERS
        yield from self._write(call, target, offset, has_data, run=run)

    def truncate_name(self, call: Call, name: int, size: int) -> Steps:
        """Handle `truncate`."""
        return self.truncate(call.resolve(AT_FDCWD, call.text_at(name), follow=True), size)

    def truncate_descriptor(self, call: Call, descriptor: int, size: int) -> Steps:
        """Handle `ftruncate`."""
        return self.truncate(call.file(descriptor), size)

    def truncate(self, path: bytes, size: int) -> Steps:
        """Run a call that sets the size of the file at *path*."""
        if not (inode := self._files.use(path)):
            return
        self._files.check_size(inode)
        self._mappings.collect(inode)
        if not has_failed((yield Run.ALONE)) and self._files.size(inode) == size:
            self._disk.truncate(inode, size)
            if size == 0:
                self._closes.watch(inode)
        self._files.copy_time(inode)

    def allocate(self, call: Call, descriptor: int, mode: int, offset: int, length: int) -> Steps:
        """Handle `fallocate`. Modes that the model lacks fail, as on many file systems."""
        if not (inode := self._files.use(call.file(descriptor))):
            return
        mode &= 0xFFFF_FFFF
        self._mappings.collect(inode)
        if mode & ~(KEEP_SIZE | PUNCH_HOLE | ZERO_RANGE):
            self._limits.refuse(call, "a mode of fallocate", errno.EOPNOTSUPP)
        elif self._will_fail():
            _fail(call, lambda: self._disk.fallocate(inode, mode, offset, length))
        elif (result := (yield Run.ALONE)) == 0 or (
            result is None and self._has_changed(inode, offset, length)
        ):
            self._disk.fallocate(inode, mode, offset, length)
        self._files.copy_time(inode)

    def _write(
        self,
        call: Call,
        descriptor: int,
        offset: int,
        has_data: Callable[[], bool],
        options: int = 0,
        run: Run = Run.ALONE,
    ) -> Steps:
        if not (inode := self._files.use(call.file(descriptor))):
            return
        if options & _RWF_ATOMIC:  # The model would tear this write.
            self._limits.refuse(call, "RWF_ATOMIC", errno.EOPNOTSUPP)
            return
        self._files.check_size(inode)
        position, flags = call.open_file(descriptor)
        flags = _with_options(flags, options)
        uses_position = offset == _AT_POSITION and not flags & os.O_APPEND
        if flags & os.O_APPEND:  # On Linux, even `pwrite` then appends.
            offset = self._files.size(inode)
        elif uses_position:
            offset = position
        if self._will_fail() and flags & os.O_ACCMODE != os.O_RDONLY and has_data():
            _fail(call, lambda: self._disk.write(inode, offset, b""))
            return
        self._files.being_written.append(inode)
        try:
            size = yield run
        finally:
            self._files.being_written.remove(inode)
        if size is None:
            self._copy_changes(inode, offset, offset)
        if size is None or size <= 0:
            self._files.copy_time(inode)
            return
        start, end = offset, offset + size
        if uses_position and _position(call, descriptor) != end:  # Another thread has moved it.
            start, end = self._copy_changes(inode, start, end)
        else:
            self._copy_range(inode, start, end)
        if flags & os.O_DIRECT and start % _SECTOR == end % _SECTOR == 0:
            self._disk.write_out(inode, start, end)
        if flags & os.O_DSYNC:
            sync = Sync(call.thread, inode, flags & os.O_SYNC != os.O_SYNC, (start, end))
            yield from self._syncs.perform(call, sync, result=size)

    def _copy_range(self, inode: int, start: int, end: int) -> None:
        if inode in self._mappings.writable:  # Earlier stores to these pages cannot come later.
            start, end = start - start % PAGE, end + -end % PAGE
        descriptor = self._files.descriptors[inode]
        self._disk.advance(os.fstat(descriptor).st_mtime_ns)
        self._disk.write(inode, start, os.pread(descriptor, end - start, start))

    def _copy_changes(self, inode: int, start: int, end: int) -> tuple[int, int]:
        """Search the file for a write, and return its range, or else the one that was expected."""
        changes = list(changed_pages(self._disk, inode, self._files.descriptors[inode]))
        for offset, data in changes:
            self._disk.write(inode, offset, data)
            end = offset + len(data)
        self._files.copy_time(inode)
        return changes[0][0] if changes else start, end

    def _has_changed(self, inode: int, offset: int, length: int) -> bool:
        if self._files.size(inode) != self._disk.attributes(inode).size:
            return True
        modelled = self._disk.read(inode, offset, length)
        return os.pread(self._files.descriptors[inode], len(modelled), offset) != modelled


def _with_options(flags: int, options: int) -> int:
    """Return the *flags* of an open file, as the *options* of `pwritev2` change them."""
    for option, flag in (
        (_RWF_DSYNC, os.O_DSYNC),
        (_RWF_SYNC, os.O_SYNC),
        (_RWF_APPEND, os.O_APPEND),
    ):
        if options & option:
            flags |= flag
    return flags & ~os.O_APPEND if options & _RWF_NOAPPEND else flags


def _position(call: Call, descriptor: int) -> int | None:
    with suppress(OSError):  # It may have been closed, or the thread may have been killed.
        return call.open_file(descriptor).position
    return None


def _fail(call: Call, attempt: Callable[[], object]) -> None:
    """Give *call* the error with which the model refuses *attempt*, and leave the file alone."""
    try:
        attempt()
    except OSError as error:
        call.set_result(-(error.errno or errno.EIO))
