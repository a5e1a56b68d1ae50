"""Names the files in a data directory, and locks it so that only one process can use it."""

from __future__ import annotations

import errno
import os
import shutil
import struct
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from pathlib import Path

from huffleraft.errors import DataDirLocked
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.node.store.wal import wal_path
from huffleraft.system.file_sync import sync
from huffleraft.system.fork_safety import protect_from_forks
from huffleraft.system.paths import exists
from huffleraft.system.private_files import PRIVATE, make_private, open_private

if sys.platform != "win32":
    import fcntl

DATABASE = "huffleraft.db"
WAL = "huffleraft.db-wal"
KEPT_WAL = "huffleraft.db-wal.kept"
IDENTITY = "identity.json"
IDENTITY_DRAFT = "identity.json.draft"
LOCK = "lock"
RESTORING = "restore.part"

_OWNER_ONLY = 0o700
"""The mode of a new data directory. Other users must not be able to read keys and values."""

_SQLITE_LOCK_BYTES = (1 << 30, 512)
"""The offset and the length of the range of a database file in which SQLite takes its locks."""


class DataDirectory:
    """A data directory that this process has locked. The lock is held until `release` is called."""

    def __init__(self, path: Path, lock: int | None) -> None:
        self.path = path
        self._lock = lock
        self._database_file: int | None = None
        self.is_database_locked = False
        """Whether this object keeps other SQLite connections out. If not, SQLite has to."""
        protect_from_forks(self)

    @classmethod
    def claim(cls, path: Path) -> DataDirectory:
        """Lock the directory at *path*, creating it first if necessary.

        Raise DataDirLocked if the directory is already in use, and DataDirUnwritable or StorageFull
        if it cannot be created or written. The lock is an `flock`, so the kernel releases it when
        the process exits or is killed.
        """
        with directory_errors(path):
            _make(path, _OWNER_ONLY)
            lock = os.open(path / LOCK, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
            # The program may change its working directory later.
            directory = cls(path.absolute(), lock)
            try:
                require_lock(path, lock, fcntl.LOCK_EX)
                if exists(directory.database):
                    directory.open_database()
                _write_pid(lock)
            except BaseException:
                directory.release()
                raise
        return directory

    def open_database(self) -> int:
        """Create the database file if necessary, lock it, and return a descriptor for it.

        The descriptor stays open until `release`. Raise DataDirLocked if the database is in use.
        A new file is private, and SQLite gives its journals the mode of the database.

        SQLite's own locks belong to the process, which loses them when it closes any descriptor of
        the file, for example after copying it. Another connection could then checkpoint and delete
        the write-ahead log. The lock taken here belongs to the descriptor, and only Linux has it.
        """
        if self._database_file is None:
            file = open_private(self.database, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC)
            self._database_file = file
            try:
                self.is_database_locked = _set_descriptor_lock(file, fcntl.F_WRLCK)
            except BlockingIOError as error:
                raise DataDirLocked(str(self.path)) from error
        return self._database_file

    def make_private(self, *others: Path) -> None:
        """Take the database's files and *others* from other users, where the system allows it."""
        for path in (self.database, self.wal, self.kept_wal, self.journal, *others):
            with suppress(OSError):  # It may be missing, or on a file system without modes.
                make_private(path)

    def release(self) -> None:
        """Release the locks, so that another process can use the directory."""
        # Unlock explicitly, because another process may have inherited the descriptors. If the file
        # system does not support locks, there is no lock to release.
        if self._database_file is not None:
            with suppress(OSError):
                _set_descriptor_lock(self._database_file, fcntl.F_UNLCK)
        if self._lock is not None:
            with suppress(OSError):
                fcntl.flock(self._lock, fcntl.LOCK_UN)
        self._close_files()

    def after_fork_in_child(self) -> None:
        """Close the locked files in a forked child. The parent keeps the locks."""
        self._close_files()

    def _close_files(self) -> None:
        files = self._database_file, self._lock
        self._database_file = self._lock = None
        for file in files:
            if file is not None:
                os.close(file)

    @property
    def database(self) -> Path:
        """The path of the database file."""
        return self.path / DATABASE

    def database_bytes(self) -> int:
        """Return the size of the database file, or 0 if there is none."""
        return self.database.stat().st_size if exists(self.database) else 0

    @cached_property
    def wal(self) -> Path:
        """The path of the database's write-ahead log."""
        return wal_path(self.database)

    @property
    def kept_wal(self) -> Path:
        """The log's second name. It is beside the log, as a hard link cannot cross file systems."""
        return Path(f"{self.wal}.kept")

    @property
    def current_wal(self) -> Path:
        """The log that a start uses: `kept_wal` if SQLite has deleted or emptied `wal`."""
        is_in_place = exists(self.wal) and self.wal.stat().st_size
        return self.wal if is_in_place or not exists(self.kept_wal) else self.kept_wal

    @property
    def journal(self) -> Path:
        """The rollback journal, which SQLite uses until the database has a write-ahead log."""
        return Path(f"{str(self.wal).removesuffix('-wal')}-journal")

    @property
    def spare(self) -> Path:
        """The file that reserves space on the log's file system during a checkpoint."""
        return Path(f"{self.wal}.spare")

    # SQLite checkpoints and deletes the write-ahead log (WAL) whenever a connection closes. The
    # following methods preserve the WAL under a second name, `KEPT_WAL`.

    def keep_wal(self) -> None:
        """Preserve the write-ahead log as `KEPT_WAL`, so that it outlives the connection."""
        if not exists(self.wal):
            return
        kept = self.kept_wal
        try:
            os.link(self.wal, kept)
        except OSError:  # Some file systems do not support hard links.
            kept.touch(PRIVATE)
            shutil.copyfile(self.wal, kept)
            sync(kept)
        self.sync()

    @contextmanager
    def linked_wal(self) -> Iterator[None]:
        """Hard-link the write-ahead log as `KEPT_WAL` for the duration of the block.

        The link remains if the process is killed inside the block. The link is not synced to disk,
        because recovery from a power failure does not need it.
        """
        kept = self.kept_wal
        with suppress(OSError):  # Some file systems do not support hard links.
            os.link(self.wal, kept)
        try:
            yield
        finally:
            with suppress(OSError):  # If this fails, the next startup removes the link.
                kept.unlink()

    def restore_wal(self) -> None:
        """Move `KEPT_WAL` back into place if SQLite has deleted or emptied the write-ahead log.

        If the write-ahead log still exists and is not empty, just remove `KEPT_WAL`.
        """
        kept = self.kept_wal
        if not exists(kept):
            return
        if self.current_wal == self.wal:
            kept.unlink()
        else:
            kept.replace(self.wal)
        self.sync()

    def sync(self) -> None:
        """Sync the directory and its parent, so that file names survive a power failure."""
        sync(self.path)
        if self.wal.parent != self.path:
            sync(self.wal.parent)
        try:
            sync(self.path.parent)
        except OSError as error:
            # The parent may belong to another user, or be on a read-only file system.
            if error.errno not in {errno.EACCES, errno.EPERM, errno.EROFS, errno.EINVAL}:
                raise


def require_lock(path: Path, lock: int, how: int) -> None:
    """Lock the data directory *path* by calling `flock` on its open lock file, *lock*.

    *how* selects a shared or an exclusive lock. Raise DataDirLocked if a conflicting lock is
    already held. The error includes the holder's pid if that is known.
    """
    try:
        fcntl.flock(lock, how | fcntl.LOCK_NB)
    except BlockingIOError as error:
        owner = os.pread(lock, 20, 0)
        pid = int(owner) if owner.strip().isdigit() else None
        raise DataDirLocked(str(path), pid) from error


def _write_pid(lock: int) -> None:
    # The pid is only informational, so ignore any failure to write it, such as a full disk.
    with suppress(OSError):
        os.ftruncate(lock, 0)
        os.pwrite(lock, f"{os.getpid()}\n".encode(), 0)


def _set_descriptor_lock(file: int, kind: int) -> bool:
    """Lock or unlock SQLite's range of *file* with an open file description lock.

    Return False if the system has no such locks. Raise BlockingIOError if the range is locked.
    """
    command = getattr(fcntl, "F_OFD_SETLK", None)
    if command is None or sys.platform != "linux":  # The layout of `struct flock` is Linux's.
        return False
    try:
        fcntl.fcntl(
            file, command, struct.pack("hhqqi4x", kind, os.SEEK_SET, *_SQLITE_LOCK_BYTES, 0)
        )
    except OSError as error:
        if error.errno not in {errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP}:
            raise
        return False
    return True


def _make(path: Path, mode: int = 0o777) -> None:
    """Create the directory *path* and any missing parents, and make each of them durable."""
    if not path.is_dir():
        _make(path.parent)
        path.mkdir(mode, exist_ok=True)
        sync(path.parent)
