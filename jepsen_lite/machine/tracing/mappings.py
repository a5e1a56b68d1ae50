"""Find the stores through shared mappings, which need no system call.

Each file with a writable mapping is compared with the model before every sync of any file. The
kernel may write a page at any time, so a store can become durable before the log that describes it.
"""

from __future__ import annotations

import errno
import mmap
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.machine.tracing.call import Call
from jepsen_lite.machine.tracing.comparison import changed_pages
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.steps import Run, Steps, has_failed

_SHARED: Final = re.compile(rb"^(\w+)-(\w+) ...s (\w+) (\S+ \d+)", re.MULTILINE)


class Range(NamedTuple):
    """A mapped part of a file."""

    inode: int
    start: int
    end: int


class Mappings:
    """The shared mappings of our files."""

    def __init__(self, files: Files) -> None:
        self.writable: set[int] = set()
        self.errors: dict[int, int] = {}
        """The errors with which the model has refused stores. The file's next sync reports one."""
        self._files = files
        self._inodes: dict[bytes, int] = {}
        """By the device and number in /proc/PID/maps. On btrfs and overlayfs, `stat` has others."""

    def map(self, call: Call, protection: int, descriptor: int) -> Steps:
        """Handle `mmap`."""
        if inode := self._files.use(call.file(descriptor)):
            address = yield Run.ALONE
            if protection & mmap.PROT_WRITE and not has_failed(address):
                self.writable.add(inode)
            if address is not None:
                for key, _, _ in _shared_mappings(call.thread, address, 1):
                    self._inodes[key] = inode

    def make_writable(self, call: Call, address: int, length: int) -> None:
        """Handle `mprotect`."""
        if not self.writable.issuperset(self._inodes.values()):
            self.writable.update(part.inode for part in self.ranges(call.thread, address, length))

    def punch_hole(self, call: Call, address: int, length: int) -> None:
        """Handle `madvise` with MADV_REMOVE."""
        if self.ranges(call.thread, address, length):
            self._files.disk.note_unmodelled("used MADV_REMOVE, which the tracer cannot follow")

    def ranges(self, thread: int, address: int, length: int) -> list[Range]:
        """Return the parts of our files that *thread* has in a range of its memory."""
        found = _shared_mappings(thread, address, length) if self._inodes else ()
        return [Range(self._inodes[key], *span) for key, *span in found if key in self._inodes]

    def collect(self, only: int | None = None) -> None:
        """Pass the new stores on to the model as writes, for all files or for *only* one."""
        disk = self._files.disk
        for inode in sorted(self.writable if only is None else self.writable & {only}):
            self._files.check_size(inode)
            self._files.wasted_bytes += disk.attributes(inode).blocks * 512
            for offset, data in changed_pages(disk, inode, self._files.descriptors[inode]):
                try:
                    disk.write(inode, offset, data)
                except OSError as error:  # The program still sees what it has stored.
                    self.errors[inode] = error.errno or errno.EIO
                    disk.write(inode, offset, data)

    def keep_those_of(self, threads: Iterable[int]) -> set[int]:
        """Return the inodes that *threads* have mapped, and stop comparing the others."""
        mapped: set[int] = set()
        for thread in threads:
            with suppress(OSError):
                mapped.update(part.inode for part in self.ranges(thread, 0, 1 << 64))
        for inode in sorted(self.writable - mapped):
            self.collect(inode)
        self.writable &= mapped
        self._inodes = {key: inode for key, inode in self._inodes.items() if inode in mapped}
        return mapped


def _shared_mappings(thread: int, address: int, length: int) -> Iterator[tuple[bytes, int, int]]:
    """Yield the file of each shared mapping in a range of memory, with the offsets in that file."""
    for *numbers, key in _SHARED.findall(Path(f"/proc/{thread}/maps").read_bytes()):
        low, high, offset = (int(number, 16) for number in numbers)
        start, end = max(low, address), min(high, address + length)
        if start < end:
            yield key, start - low + offset, end - low + offset
