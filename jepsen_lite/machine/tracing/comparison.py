"""Compare the real files with the model."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import groupby
from typing import Final

from jepsen_lite.machine.disks.model import PAGE, Disk, SnapshotEntry
from jepsen_lite.machine.tracing.call import status_of
from jepsen_lite.machine.tracing.files import Files, open_for_reading

_CHUNK_BYTES: Final = 1 << 18


def changed_pages(disk: Disk, inode: int, descriptor: int) -> Iterator[tuple[int, bytes]]:
    """Yield the offset and the real data of each run of pages that differs. Skip the holes."""
    offset = 0
    while True:
        try:
            offset = os.lseek(descriptor, offset, os.SEEK_DATA) // PAGE * PAGE
        except OSError as error:
            if error.errno == errno.ENXIO:
                return
            raise
        real = os.pread(descriptor, _CHUNK_BYTES, offset)
        if real != (modelled := disk.read(inode, offset, len(real))):
            starts = range(0, len(real), PAGE)
            start = 0
            for differs, run in groupby(
                real[at : at + PAGE] != modelled[at : at + PAGE] for at in starts
            ):
                end = start + PAGE * len(list(run))
                if differs:
                    yield offset + start, real[start:end]
                start = end
        offset += _CHUNK_BYTES


def first_difference(files: Files) -> bytes | None:
    """Return the path of a file whose name, mode, time or content is not as the model has it."""
    with ExitStack() as cleanup:
        for entry in files.disk.walk():
            path, inode = os.path.join(files.directory, entry.path), entry.attributes.inode
            status = status_of(path, follow=False)
            if not status or files.inode_of(status) != inode:
                return path
            # The kernel itself clears the setuid and setgid bits of a file that is changed.
            if (status.st_mode ^ entry.attributes.mode) & ~(
                stat.S_ISUID | stat.S_ISGID
            ) and entry.path:
                return path
            if status.st_mtime_ns != entry.attributes.mtime and stat.S_ISREG(status.st_mode):
                return path
            if stat.S_ISDIR(status.st_mode):
                if not os.access(path, os.R_OK | os.X_OK):
                    os.chmod(path, stat.S_IRWXU)
                    cleanup.callback(os.chmod, path, stat.S_IMODE(status.st_mode))
                known = {name for name, _, _ in files.disk.listing(inode)}
                if unknown := set(os.listdir(path)) - known:
                    return os.path.join(path, min(unknown))
            elif stat.S_ISLNK(status.st_mode):
                if os.readlink(path) != entry.target:
                    return path
            elif stat.S_ISREG(status.st_mode) and not _has_same_data(files.disk, entry, path):
                return path
    return None


def _has_same_data(disk: Disk, entry: SnapshotEntry, path: bytes) -> bool:
    descriptor, size = open_for_reading(path), entry.attributes.size
    try:
        if os.fstat(descriptor).st_size != size:
            return False
        first_hole = os.lseek(descriptor, 0, os.SEEK_HOLE) if size else 0
        return not any(changed_pages(disk, entry.attributes.inode, descriptor)) and all(
            os.pread(descriptor, len(data), offset) == data
            for offset, data in entry.chunks()
            if offset + len(data) > first_hole
        )
    finally:
        os.close(descriptor)
