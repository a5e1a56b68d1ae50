"""Flushes files and directories to disk so that they survive a power failure."""

from __future__ import annotations

import errno
import os
import sys
from pathlib import Path
from typing import Final

if sys.platform != "win32":
    import fcntl

_UNSUPPORTED: Final = frozenset({errno.EINVAL, errno.ENOTSUP, errno.ENOTTY, errno.EOPNOTSUPP})


def sync(path: Path) -> None:
    """Flush the file or directory at *path* to disk. For a directory, this flushes its entries."""
    fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        sync_file(fd)
    finally:
        os.close(fd)


def sync_file(fd: int) -> None:
    """Flush the file with the descriptor *fd* to disk.

    On macOS, `fsync` leaves the data in the drive's cache, according to Apple's manual. This
    function therefore uses `F_FULLFSYNC`, which flushes that cache too. It falls back to `fsync` on
    file systems that do not support `F_FULLFSYNC`. Any other error is raised, because a second sync
    can succeed although the data is lost.
    """
    if sys.platform != "win32" and (full := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
        try:
            fcntl.fcntl(fd, full)
            return
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
    os.fsync(fd)
