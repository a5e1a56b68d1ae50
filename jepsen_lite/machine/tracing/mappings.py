"""Find the stores through shared mappings, which need no system call.

Each file with a writable mapping is compared with the model before every sync of any file. The
kernel may write a page at any time, so a store can become durable before the log that describes it.
"""

from __future__ import annotations

import errno
import mmap
import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.machine.tracing.call import WITHOUT_TAG, Call
from jepsen_lite.machine.tracing.comparison import changed_pages
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.steps import Run, Steps, has_failed

_SHARED: Final = re.compile(rb"^(\w+)-(\w+) ...s (\w+) (\S+ \d+)", re.MULTILINE)
_DETAILS: Final = re.compile(rb"^(\w+-[^\n]*).*?^VmFlags:([^\n]*)", re.MULTILINE | re.DOTALL)


class Range(NamedTuple):
    """A mapped part of a file."""

    inode: int
    start: int
    end: int


class Mappings:
    """The shared mappings of our files."""

    def __init__(self, files: Files) -> None:
        self.writable: set[int] = set()
        self.writers: set[int] = set()
        """The threads that have made a writable mapping. An exit removes it without a call."""
        self.errors: dict[int, int] = {}
        """The errors with which the model has refused stores. The file's next sync reports one."""
        self._files = files
        self._read_only: set[int] = set()
        """The files that have been mapped through a read-only descriptor."""
        self._inodes: dict[bytes, int] = {}
        """By the device and number in /proc/PID/maps. On btrfs and overlayfs, `stat` has others."""

    def map(self, call: Call, protection: int, descriptor: int) -> Steps:
        """Handle `mmap`."""
        if not (inode := self._files.use(call.file(descriptor))):
            return
        if call.open_file(descriptor).flags & os.O_ACCMODE == os.O_RDONLY:
            self._read_only.add(inode)
        else:
            address = yield Run.ALONE
            if protection & mmap.PROT_WRITE and not has_failed(address):
                self.writable.add(inode)
                self.writers.add(call.thread)
            if address is not None:
                for key, _, _ in _shared_mappings(_table(call.thread), address, 1):
                    self._inodes[key] = inode

    def make_writable(self, call: Call, address: int, length: int) -> None:
        """Handle `mprotect`."""
        if not self.writable.issuperset(self._inodes.values()):
            self.writable.update(part.inode for part in self.ranges(call.thread, address, length))

    def unmap(self, call: Call, address: int, length: int) -> None:
        """Handle `munmap`, after which a program may rely on its stores as on writes."""
        for part in self.ranges(call.thread, address, length) if self.writable else ():
            self.collect(part.inode)

    def punch_hole(self, call: Call, address: int, length: int) -> None:
        """Handle `madvise` with MADV_REMOVE."""
        if self.ranges(call.thread, address, length):
            self._files.disk.note_unmodelled("used MADV_REMOVE, which the tracer cannot follow")

    def ranges(self, thread: int, address: int, length: int) -> list[Range]:
        """Return the parts of our files that *thread* has in a range of its memory."""
        found = _shared_mappings(_table(thread), address, length) if self._inodes else ()
        return self._ours(found)

    def syncable_ranges(self, thread: int, address: int, length: int) -> list[Range]:
        """Do the same, without those from a read-only descriptor, which `msync` ignores."""
        parts = self.ranges(thread, address, length)
        if self._read_only.isdisjoint(part.inode for part in parts):
            return parts
        details = _DETAILS.findall(Path(f"/proc/{thread}/smaps").read_bytes())
        table = b"\n".join(line for line, flags in details if b"sh" in flags.split())
        return self._ours(_shared_mappings(table, address, length))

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
            self._files.copy_time(inode)

    def mapped_by(self, threads: Iterable[int]) -> set[int]:
        """Return the inodes that *threads* have mapped."""
        mapped: set[int] = set()
        for thread in threads:
            with suppress(OSError):
                mapped.update(part.inode for part in self.ranges(thread, 0, 1 << 64))
        return mapped

    def keep_those_of(self, threads: Iterable[int]) -> set[int]:
        """Do the same, and stop comparing the other inodes."""
        mapped = self.mapped_by(threads)
        for inode in sorted(self.writable - mapped):
            self.collect(inode)
        self.writable &= mapped
        self._inodes = {key: inode for key, inode in self._inodes.items() if inode in mapped}
        return mapped

    def _ours(self, found: Iterable[tuple[bytes, int, int]]) -> list[Range]:
        return [Range(self._inodes[key], *span) for key, *span in found if key in self._inodes]


def _table(thread: int) -> bytes:
    return Path(f"/proc/{thread}/maps").read_bytes()


def _shared_mappings(table: bytes, address: int, length: int) -> Iterator[tuple[bytes, int, int]]:
    """Yield the file of each shared mapping in a range of memory, with the offsets in that file."""
    address &= WITHOUT_TAG
    for *numbers, key in _SHARED.findall(table):
        low, high, offset = (int(number, 16) for number in numbers)
        start, end = max(low, address), min(high, address + length)
        if start < end:
            yield key, start - low + offset, end - low + offset
