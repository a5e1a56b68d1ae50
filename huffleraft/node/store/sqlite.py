"""The SQLite store, which uses one database file, one connection and one thread.

`SqliteStore` stores the core's `Persist` effects for the runtime, and the flushed rows for the
state machine. All calls run one at a time in the writer thread, so a read waits for any commit
queued before it. The state machine avoids most reads by caching rows in memory.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Final, TypeVar

import anyio
from anyio import lowlevel
from sqlalchemy import Connection

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex
from huffleraft.driver.history import History
from huffleraft.errors import (
    HuffleraftError,
    SnapshotDamaged,
    StorageCorrupt,
    StorageFailed,
    StorageFull,
)
from huffleraft.node.ports import Flush, Recovered, Row, Scanned, SessionRow
from huffleraft.node.store import keyspace, metadata, raft_log, schema
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.disk_health import DiskHealth
from huffleraft.node.store.disk_use import DiskUse, FileSizes, disk_use
from huffleraft.node.store.file_guard import FileGuard
from huffleraft.node.store.group_commit import GroupCommit, merged
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.maintenance import Maintenance
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.node.store.raft_log import Tail
from huffleraft.node.store.recovery import Opened, close_as_after_crash, open_directory
from huffleraft.node.store.snapshots.files import FOLDER, INCOMING, PART
from huffleraft.node.store.snapshots.store import FileSnapshotStore
from huffleraft.node.store.writer import Writer

logger = logging.getLogger("huffleraft.store")

T = TypeVar("T")

_ABANDON_AFTER: Final = 8.0
"""A node that is stopping gives up on a disk operation that has taken this many seconds."""


async def open_sqlite(
    data_dir: Path, *, found: Founding | None = None, page_limit: int | None = None
) -> tuple[SqliteStore, Recovered]:
    """Open a node's data directory, and return the store and the recovered state.

    If the directory is empty, initialize it from *found*. *page_limit* is a quota for the database,
    in pages of 4,096 bytes. A write that exceeds the quota fails as if the disk were full. By the
    time this returns, all stored data has been verified (see `huffleraft.node.store.recovery`) and
    the boot counter has been durably incremented.

    Possible errors:

    - DataDirLocked, if another process is using the directory.
    - StorageCorrupt, which names the damaged file and the place in it.
    - SchemaNewer, if the data needs a newer release.
    - IdentityMismatch, if the directory belongs to a different node or cluster than *found*.
    - ConfigurationInvalid, if the directory is empty and *found* is None.
    - DataDirUnwritable, StorageFull or StorageFailed, if the directory cannot be written.

    If the call is cancelled, it still finishes opening the directory, and then closes the directory
    cleanly. Stopping halfway would make the directory look as if the node had crashed.
    """
    writer = Writer("huffleraft-store")
    with anyio.CancelScope(shield=True):
        try:
            directory, opened, guard, sizes = await writer.run(
                lambda: _claim_and_open(data_dir, found, page_limit)
            )
        except BaseException:
            await writer.stop()
            raise
    store = SqliteStore(writer, directory, opened, guard, sizes)
    try:
        await lowlevel.checkpoint()
    except BaseException:
        await store.close()
        raise
    return store, opened.recovered


def _claim_and_open(
    data_dir: Path, found: Founding | None, page_limit: int | None
) -> tuple[DataDirectory, Opened, FileGuard, FileSizes]:
    directory = DataDirectory.claim(data_dir)
    try:
        opened = open_directory(directory, found, page_limit)
        try:
            directory.make_private(*(directory.path / FOLDER / name for name in (INCOMING, PART)))
            with directory_errors(directory.path):
                guard = FileGuard(directory, opened.database)
            return directory, opened, guard, FileSizes(directory.path)
        except BaseException:
            close_as_after_crash(directory, opened.database)
            raise
    except BaseException:
        directory.release()
        raise


class SqliteStore(FileSnapshotStore):
    """One node's log, vote, rows and snapshots on disk. Use `open_sqlite` to get one.

    This class implements the storage interfaces in `huffleraft.node.ports`. Once a call has raised
    StorageFailed, every later call does too. The contents of the disk are then unknown, and must
    not be relied on until the directory has been reopened and verified (rule W13 in
    docs/generated/rules.md).
    """

    def __init__(
        self,
        writer: Writer,
        directory: DataDirectory,
        opened: Opened,
        guard: FileGuard,
        sizes: FileSizes,
    ) -> None:
        super().__init__(opened.database, opened.rows, opened.files, opened.incoming)
        self._writer = writer
        self._directory = directory
        self._guard = guard
        self._tail: Tail = opened.tail
        self._level = opened.level
        self._leaderships = opened.recovered.history.leaderships
        self._files = opened.files
        self._failed: StorageFailed | None = None
        self.on_failure: Callable[[HuffleraftError], None] = lambda _: None
        """Called with the error when the store fails. A failed read also triggers this call."""
        self.is_node_stopping: Callable[[], bool] = lambda: False
        """Returns whether to give up on a stalled disk. It is called in other threads."""
        self.health = DiskHealth(directory.path)
        self.sizes = sizes
        self.close_error: StorageFailed | None = None
        """Why `close` had to leave the database open, if it did."""
        # Created by the first call of `close`.
        self._closing: anyio.Event | None = None
        self._closed = False  # Set by the writer thread when it closes the database.
        self._maintenance = Maintenance(
            writer, directory, opened, guard, self._attempt, self._frozen
        )
        self._frozen.on_leftovers = self._maintenance.remove_leftovers
        opened.incoming.early_rows.on_leftovers = self._maintenance.remove_leftovers
        writer.on_idle = lambda: self._maintenance.when_idle(may_pad=writer.is_quiet)
        writer.on_quiet = self._when_quiet
        writer.on_watch, writer.progress = self._watch, opened.database.progress
        guard.may_wait = self._may_wait
        opened.database.retrying = guard.retrying

    # The Raft log and the vote.

    async def write(self, writes: Sequence[Persist], history: History | None = None) -> None:
        """Make *writes* durable, in order, in one transaction. See `ports.Storage.write`."""
        group = merged(writes)
        await self._run(lambda: self._commit(group, history))
        self._maintenance.appended(len(group.entries))

    def _commit(self, group: GroupCommit, history: History | None) -> None:
        parts = tuple(raft_log.split(group.entries)) if group.entries else ()
        began = monotonic()
        fits_in_row = not history or (parts and history.leaderships == self._leaderships)
        if group.only_appends and len(parts) <= 1 and group.level <= self._level and fits_in_row:
            if parts:
                self._append(parts[0], history.committed if history else 0)
        else:
            self._write_all(group, parts, history)
        self._writer.written_at = ended = monotonic()
        self.health.wrote(began, ended)
        self._guard.check()
        if group.base is not None:
            self._drop_copy_before(group.base.index)

    def _drop_copy_before(self, base: LogIndex) -> None:
        """Remove the snapshot for peers, if the log no longer continues it."""
        copy = self._outgoing.copy
        if copy is not None and copy.index < base:
            with suppress(StorageFull):  # the commit has succeeded, and must not be repeated
                self._outgoing.drop(copy.digest)

    def _write_all(
        self, group: GroupCommit, parts: Sequence[tuple[Entry, ...]], history: History | None
    ) -> None:
        tail, level, frames = self._tail, group.level, 0
        with self._database.transaction(frames=4) as connection:
            if group.vote is not None:
                vote = group.vote
                metadata.update_row(connection, schema.vote, vote.current_term, vote.voted_for)
            if group.snapshot is not None:
                metadata.update_snapshot(connection, group.snapshot)
            if group.base is not None:
                tail = raft_log.compact(connection, tail, group.base)
                self._maintenance.has_compacted = True
            if group.truncate_from is not None and group.truncate_from <= tail.index:
                tail = raft_log.truncate(connection, group.truncate_from)
            for part in parts:
                tail, pages = raft_log.append(self._database, tail, part)
                frames += pages
            if history is not None:
                metadata.update_history(connection, history)
            if level > self._level:
                self._database.pragma(f"user_version={level}")
        self._tail, self._level = tail, max(level, self._level)
        self._leaderships = history.leaderships if history else self._leaderships
        self._database.wrote(frames)

    def _append(self, entries: tuple[Entry, ...], committed: LogIndex) -> None:
        # This is a single statement, which needs an explicit transaction only if rows are merged.
        with self._rows.merging_transaction() if self._rows.overdue else self._database.errors():
            tail, frames = raft_log.append(self._database, self._tail, entries, committed)
        self._tail = tail
        self._database.wrote(frames)

    async def write_promise(self, seconds: float) -> None:
        """Durably replace `Recovered.promise`. Raises the same errors as `write`."""

        def commit() -> None:
            with self._database.transaction(frames=1) as connection:
                metadata.update_promise(connection, seconds)

        await self._run(commit)

    # The state machine's rows.

    async def fetch(self, keys: Collection[str]) -> Mapping[str, Row]:
        """Return the flushed rows for *keys*. See `ports.Rows.fetch`.

        Raise StorageCorrupt if a row does not match its checksum.
        """
        return await self._run(lambda: self._rows.fetch(keys))

    async def scan(self, prefix: str, first: str, *, rows_max: int, bytes_max: int) -> Scanned:
        """Return flushed rows whose keys start with *prefix*. See `ports.Rows.scan`.

        Raise StorageCorrupt if a row does not match its checksum.
        """
        return await self._run(
            lambda: self._rows.scan(prefix, first, rows_max=rows_max, bytes_max=bytes_max)
        )

    def fetch_now(self, keys: Collection[str], seconds: float) -> Mapping[str, Row]:
        """Like `fetch`, but block the event loop. See `ports.Rows.fetch_now`."""
        return self._run_blocking(lambda: self._rows.fetch(keys), seconds)

    def scan_now(
        self, prefix: str, first: str, seconds: float, *, rows_max: int, bytes_max: int
    ) -> Scanned:
        """Like `scan`, but block the event loop. See `ports.Rows.scan_now`."""
        return self._run_blocking(
            lambda: self._rows.scan(prefix, first, rows_max=rows_max, bytes_max=bytes_max), seconds
        )

    async def sessions(self) -> Mapping[LogIndex, SessionRow]:
        """Return all flushed client sessions, in id order."""
        return await self._run(lambda: self._read(keyspace.sessions))

    async def flush(self, changes: Flush) -> None:
        """Write the state machine's *changes* in one transaction. See `ports.Rows.flush`."""
        saving = self._frozen.save(changes)
        while not await self._run(lambda: self._flush_once_saved(changes, saving)):
            pass

    def _flush_once_saved(self, changes: Flush, saving: Iterator[bool]) -> bool:
        if next(saving, False):
            return False
        self._rows.flush(changes, self._level)
        return True

    def _read(self, query: Callable[[Connection], T]) -> T:
        with self._database.errors():
            return query(self._database.connection)

    # Disk space and closing.

    async def disk_use(self) -> DiskUse:
        """Return the disk space that the data directory uses.

        Deleted rows and entries leave free pages in the database file. SQLite reuses them before it
        grows the file, and the store returns them to the file system when it is idle.
        """
        return await self._run(lambda: disk_use(self._directory, self._database, self._files))

    async def shrink(self) -> None:
        """Return free pages to the file system in small steps, even if the store is busy."""
        for _ in range(await self._run(self._rows.steps_to_merge)):
            await self._run(self._rows.merge_some)
        while await self._writer.run(self._maintenance.delete_compacted):
            pass
        while await self._run(self._maintenance.vacuum):
            pass

    async def limit_pages(self, page_limit: int | None) -> None:
        """Set the quota to *page_limit* pages of 4,096 bytes, or remove the quota if None."""
        await self._run(lambda: self._database.limit_pages(page_limit))

    async def close(self) -> None:
        """Finish pending calls, close the database and unlock the directory. This never raises.

        SQLite's write-ahead log is copied into the database file and deleted. If that fails, the
        write-ahead log is kept and the next startup recovers from it. Any later call on the store
        raises StorageFailed. If the disk hangs, the directory stays locked until it responds.
        """
        if self._closing is not None:
            await self._closing.wait()
            return
        self._closing = anyio.Event()
        with anyio.CancelScope(shield=True):
            try:
                await self._writer.run(self._close)
                await self._writer.stop()
            except StorageFailed as error:
                self.close_error = error
                logger.warning("the database could not be closed: %s", error)
            finally:
                self._closing.set()

    def _close(self) -> None:
        if self._closed:
            return
        self._closed = True
        try:
            self._guard.check_thoroughly()
        except HuffleraftError as error:
            self._close_changed_files(error)
        else:
            if self._failed is None and self._checkpoint_all():
                self._database.close()
            else:
                close_as_after_crash(self._directory, self._database)
        self._guard.close()
        self._directory.release()

    def _close_changed_files(self, change: HuffleraftError) -> None:
        """Close the store after another program has changed its files, and save what is left."""
        if self._guard.has_lost_only_the_wal_name() and self._checkpoint_all():
            self._database.close()
            logger.warning("the write-ahead log was lost, but its writes are now in the database")
        else:
            self._database.abandon()
            logger.warning("the data directory is left as it is: %s", change)

    def _checkpoint_all(self) -> bool:
        try:
            return self._maintenance.checkpoint_all()
        except StorageFailed as error:
            logger.warning("could not close the database cleanly: %s", error)
            return False

    # Running calls in the writer thread.

    @property
    def is_busy(self) -> bool:
        """Whether the disk is in use. During a shutdown, that ends by itself if the disk hangs."""
        return self._writer.is_busy

    def submit(self, work: Callable[[], object]) -> None:
        """Have the writer thread run *work* before any later write, even if the store has failed.

        This is for the other files in the data directory. *work* must report its own errors.
        """
        self._writer.submit(work)

    async def _run(self, work: Callable[[], T]) -> T:
        """Run *work* in the writer thread.

        Raise StorageFailed if the store has closed or failed.
        """
        try:
            self._require_open()
            return await self._writer.run(lambda: self._guarded(work))
        except StorageFull as full:
            self._writer.submit(partial(self._frozen.give_way, full))
            raise
        except (StorageFailed, StorageCorrupt) as error:
            self.on_failure(error)
            raise

    def _run_blocking(self, work: Callable[[], T], seconds: float) -> T:
        try:
            self._require_open()
            return self._writer.run_blocking(lambda: self._guarded(work), seconds)
        except (StorageFailed, StorageCorrupt) as error:
            self.on_failure(error)
            raise

    def _has_jobs(self) -> bool:
        return self._writer.has_jobs

    def _require_open(self) -> None:
        if self._closed:
            raise StorageFailed("it is closed")
        if self._failed is not None:
            raise StorageFailed(self._failed.reason)

    def _guarded(self, work: Callable[[], T]) -> T:
        self._require_open()
        # Let one more call run before a checkpoint. A flush often makes a checkpoint due, and the
        # next log write should not have to wait for both.
        was_due = self._database.checkpoint_due
        try:
            result = work()
        except (StorageFull, SnapshotDamaged) as error:
            # These errors leave the stored data intact, so the store remains usable. They recur
            # with every retry, and SQLAlchemy's frames refer to both the error and the data.
            _drop_tracebacks(error)
            raise
        except StorageFailed as error:
            self._failed = error
            raise
        except StorageCorrupt as error:
            self._failed = StorageFailed(str(error))
            raise
        except Exception as error:
            self._failed = StorageFailed(f"{type(error).__name__}: {error}")
            raise self._failed from error
        if was_due and self._database.checkpoint_due:
            self._writer.submit(self._maintenance.checkpoint_if_due)
        return result

    def _when_quiet(self) -> None:
        """Check the files of a store that has no calls, and report a failure that no call saw."""
        if self._closed:
            return
        try:
            self._guarded(self._guard.check_thoroughly)
        except StorageFull:
            pass
        except StorageFailed as error:
            self._writer.on_quiet = lambda: None
            self._writer.call_on_loop(partial(self.on_failure, error))

    def _may_wait(self) -> bool:
        return self._closing is None and not self.is_node_stopping()

    def _watch(self, busy_for: float) -> None:
        """Report a stalled disk, and keep it from blocking a shutdown. Any thread may call this."""
        self.health.update(busy_for, self._guard.path_error)
        # A job that waits for a path gives up by itself, and then the store closes as usual.
        is_hung = busy_for >= _ABANDON_AFTER and self._guard.path_error is None
        if is_hung and not self._may_wait() and (why := self.health.stalled):
            self._writer.abandon(why, self._close)

    def _attempt(self, work: Callable[[], bool], warning: str) -> bool:
        """Run the background task *work* and return its result.

        Return False if the store is closed or has failed. If *work* raises StorageFull or
        StorageFailed, log a warning that starts with *warning* and return False.
        """
        if self._closed or self._failed is not None:
            return False
        try:
            return self._guarded(work)
        except (StorageFull, StorageFailed) as error:
            logger.warning("%s: %s", warning, error)
            return False


def _drop_tracebacks(error: BaseException) -> None:
    """Remove the tracebacks of *error* and of the errors that led to it, to free their frames."""
    pending: list[BaseException | None] = [error]
    while pending:
        one = pending.pop()
        if one is not None and one.__traceback__ is not None:
            one.__traceback__ = None
            pending += one.__cause__, one.__context__
