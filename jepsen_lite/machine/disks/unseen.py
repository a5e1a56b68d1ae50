"""Look for writes that have not reached a disk: those through mmap, and those through a symlink.

These functions use a disk's files and may wait for it, so its server must not call them.
"""

from __future__ import annotations

import ctypes
import os
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.processes import mapped_inodes
from jepsen_lite.machine.disks.protocol import OWN_OPEN
from jepsen_lite.machine.namespaces.privileges import call_libc

FILES_MAX: Final = 10_000
"""How many files behind a symlink are examined."""

_WRITE_AND_WAIT: Final = 0x7


def flush_mappings(directories: Collection[Path]) -> None:
    """Make the kernel pass on the pages that were changed through mmap on some disks.

    The pages arrive as ordinary writes, and are not synced.
    """
    by_device = {}
    for directory in directories:
        with suppress(OSError):
            by_device[directory.stat().st_dev] = directory
    for device, inodes in mapped_inodes(by_device).items():
        for path in _paths_of(inodes, by_device[device]):
            with suppress(OSError):
                flush_pages(path)


def flush_pages(path: Path, offset: int = 0, length: int = 0) -> None:
    """Do the same for a range of one file. A *length* of 0 means the rest of the file."""
    file = os.open(path, OWN_OPEN)
    try:
        span = ctypes.c_int64(offset), ctypes.c_int64(length)
        call_libc("sync_file_range", file, *span, _WRITE_AND_WAIT)
    finally:
        os.close(file)


def is_written_outside(directory: Path, target: Path, since_ns: int) -> bool:
    """Return whether a symlink's *target* is outside *directory*, and has changed since a time.

    The node's log does not count, and neither does a device.
    """
    real = Path(os.path.realpath(target))
    if any(real.is_relative_to(one) for one in (str(directory), "/dev", "/proc", "/sys")):
        return False
    if real == Path(os.path.realpath(directory.with_name("log"))):
        return False
    below = (Path(folder, name) for folder, _, names in os.walk(real) for name in names)
    for path in (real, *islice(below, FILES_MAX)):
        with suppress(OSError):
            if path.is_file() and path.stat().st_mtime_ns > since_ns:
                return True
    return False


def _paths_of(inodes: set[int], directory: Path) -> Iterator[Path]:
    """Yield a path below *directory* for each of *inodes* that has one."""
    missing, folders = set(inodes), [directory]
    while missing and folders:
        with suppress(OSError), os.scandir(folders.pop()) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    folders.append(Path(entry))
                elif entry.inode() in missing:
                    missing.remove(entry.inode())
                    yield Path(entry)
