"""A single SQLite connection, configured so that no acknowledged write is lost.

- With `journal_mode=WAL` and `synchronous=FULL`, a commit returns only after its frames in the
  write-ahead log (WAL) have been synced.
- The store keeps one connection for its whole lifetime, with `locking_mode=EXCLUSIVE`. SQLite then
  needs no shared-memory file. This also avoids every SQLite bug that requires several connections,
  such as the WAL-reset bug before 3.51.3.
- If `DataDirectory` has locked the file, SQLite takes no locks (the VFS `unix-none`), because they
  would conflict with that lock.
- `wal_autocheckpoint=0` turns off automatic checkpoints, because SQLite ignores their errors. The
  store requests checkpoints itself, between commits, and checks their results.
- The `sqlite3` module never starts a transaction implicitly (AUTOCOMMIT). A single statement is
  committed automatically, and `transaction` groups several statements.

All methods must be called in the thread that opened the connection. sqlite3 enforces this.
"""

from __future__ import annotations

import ctypes
import logging
import operator
import sqlite3
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any, ClassVar, Protocol, TypeVar

from sqlalchemy import Connection, Engine, StaticPool, create_engine
from sqlalchemy.exc import DBAPIError

from huffleraft.errors import (
    DataDirLocked,
    DataDirUnwritable,
    HuffleraftError,
    StorageCorrupt,
    StorageFailed,
    StorageFull,
)
from huffleraft.node.store.os_errors import probe_write_error, storage_full
from huffleraft.node.store.wal import wal_path
from huffleraft.system.fork_safety import protect_from_forks

logger = logging.getLogger("huffleraft.store")

T = TypeVar("T")

PAGE_BYTES = 4096

CHECKPOINT_FRAMES = 500
"""A checkpoint is due once this many pages (2 MB) have been written to the write-ahead log.

Log writes wait for a checkpoint, so it must be short.
"""

_CACHE_KIB = 4 << 10
"""The size of SQLite's page cache.

The cache can be small, because the state machine caches the rows that it uses and the operating
system caches the file.
"""

_CHECK_CACHE_KIB = 32 << 10
"""The size of that cache during the integrity check, which looks up each row in the index."""

_PAGES_MAX = (1 << 30) - 1
"""The highest page limit that all versions of SQLite accept. It allows a database of 4 TiB."""

_LOG_BYTES = 16 << 20
"""If the write-ahead log grows beyond this size, SQLite truncates it to this size before reuse."""

_PADDING_COMMITS = 3
"""The number of no-ops that make damage to the header of the last real commit detectable.

That damage also invalidates the first no-op, whose checksum continues from the header. An invalid
no-op is not recognized as a commit if its own header spans two sectors. The second no-op is then
the first recognizable commit, and the third is the valid frame after it that proves the damage.
"""

_REFUSED_CODES = {
    sqlite3.SQLITE_CANTOPEN,
    sqlite3.SQLITE_IOERR_WRITE,
    sqlite3.SQLITE_IOERR_FSYNC,
    sqlite3.SQLITE_IOERR_DIR_FSYNC,
    sqlite3.SQLITE_IOERR_TRUNCATE,
}
"""The SQLite error codes that report a failed system call without saying why it failed."""


class _Caller(Protocol):
    def __call__(self, call: Callable[[], T], /) -> T: ...


class _OnError:
    """A reusable context manager that passes any exception to a function.

    Every commit enters it, and it costs a fraction of a `contextmanager` generator.
    """

    def __init__(self, handle: Callable[[BaseException], None]) -> None:
        self._handle = handle
        self.crossings = 0
        """How often the block has been entered or left."""

    def __enter__(self) -> None:
        self.crossings += 1

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self.crossings += 1
        if error is not None:
            self._handle(error)


class Database:
    """The open database of one data directory."""

    _refused: ClassVar[Collection[int]] = _REFUSED_CODES

    def __init__(
        self, path: Path, *, page_limit: int | None = None, is_locked: bool = False
    ) -> None:
        """Open the database at *path*, creating an empty one if necessary.

        *page_limit* is a quota in pages of 4,096 bytes. A write that exceeds the quota fails as if
        the disk were full. Snapshot files count against the same quota. *is_locked* means that the
        caller has locked the file against other connections.

        Raise DataDirLocked, DataDirUnwritable, StorageCorrupt or StorageFull if the database cannot
        be opened.
        """
        self.path = path
        # True once the store has finished opening. Errors are translated by `_while_opening` until
        # then, and by `_while_running` afterwards.
        self.running = False
        self._page_limit: int | None = None
        # The estimated number of pages written since the last checkpoint. It determines when the
        # next checkpoint is due.
        self._frames = 0
        # The number of no-ops that `write_padding` has yet to commit after the last real write.
        self._padding_due = 0
        self._is_locked = is_locked
        self.failed_writes = 0
        """A counter that rises whenever a write may have stopped halfway or was rolled back."""
        self.retrying: _Caller = operator.call
        """Runs a call that uses a path in the directory. A store sets `FileGuard.retrying` here."""
        self.pending_write: Callable[[], None] | None = None
        """A write that must succeed before any other is made."""
        self._errors = _OnError(self._translate)
        self._engine: Engine = create_engine(
            "sqlite+pysqlite://",
            creator=self._connect,
            poolclass=StaticPool,
            isolation_level="AUTOCOMMIT",
        )
        with self.errors():
            self.connection: Connection = self._engine.connect()
            protect_from_forks(self)
            try:
                self._set_up(page_limit)
            except BaseException:
                self.close()
                raise

    def _connect(self) -> sqlite3.Connection:
        where = self.path.absolute().as_uri() + ("?vfs=unix-none" if self._is_locked else "")
        self._driver = sqlite3.connect(where, uri=True, timeout=0, isolation_level=None)
        return self._driver

    def after_fork_in_child(self) -> None:
        """Leak the connection in a forked child, so that the child never closes it."""
        self._leak()

    def abandon(self) -> None:
        """Stop using the connection, but leave its files open until the process exits.

        On close, SQLite would run a checkpoint, and delete whatever file now has the name of the
        write-ahead log. Python 3.11 has no way to turn that off.
        """
        self._leak()
        self.connection.close()  # This only returns the connection to the engine's pool.

    def _leak(self) -> None:
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(self._driver))

    def _set_up(self, page_limit: int | None) -> None:
        self.pragma("locking_mode=EXCLUSIVE")
        self.pragma(f"page_size={PAGE_BYTES}")
        # Set `auto_vacuum` only on a new database. On an existing database, the pragma would cause
        # a write.
        if not self.pragma("page_count"):
            self.pragma("auto_vacuum=INCREMENTAL")  # See `huffleraft.node.store.vacuum`.
        mode = self.pragma("journal_mode=WAL")
        if mode != "wal":
            raise DataDirUnwritable(
                str(self.path), f"SQLite cannot use a write-ahead log here (journal mode: {mode})"
            )
        self.pragma("synchronous=FULL")
        self.pragma("fullfsync=ON")  # This has an effect only on macOS.
        self.pragma("wal_autocheckpoint=0")
        # By default, some builds of SQLite overwrite all deleted data, which costs extra writes.
        self.pragma("secure_delete=FAST")
        self.pragma("cell_size_check=ON")
        # Avoid temporary files, which need a file descriptor and could fill a different disk.
        self.pragma("temp_store=MEMORY")
        self.pragma(f"cache_size=-{_CACHE_KIB}")
        self.pragma(f"journal_size_limit={_LOG_BYTES}")
        if page_limit is not None:
            self.limit_pages(page_limit)

    def close(self) -> None:
        """Close the connection. SQLite then tries to checkpoint and delete the write-ahead log."""
        self.connection.close()
        self._engine.dispose()

    def pragma(self, text: str) -> Any:
        """Run a pragma and return its first value, or None if it returns no rows."""
        result = self.connection.exec_driver_sql(f"PRAGMA {text}")
        return result.scalar() if result.returns_rows else None

    def run_all_steps(self, statement: str) -> None:
        """Run a multi-step statement that returns no rows, such as a vacuum, and commit it.

        The `execute` method of `sqlite3` would stop such a statement after its first step.
        """
        self.run_pending_write()
        try:
            self._driver.executescript(statement)
        except sqlite3.Error as error:
            raise DBAPIError(statement, None, error) from error

    def execute(self, statement: str, parameters: tuple[object, ...] = ()) -> None:
        """Run a compiled *statement* directly with `sqlite3`.

        Running it through SQLAlchemy would take twice as long.
        """
        if self.pending_write is not None:
            self.run_pending_write()
        try:
            self._driver.execute(statement, parameters)
        except sqlite3.Error as error:
            raise DBAPIError(statement, None, error) from error

    def limit_pages(self, page_limit: int | None) -> None:
        """Set the quota to *page_limit* pages, or remove the quota if *page_limit* is None."""
        self._page_limit = page_limit
        self.pragma(f"max_page_count={page_limit or _PAGES_MAX}")

    def require_room(self, side_bytes: Callable[[], int]) -> None:
        """Raise StorageFull if the database and other files together exceed the quota.

        *side_bytes* returns the total size of the other files. It is called only with a quota.
        """
        if self._page_limit is None:
            return
        pages: int = self.pragma("page_count")
        if pages * PAGE_BYTES + side_bytes() > self._page_limit * PAGE_BYTES:
            raise StorageFull(str(self.path.parent))

    # Writing.

    def run_pending_write(self) -> None:
        """Run `pending_write`, if there is one. It stays pending if it fails."""
        write, self.pending_write = self.pending_write, None
        if write is not None:
            try:
                write()
            except BaseException:
                self.pending_write = write
                raise

    @contextmanager
    def transaction(self, frames: int) -> Iterator[Connection]:
        """Run the block as one transaction, which is rolled back on any error.

        *frames* estimates how many pages the transaction writes. Raise StorageFull if the disk is
        full, and StorageFailed for any other SQLite error.
        """
        with self.errors():
            self.execute("BEGIN IMMEDIATE")
            try:
                yield self.connection
                self.execute("COMMIT")
            except BaseException:
                self._roll_back()
                raise
        self.wrote(frames)

    def _roll_back(self) -> None:
        self.failed_writes += 1
        # After some errors, SQLite has already rolled the transaction back.
        if self._driver.in_transaction:
            self.connection.exec_driver_sql("ROLLBACK")

    def wrote(self, frames: int) -> None:
        """Add *frames* to the count of written pages, which determines when a checkpoint is due."""
        self._frames += frames
        self._padding_due = _PADDING_COMMITS

    def write_padding(self) -> bool:
        """Commit a no-op after the last real write if one is due. Return whether another is due.

        If the final transaction in the write-ahead log is damaged, startup cannot distinguish the
        damage from a torn write after a power failure. Startup therefore drops the transaction
        silently (see `huffleraft.node.store.wal`). Once no more no-ops are due, the transactions
        that startup could drop hold no data.
        """
        if self._padding_due:
            with self.errors():
                self.execute(f"PRAGMA user_version={self.pragma('user_version')}")
            self._frames += 1
            self._padding_due -= 1
        return self._padding_due > 0

    @property
    def checkpoint_due(self) -> bool:
        """Whether enough pages have been written since the last checkpoint to need another."""
        return self._frames >= CHECKPOINT_FRAMES

    def postpone_checkpoint(self, full: StorageFull) -> None:
        """Log that the disk is too *full* for a checkpoint, and wait for more writes to retry."""
        logger.warning("checkpoint postponed: %s", full)
        self._frames = 0

    @property
    def must_grow(self) -> bool:
        """Whether the next checkpoint will make the database file larger."""
        pages: int = self.pragma("page_count")
        return pages * PAGE_BYTES > self.retrying(self.path.stat).st_size

    def checkpoint(self, mode: str = "PASSIVE") -> bool:
        """Copy the write-ahead log's pages to the database file, so that the log can be reused.

        If the disk is full or the checkpoint cannot finish, log a warning and return False. Raise
        StorageFailed for any other failure.
        """
        self._frames = 0
        try:
            with self.errors():
                result = self.connection.exec_driver_sql(f"PRAGMA wal_checkpoint({mode})").one()
        except StorageFull as full:
            self.postpone_checkpoint(full)
            return False
        busy, frames, copied = result
        if busy or copied < frames:
            logger.warning("checkpoint copied only %d of %d frames (busy=%d)", copied, frames, busy)
            return False
        return True

    def progress(self) -> int:
        """Return a number that grows whenever a use of SQLite begins or ends."""
        return self._errors.crossings

    # Translating SQLite's errors.

    def errors(self) -> AbstractContextManager[None]:
        """Translate SQLite errors raised in the block into huffleraft's storage errors."""
        return self._errors

    def _translate(self, error: BaseException) -> None:
        if isinstance(error, DBAPIError):
            self.failed_writes += 1
            raise (self._while_running if self.running else self._while_opening)(error) from error
        # SQLite's error message can quote invalid UTF-8 from a damaged file.
        if isinstance(error, UnicodeDecodeError):
            raise StorageCorrupt(self.path.name, "its structure", str(error)) from error

    def _while_running(self, error: DBAPIError) -> HuffleraftError:
        """Translate a SQLite error that occurs after the store has opened.

        A full disk is temporary, and every other error is fatal (rule W13 in
        docs/generated/rules.md).
        """
        return self._storage_full(error) or StorageFailed(_message(error))

    def _storage_full(self, error: DBAPIError) -> StorageFull | None:
        """Return StorageFull if *error* was caused by a temporary lack of resources, else None."""
        code = getattr(error.orig, "sqlite_errorcode", sqlite3.SQLITE_ERROR)
        if code == sqlite3.SQLITE_FULL:
            return StorageFull(str(self.path))
        if code not in self._refused:
            return None
        size = self.path.stat().st_size if self.path.exists() else 0
        refused = probe_write_error(wal_path(self.path), size)
        return storage_full(self.path, refused) if refused is not None else None

    def _while_opening(self, error: DBAPIError) -> HuffleraftError:
        """Translate a SQLite error that occurs during startup, before any write is acknowledged.

        Unlike `_while_running`, this returns different errors for a locked, an unwritable and a
        corrupt database.
        """
        if (full := self._storage_full(error)) is not None:
            return full
        # Newer versions of SQLite report a file that ends within a page as an I/O error.
        if getattr(error.orig, "sqlite_errorcode", None) == sqlite3.SQLITE_IOERR_SHORT_READ:
            return StorageCorrupt(self.path.name, "its end", _message(error))
        match _code(error):
            case sqlite3.SQLITE_BUSY | sqlite3.SQLITE_LOCKED:
                return DataDirLocked(str(self.path.parent))
            case sqlite3.SQLITE_CANTOPEN | sqlite3.SQLITE_READONLY | sqlite3.SQLITE_PERM:
                return DataDirUnwritable(str(self.path.parent), _message(error))
            case sqlite3.SQLITE_IOERR | sqlite3.SQLITE_NOMEM:
                return StorageFailed(_message(error))
            case _:
                return StorageCorrupt(self.path.name, "its structure", _message(error))


class ReadOnlyDatabase(Database):
    """A database that SQLite can only read. No file is created, changed or deleted.

    With *with_log*, the WAL must contain a commit. SQLite opens the database in exclusive mode and
    without locks, and so keeps the WAL's index in memory. On close it tries to checkpoint, fails
    because the file is read-only, and leaves the WAL in place. Without *with_log*, the file is
    opened as `immutable`, and SQLite ignores the WAL.
    """

    # For the error codes in `_refused`, `Database` attempts a test write to find the cause. This
    # class must not write, so it lists no codes.
    _refused = ()

    def __init__(self, path: Path, *, with_log: bool) -> None:
        self._with_log = with_log
        super().__init__(path)

    def _connect(self) -> sqlite3.Connection:
        how = "mode=ro&vfs=unix-none" if self._with_log else "mode=ro&immutable=1"
        where = f"{self.path.absolute().as_uri()}?{how}"
        self._driver = sqlite3.connect(where, uri=True, timeout=0, isolation_level=None)
        return self._driver

    def _set_up(self, page_limit: int | None) -> None:
        del page_limit  # A read-only database needs no quota.
        self.pragma("locking_mode=EXCLUSIVE")
        self.pragma("query_only=ON")
        self.pragma("cell_size_check=ON")
        self.pragma("temp_store=MEMORY")
        self.pragma(f"cache_size=-{_CHECK_CACHE_KIB}")


def _code(error: DBAPIError) -> int:
    """Return SQLite's primary result code for *error*."""
    code: int = getattr(error.orig, "sqlite_errorcode", sqlite3.SQLITE_ERROR)
    return code & 0xFF


def _message(error: DBAPIError) -> str:
    """Return SQLite's message for *error*, followed by the name of the error code."""
    name = getattr(error.orig, "sqlite_errorname", type(error.orig).__name__)
    return f"{error.orig} ({name})"
