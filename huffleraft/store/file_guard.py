"""Notice when another program deletes, renames, replaces or overwrites a running store's files.

SQLite writes to the files that it has open, whatever has become of their names. Its commits then
succeed, but the next start does not find them. So after each commit to the Raft log, and before the
commit is acknowledged, the store checks that the names still lead to those files.

That check costs one `stat` of the directory, whose change time moves whenever a name in it changes.
A `stat` of the write-ahead log (WAL) would cost three times as much, because Linux would then have
to store a precise time for the next write to that file.

A file that is overwritten in place, as by `cp`, keeps its name. Only its contents show that, so
they are checked less often: a few times each second, and before each checkpoint.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path
from time import monotonic, time_ns
from typing import Final

from huffleraft.errors import StorageFailed
from huffleraft.store import wal
from huffleraft.store.database import PAGE_BYTES, Database
from huffleraft.store.directory import DataDirectory
from huffleraft.store.os_errors import file_errors

_THOROUGH_EVERY: Final = 0.25
"""A commit is followed by a thorough check if there was none for this many seconds."""

_TICK_NS: Final = 11_000_000
"""Changes to a directory that are this close together may have the same change time."""

_COMPARED_BYTES: Final = 16 * PAGE_BYTES
"""How much of the database file is compared. The root pages of the tables are at its start."""


@dataclass(slots=True)
class _Contents:
    """What the files must hold until the next checkpoint."""

    database_start: bytes
    wal_header: bytes
    frames: int
    """The number of frames that the WAL is known to have."""
    failed_writes: int
    """The value of `Database.failed_writes` after the checkpoint."""


class FileGuard:
    """Checks the files of one open database. All methods run in the writer thread."""

    def __init__(self, directory: DataDirectory, database: Database) -> None:
        """Start to guard the files. *database* must have just finished a checkpoint."""
        self._database = database
        self._directory = os.fspath(directory.path)
        self._database_file = directory.open_database()
        # SQLite follows a symbolic link to the database, and puts the WAL next to its target.
        self._wal_path = Path(f"{directory.database.resolve()}-wal")
        self._wal_file = os.open(self._wal_path, os.O_RDONLY | os.O_CLOEXEC)
        self._stamp: tuple[int, int] | None = None
        self._next_thorough = 0.0
        self._contents: _Contents | None = None
        self.remember_contents()

    def close(self) -> None:
        """Stop guarding the files."""
        os.close(self._wal_file)

    def check(self) -> None:
        """Raise StorageFailed if a file has lost its name. This is cheap enough for each commit."""
        try:
            status = os.stat(self._directory)  # noqa: PTH116
        except OSError as error:
            raise _changed(self._directory, _what_happened(error)) from error
        stamp = status.st_ino, status.st_ctime_ns
        if monotonic() >= self._next_thorough:
            self.check_thoroughly()
        if stamp != self._stamp:
            is_settled = abs(time_ns() - status.st_ctime_ns) > _TICK_NS
            self._require_names()
            self._stamp = stamp if is_settled else None

    def check_thoroughly(self) -> None:
        """Raise StorageFailed if a file has lost its name or was overwritten."""
        self._next_thorough = monotonic() + _THOROUGH_EVERY
        self._require_names()
        self._require_contents()

    def has_lost_only_the_wal_name(self) -> bool:
        """Whether a checkpoint can still save the writes in a WAL that has lost its name."""
        try:
            _require_name(self._database.path, self._database_file)
            self._require_contents()
        except StorageFailed:
            return False
        return True

    def forget_contents(self) -> None:
        """Stop comparing the contents of the files, because a checkpoint will change them."""
        self._contents = None

    def remember_contents(self) -> None:
        """Compare with the present contents from now on. Call this after a complete checkpoint."""
        with file_errors(self._database.path):
            self._contents = _Contents(
                os.pread(self._database_file, _COMPARED_BYTES, 0),
                os.pread(self._wal_file, wal.HEADER_BYTES, 0),
                frames=1,
                failed_writes=self._database.failed_writes,
            )

    def _require_names(self) -> None:
        _require_name(self._database.path, self._database_file)
        _require_name(self._wal_path, self._wal_file)

    def _require_contents(self) -> None:
        known = self._contents
        if known is None:
            return
        with file_errors(self._database.path):
            if os.pread(self._database_file, _COMPARED_BYTES, 0) != known.database_start:
                raise _changed(self._database.path, "was overwritten")
            has_failed = known.failed_writes != self._database.failed_writes
            frames = wal.count_frames(
                self._wal_file, known.wal_header, known.frames, may_have_gaps=has_failed
            )
        if frames is None:
            raise _changed(self._wal_path, "was truncated or overwritten")
        known.frames = frames


def _require_name(path: Path, file: int) -> None:
    """Raise StorageFailed unless *path* leads to the open *file*."""
    try:
        is_same = os.path.samestat(path.stat(), os.fstat(file))
    except OSError as error:
        raise _changed(path, _what_happened(error)) from error
    if not is_same:
        raise _changed(path, "was replaced")


def _what_happened(error: OSError) -> str:
    if isinstance(error, FileNotFoundError | NotADirectoryError):
        return "was deleted or moved"
    return f"became inaccessible ({error.strerror})"


def _changed(path: Path | str, what: str) -> StorageFailed:
    return StorageFailed(f"{path} {what} while the node was running")
