"""The handlers of calls that change the data of a file. The data is read back from that file."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from jepsen_lite.machine.disks.model import PAGE
from jepsen_lite.machine.disks.model.disk import KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE
from jepsen_lite.machine.tracing.call import AT_FDCWD, Call
from jepsen_lite.machine.tracing.closes import Closes
from jepsen_lite.machine.tracing.comparison import changed_pages
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.gate import Gate, passing_errors_to
from jepsen_lite.machine.tracing.limits import Limits
from jepsen_lite.machine.tracing.mappings import Mappings
from jepsen_lite.machine.tracing.steps import Run, Steps, Sync, has_failed
from jepsen_lite.machine.tracing.syncs import Syncs

_AT_POSITION: Final = -1
_RWF_DSYNC, _RWF_SYNC, _RWF_APPEND, _RWF_NOAPPEND, _RWF_ATOMIC = 0x2, 0x4, 0x10, 0x20, 0x40
_SECTOR: Final = 512
_BUFFERS_MAX: Final = 1024
_BYTES_MAX: Final = 0x7FFF_F000
"""The most that Linux writes in one call."""
_SIZE_ARGUMENT: Final = {
    "write": 2,
    "pwrite64": 2,
    "sendfile": 3,
    "fallocate": 3,
    "copy_file_range": 4,
    "splice": 4,
}


class Writes:
    """Repeats writes on the model."""

    def __init__(
        self,
        files: Files,
        mappings: Mappings,
        closes: Closes,
        syncs: Syncs,
        limits: Limits,
        gate: Gate | None,
    ) -> None:
        self._files = files
        self._disk = files.disk
        self._mappings = mappings
        self._closes = closes
        self._syncs = syncs
        self._limits = limits
        self._gate = gate

    def write(self, call: Call, descriptor: int, size: int, offset: int = _AT_POSITION) -> Steps:
        """Handle `write` and `pwrite`."""
        return self._write(call, descriptor, offset, lambda: size)

    def write_buffers(
        self, call: Call, descriptor: int, offset: int = _AT_POSITION, options: int = 0
    ) -> Steps:
        """Handle `writev` and its variants."""
        return self._write(call, descriptor, offset, lambda: sum(_lengths(call).values()), options)

    def copy(
        self, call: Call, size: int, source: int, source_pointer: int, target: int, pointer: int = 0
    ) -> Steps:
        """Handle `sendfile`, `copy_file_range` and `splice`, which may have pointers to offsets."""
        status = os.stat(call.file(source))
        is_file = stat.S_ISREG(status.st_mode)

        def wanted() -> int:
            position = call.open_file(source).position
            start = call.number_at(source_pointer) if source_pointer else position
            return min(size % (1 << 64), status.st_size - start if is_file else _BYTES_MAX)

        offset = call.number_at(pointer) if pointer else _AT_POSITION
        run = Run.ALONE if is_file else Run.BESIDE_OTHERS
        yield from self._write(call, target, offset, wanted, run=run)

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
        elif self._gate and offset >= 0 and length > 0:
            length = _admit(call, length, partial(self._gate.admit_fallocate, inode, mode, offset))
        if call.is_skipped:
            return
        if (result := (yield Run.ALONE)) is not None:
            call.restore()
        if result == 0 or (result is None and self._has_changed(inode, offset, length)):
            with passing_errors_to(call):
                self._disk.fallocate(inode, mode, offset, length)
        self._files.copy_time(inode)

    def _write(
        self,
        call: Call,
        descriptor: int,
        offset: int,
        wanted: Callable[[], int],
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
        is_valid = offset >= 0 and flags & os.O_ACCMODE != os.O_RDONLY
        if self._gate and is_valid and (most := wanted()) > 0:
            _admit(call, most, partial(self._gate.admit_write, inode, offset))
        if call.is_skipped:
            return
        self._files.being_written.append(inode)
        try:
            size = yield run
        finally:
            self._files.being_written.remove(inode)
        if size is None:
            self._copy_changes(inode, offset, offset)
        else:
            call.restore()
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


def _admit(call: Call, size: int, fitting: Callable[[int], int]) -> int:
    """Shorten *call* to the *fitting* part of its *size* bytes, or give it that error."""
    admitted = size
    with passing_errors_to(call):
        admitted = fitting(size)
    if admitted < size:
        _shorten(call, admitted)
    return admitted


def _shorten(call: Call, size: int) -> None:
    if call.name in _SIZE_ARGUMENT:
        call.set_argument(_SIZE_ARGUMENT[call.name], size)
        return
    for count, (address, length) in enumerate(_lengths(call).items(), 1):
        if size <= length:
            call.borrow(address, size.to_bytes(8, "little"))
            call.set_argument(2, count)
            return
        size -= length


def _lengths(call: Call) -> dict[int, int]:
    """Return the length of each buffer of a `writev`, by the address of that number."""
    _, buffers, count, *_ = call.arguments
    addresses = (buffers + 16 * index + 8 for index in range(min(count, _BUFFERS_MAX)))
    return {address: call.number_at(address) for address in addresses}
