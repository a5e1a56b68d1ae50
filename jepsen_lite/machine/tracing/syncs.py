"""The handlers of syncs. Only the model is synced, because the real files never lose power."""

from __future__ import annotations

import mmap
import os
import stat

from jepsen_lite.machine.tracing.call import Call
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.mappings import Mappings
from jepsen_lite.machine.tracing.steps import Run, Steps, Sync
from jepsen_lite.outcome.gaps import UNFOLLOWED_RANGE_SYNC, Gap

_MS_INVALIDATE, _MS_SYNC = 0x2, 0x4
_ANY_WAIT, _WRITE_AND_WAIT = 0x5, 0x6  # flags of sync_file_range


class Syncs:
    """Turns the calls that make data durable into `Sync` steps. The kernel gets invalid ones."""

    def __init__(self, files: Files, mappings: Mappings) -> None:
        self.gaps: set[Gap] = set()
        self._files = files
        self._mappings = mappings
        folders = files.directory, os.path.dirname(files.directory)
        self._devices = {os.stat(folder).st_dev for folder in folders}
        """A test may have mounted the directory, which normally is on its parent's file system."""

    def sync_file(self, call: Call, descriptor: int, *, data_only: bool) -> Steps:
        """Handle `fsync` and `fdatasync`."""
        status = os.stat(call.file(descriptor))
        inode = self._files.inode_of(status)
        has_data = stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode)
        if inode and has_data and not call.open_file(descriptor).flags & os.O_PATH:
            yield from self.perform(call, Sync(call.thread, inode, data_only))

    def sync_all(self, call: Call) -> Steps:
        """Handle `sync`."""
        yield from self.perform(call, Sync(call.thread, None))

    def sync_file_system(self, call: Call, descriptor: int) -> Steps:
        """Handle `syncfs`."""
        status = os.stat(call.file(descriptor))
        is_ours = status.st_dev in self._devices or self._files.inode_of(status)
        if is_ours and not call.open_file(descriptor).flags & os.O_PATH:
            yield from self.sync_all(call)

    def sync_memory(self, call: Call, address: int, length: int, flags: int) -> Steps:
        """Handle `msync`, which syncs only whole pages in its range."""
        if flags & 0xFFFF_FFFF & ~_MS_INVALIDATE != _MS_SYNC or address % mmap.PAGESIZE:
            return
        length += -length % mmap.PAGESIZE
        parts = self._mappings.syncable_ranges(call.thread, address, length)
        if syncs := [Sync(call.thread, inode, True, (start, end)) for inode, start, end in parts]:
            yield from self.perform(call, *syncs)

    def write_out(self, call: Call, descriptor: int, offset: int, length: int, flags: int) -> Steps:
        """Handle `sync_file_range`, which matters only if it waits."""
        inode = self._files.use(call.file(descriptor))
        if not (inode and flags & _ANY_WAIT and (yield Run.ALONE) == 0):
            return
        if flags & _WRITE_AND_WAIT != _WRITE_AND_WAIT:
            self.gaps.add(UNFOLLOWED_RANGE_SYNC)
        else:
            self._mappings.collect(inode)
            size = self._files.size(inode)
            if offset < (end := min(offset + length, size) if length else size):
                self._files.disk.write_out(inode, offset, end)

    def perform(self, call: Call, *syncs: Sync, result: int = 0) -> Steps:
        """Wait for *syncs*, and make *call* return the first error or else *result*."""
        self._mappings.collect()
        for sync in syncs:
            if error := -self._mappings.errors.pop(sync.inode or 0, 0) or (yield sync):
                result = error
                break
        call.set_result(result)
