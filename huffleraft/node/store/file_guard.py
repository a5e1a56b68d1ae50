"""Notice when another program deletes, renames, replaces or overwrites a running store's files.

SQLite writes to the files that it has open, whatever has become of their names. Its commits then
succeed, but the next start does not find them. So after each commit to the Raft log, and before the
commit is acknowledged, the store checks that the names still lead to those files.

That check costs one `stat` of the directory, whose change time moves whenever a name in it changes.
A `stat` of the write-ahead log (WAL) would cost three times as much, because Linux would then have
to store a precise time for the next write to that file.

A file that is overwritten in place, as by `cp`, keeps its name. Only its contents show that, so
they are checked less often: a few times each second, and before each checkpoint.

A path that leads nowhere is not yet a change. A link above the directory may be remade, or a rename
or a `chmod` undone. As long as the open files exist somewhere, the check therefore waits, and so
holds back the acknowledgement. It fails if a file was deleted, or if another has taken its name.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from time import monotonic, sleep, time_ns
from typing import Final, TypeVar

from huffleraft.errors import StorageFailed
from huffleraft.node.store import wal
from huffleraft.node.store.database import PAGE_BYTES, Database
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.os_errors import file_errors

T = TypeVar("T")

_RETRY_EVERY: Final = 0.05
"""A path that fails is tried again after this many seconds."""

_NOT_FOUND: Final = {errno.ENOENT, errno.ENOTDIR, errno.ELOOP}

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
        self._wal_path = directory.wal
        self._wal_file = os.open(self._wal_path, os.O_RDONLY | os.O_CLOEXEC)
        self._stamp: tuple[int, int] | None = None
        self._next_thorough = 0.0
        self._contents: _Contents | None = None
        self.may_wait: Callable[[], bool] = lambda: False
        """Returns whether to keep waiting for a path. If not, the check raises StorageFailed."""
        self.path_error: str | None = None
        """The path that the guard is waiting for and its error, or None. Any thread may read it."""
        self.remember_contents()

    def close(self) -> None:
        """Stop guarding the files."""
        os.close(self._wal_file)

    def check(self) -> None:
        """Wait until the files have their names, or raise StorageFailed. Each commit calls this."""
        try:
            status = os.stat(self._directory)  # noqa: PTH116
        except OSError:
            self.check_thoroughly()
            return
        stamp = status.st_ino, status.st_ctime_ns
        if monotonic() >= self._next_thorough:
            self.check_thoroughly()
        if stamp != self._stamp:
            is_settled = abs(time_ns() - status.st_ctime_ns) > _TICK_NS
            self._require_names()
            self._stamp = stamp if is_settled else None

    def check_thoroughly(self) -> None:
        """Like `check`, but also raise StorageFailed if a file was overwritten."""
        self._next_thorough = monotonic() + _THOROUGH_EVERY
        self._require_names()
        self._require_contents()

    def retrying(self, call: Callable[[], T]) -> T:
        """Return the result of *call*, which uses a path in the directory. Repeat it if that fails.

        A missing file is an error only if the directory was in place before and after the call.
        """
        was_in_place = False
        try:
            while True:
                try:
                    return call()
                except OSError as error:
                    if error.errno != errno.EACCES and error.errno not in _NOT_FOUND:
                        raise
                    failure = self._name_error()
                    if failure is not None or error.errno == errno.EACCES:
                        self._wait(failure or error)
                    elif was_in_place:
                        raise
                    was_in_place = failure is None
        finally:
            self.path_error = None

    def has_lost_only_the_wal_name(self) -> bool:
        """Whether a checkpoint can still save the writes in a WAL that has lost its name."""
        try:
            self._require_contents()
            return _look_up(self._database.path, self._database_file) is None
        except StorageFailed:
            return False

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
        try:
            while (error := self._name_error()) is not None:
                self._wait(error)
        finally:
            self.path_error = None

    def _name_error(self) -> OSError | None:
        of_database = _look_up(self._database.path, self._database_file)
        of_wal = _look_up(self._wal_path, self._wal_file)
        return of_database or of_wal

    def _wait(self, error: OSError) -> None:
        if not self.may_wait():
            raise _changed(error.filename, _what_happened(error)) from error
        self.path_error = f"{error.filename}: {error.strerror}"
        sleep(_RETRY_EVERY)
        self._require_contents()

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


def _look_up(path: Path, file: int) -> OSError | None:
    """Return None if *path* leads to the open *file*, or the error if it may do so again.

    Raise StorageFailed if the file was deleted or replaced, or if the disk has failed.
    """
    with file_errors(path):
        opened = os.fstat(file)
    try:
        named = path.stat()
    except OSError as error:
        if opened.st_nlink and error.errno != errno.EIO:
            return error
        raise _changed(path, _what_happened(error)) from error
    if not os.path.samestat(named, opened):
        raise _changed(path, "was replaced")
    return None


def _what_happened(error: OSError) -> str:
    if isinstance(error, FileNotFoundError | NotADirectoryError):
        return "was deleted or moved"
    return f"became inaccessible ({error.strerror})"


def _changed(path: Path | str, what: str) -> StorageFailed:
    return StorageFailed(f"{path} {what} while the node was running")
