"""Translate operating system errors into storage errors.

Four conditions are temporary: a full disk, an exceeded quota, a file at its size limit, and running
out of file descriptors. They damage nothing and are all reported as StorageFull. The caller waits,
and continues normally once the resource is available again (rule W13 in docs/generated/rules.md).
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from huffleraft.errors import DataDirUnwritable, HuffleraftError, StorageFailed, StorageFull

_FULL = {errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EMFILE, errno.ENFILE}


def storage_full(path: Path, error: OSError) -> StorageFull | None:
    """Return StorageFull for *path* if *error* is a temporary lack of resources, else None."""
    if error.errno not in _FULL:
        return None
    if error.errno == errno.ENOSPC:
        return StorageFull(str(path))
    return StorageFull(str(path), os.strerror(error.errno))


@contextmanager
def _raised_as(path: Path, otherwise: Callable[[str], HuffleraftError]) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise storage_full(path, error) or otherwise(error.strerror or str(error)) from error


def directory_errors(path: Path) -> AbstractContextManager[None]:
    """Translate an OSError in the data directory *path* to StorageFull or DataDirUnwritable."""
    return _raised_as(path, lambda why: DataDirUnwritable(str(path), why))


def file_errors(path: Path) -> AbstractContextManager[None]:
    """Translate an OSError to StorageFull or StorageFailed. Use this once the store is open."""
    return _raised_as(path, lambda why: StorageFailed(f"{path.name}: {why}"))


def probe_write_error(log: Path, size: int) -> OSError | None:
    """Find out why SQLite could not write, by attempting a similar write to the file *log*.

    SQLite reports the cause of a failed write only if the disk is out of space. To find any other
    cause, this function writes one page to the write-ahead log *log*. It returns the resulting
    OSError, or None if the write succeeds.

    The offset of the page is *size* or the length of the file, whichever is greater. The file is
    then truncated to its old length. The test write is safe, because SQLite reads only the bytes
    that SQLite itself wrote.
    """
    try:
        with log.open("r+b", buffering=0) as file:
            end = file.seek(0, os.SEEK_END)
            try:
                os.pwrite(file.fileno(), bytes(4096), max(end, size))
                os.fsync(file.fileno())
            finally:
                file.truncate(end)
    except OSError as error:
        return error
    return None
