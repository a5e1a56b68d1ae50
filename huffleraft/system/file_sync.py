"""Flushes files and directories to disk so that they survive a power failure."""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final

from huffleraft.system.private_files import open_private

if sys.platform != "win32":
    import fcntl

_UNSUPPORTED: Final = frozenset({errno.EINVAL, errno.ENOTSUP, errno.ENOTTY, errno.EOPNOTSUPP})


@contextmanager
def replacing(path: Path, suffix: str | None = None) -> Iterator[BinaryIO]:
    """Yield a new private file that replaces *path* atomically and durably when the block ends.

    If the block raises an exception, the new file is deleted, and *path* stays as it was. Until
    then, the new file has a random name, or else the name of *path* and *suffix*.
    """
    draft = path.with_name(path.name + suffix if suffix else f".{path.name}.{os.urandom(8).hex()}")
    try:
        draft.unlink(missing_ok=True)  # a crash may have left one
        with open(draft, "x+b", opener=open_private) as file:
            yield file
            file.flush()
            sync_file(file.fileno())
        draft.replace(path)
    except BaseException:
        with suppress(OSError):
            draft.unlink()
        raise
    if sys.platform != "win32":  # Windows cannot open a directory as a file
        sync(path.parent)


def replace_own_file(path: Path, data: bytes) -> None:
    """Replace *path*, a file in a node's directory. The node owns the name with `.draft` too."""
    with replacing(path, ".draft") as file:
        file.write(data)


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
