"""Verify and read a stopped node's data directory without modifying it.

Inspection runs the read-only part of a node's start (see `huffleraft.node.store.recovery`), so the
two accept the same directories. It holds the directory's lock in shared mode. Several inspections
can run at once, but a running node cannot be inspected, and no node can start during an inspection.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.codec.keys import CLIENTS_END
from huffleraft.node.ports import Recovered
from huffleraft.node.store import keyspace, wal
from huffleraft.node.store.directory import LOCK, DataDirectory, require_lock
from huffleraft.node.store.identity import Identity, read_identity
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.node.store.recovery import check_files, require_no_restore, verified
from huffleraft.system.paths import exists

if sys.platform != "win32":
    import fcntl


@dataclass(frozen=True, slots=True)
class Inspected:
    """The contents of a data directory that passed verification."""

    holds: Recovered
    """The state that the node would recover at startup, except that `boot` is not incremented."""
    keys: int
    sessions: int
    write_ahead_log: wal.Scan
    files: dict[str, int]
    """The size of every file in the directory, in bytes."""
    state_hash: bytes
    """The hash of the flushed rows and sessions, as of index `holds.last_applied`."""


def inspect(path: Path) -> Inspected:
    """Verify the stopped node's directory at *path* and return its contents, changing nothing.

    Raise DataDirLocked if a node is using the directory. Raise ConfigurationInvalid if the
    directory was never initialized. Raise StorageCorrupt, SchemaNewer or DataDirUnwritable in the
    same cases as at startup.
    """
    with directory_errors(path), shared_lock(path) as directory:
        scan = check_files(directory)
        with verified(directory, scan) as contents:
            if contents is None:
                require_no_restore(directory)
                raise no_node(path)
            rows = contents.rows
            files = filter(exists, (*sorted(path.iterdir()), directory.wal))
            return Inspected(
                holds=contents.recovered,
                keys=sum(1 for _ in rows.between(b"\0", CLIENTS_END)),
                sessions=len(keyspace.sessions(contents.database.connection)),
                write_ahead_log=scan,
                files={file.name: file.stat().st_size for file in files},
                state_hash=rows.digest(),
            )


def find_identity(path: Path) -> Identity | None:
    """Return the identity of the node in the directory *path*, or None if the directory is empty.

    Raise the errors of `inspect` for a directory that is neither, and ConfigurationInvalid after an
    interrupted restore.
    """
    with directory_errors(path):
        if (known := read_identity(path)) or not path.is_dir():
            return known
        with shared_lock(path) as directory:
            if (known := stored_identity(directory)) is None:
                require_no_restore(directory)
            return known


def stored_identity(directory: DataDirectory) -> Identity | None:
    """Return the identity of the node in the locked *directory*, or None if it is empty.

    This defines "empty" for both a start and a restore. Unrelated files, such as `lost+found`, do
    not count, and neither does a database whose creation was interrupted.
    """
    if known := read_identity(directory.path):
        return known
    with verified(directory, check_files(directory)) as contents:
        return contents.identity if contents else None


@contextmanager
def shared_lock(path: Path) -> Iterator[DataDirectory]:
    """Hold a shared lock on the directory *path* during the block, so that no node can open it.

    A copy that lacks the lock file is not in use, and is read without a lock.
    """
    try:
        lock = os.open(path / LOCK, os.O_RDONLY | os.O_CLOEXEC)
    except (FileNotFoundError, NotADirectoryError):
        if not path.is_dir():
            raise no_node(path) from None
        lock = None
    directory = DataDirectory(path, lock)
    try:
        if lock is not None:
            require_lock(path, lock, fcntl.LOCK_SH)
        yield directory
    finally:
        directory.release()


def no_node(path: Path) -> ConfigurationInvalid:
    """Return the error for a *path* that was expected to hold a node."""
    return ConfigurationInvalid(
        f"{path} is not a node's data directory; specify one created by `huffleraft serve`"
    )
