"""The store over SQLite: one file, one connection, one thread.

`SqliteStore` is what the runtime writes the core's `Persist` to, and what the state machine
flushes its rows to.  Both take turns in the writer's thread, so a row that is read waits for the
commit before it; the state machine keeps in memory what it reads often.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

import anyio
from anyio import from_thread, lowlevel, to_thread
from sqlalchemy import Connection

from huffleraft.codec.digest import digest
from huffleraft.core.effects import Persist
from huffleraft.core.log import Snapshot
from huffleraft.core.types import LogIndex
from huffleraft.errors import (
    HuffleraftError,
    SnapshotDamaged,
    StorageCorrupt,
    StorageFailed,
    StorageFull,
)
from huffleraft.ports import Flush, Recovered, Row, Scanned, SessionRow
from huffleraft.store import keyspace, metadata, raft_log, schema
from huffleraft.store.checkpoint import checkpoint
from huffleraft.store.directory import DataDirectory
from huffleraft.store.disk_use import DiskUse, disk_use
from huffleraft.store.group_commit import GroupCommit, merged
from huffleraft.store.identity import Founding
from huffleraft.store.raft_log import Tail
from huffleraft.store.recovery import Opened, close_as_after_crash, open_directory
from huffleraft.store.snapshots import restore
from huffleraft.store.snapshots.outgoing import pages_of_rows, pages_of_sessions
from huffleraft.store.snapshots.store import FileSnapshotStore
from huffleraft.store.vacuum import KEPT_PAGES, KEPT_PAGES_UNDER_LOAD, vacuum
from huffleraft.store.writer import Writer

logger = logging.getLogger("huffleraft.store")

T = TypeVar("T")


async def open_sqlite(
    data_dir: Path, *, found: Founding | None = None, page_limit: int | None = None
) -> tuple[SqliteStore, Recovered]:
    """Open the data directory of one node, or found it as *found* says if it is empty.

    *page_limit* is a quota for the database, in pages of 4,096 bytes: beyond it the disk counts
    as full.  All that is found is verified (`huffleraft.store.recovery`), and the boot is raised
    and durable when this returns.

    Raises, one sentence each: DataDirLocked if another process has it, DataDirUnwritable,
    StorageCorrupt with the file and the place in it, SchemaNewer, IdentityMismatch if it is not
    the node or the cluster of *found*, ConfigurationInvalid if it is empty and *found* is None,
    StorageFull, StorageFailed.  If it is cancelled it is finished first, and closed again: a
    directory that was opened and is not closed counts as crashed.
    """
    writer = Writer("huffleraft-store")
    with anyio.CancelScope(shield=True):
        try:
            directory, opened = await writer.run(
                lambda: _claimed_and_opened(data_dir, found, page_limit)
            )
        except BaseException:
            await writer.stop()
            raise
    store = SqliteStore(writer, directory, opened)
    try:
        await lowlevel.checkpoint()
    except BaseException:
        await store.close()
        raise
    return store, opened.recovered


def _claimed_and_opened(
    data_dir: Path, found: Founding | None, page_limit: int | None
) -> tuple[DataDirectory, Opened]:
    directory = DataDirectory.claim(data_dir)
    try:
        return directory, open_directory(directory, found, page_limit)
    except BaseException:
        directory.release()
        raise


class SqliteStore(FileSnapshotStore):
    """One node's storage, rows and snapshots (`huffleraft.ports`); made by `open_sqlite`.

    Once a call has raised StorageFailed, every later one does: what is on the disk is no longer
    known, and nothing may be built on it before it is opened and verified anew (W13).
    """

    def __init__(self, writer: Writer, directory: DataDirectory, opened: Opened) -> None:
        super().__init__(opened.database, opened.files, opened.incoming)
        self._writer = writer
        self._directory = directory
        self._tail: Tail = opened.tail
        self._level = opened.level
        self._boot = opened.recovered.boot
        self._files = opened.files
        self._failed: StorageFailed | None = None
        self.on_failure: Callable[[HuffleraftError], None] = lambda _: None
        """Hears of it when a call, be it a read, finds the store failed for good."""
        self._closing: anyio.Event | None = None  # asked to close: known to the event loop
        self._closed = False  # known to the thread
        self._vacuumed = False  # room was given back since the last checkpoint
        writer.on_idle = self._when_idle

    # Storage.

    async def write(self, writes: Sequence[Persist]) -> None:
        """Make *writes* durable in one transaction, in their order (`ports.Storage.write`)."""
        group = merged(writes)
        await self._run(lambda: self._commit(group))

    def _commit(self, group: GroupCommit) -> None:
        parts = tuple(raft_log.split(group.entries)) if group.entries else ()
        level = group.level
        if group.only_appends and len(parts) <= 1 and level <= self._level:
            # The common case: a single statement is its own transaction.
            if parts:
                with self._database.errors():
                    tail, frames = raft_log.append(self._database, self._tail, parts[0])
                self._tail = tail
                self._database.wrote(frames)
            return
        tail, frames = self._tail, 4
        with self._database.transaction(frames) as connection:
            if group.vote is not None:
                vote = group.vote
                metadata.update_row(connection, schema.vote, vote.current_term, vote.voted_for)
            if group.snapshot is not None:
                metadata.update_snapshot(connection, group.snapshot)
            if group.base is not None:
                tail = raft_log.compact(connection, tail, group.base)
            if group.truncate_from is not None and group.truncate_from <= tail.index:
                tail = raft_log.truncate(connection, group.truncate_from)
            for part in parts:
                tail, pages = raft_log.append(self._database, tail, part)
                frames += pages
            if level > self._level:
                self._database.pragma(f"user_version={level}")
        self._tail, self._level = tail, max(level, self._level)

    # Rows.

    async def fetch(self, keys: Collection[str]) -> Mapping[str, Row]:
        """The rows of *keys* as last flushed (`ports.Rows.fetch`).

        Raises StorageCorrupt for a row that does not match its checksum.
        """
        return await self._run(lambda: self._read(lambda c: keyspace.fetch(c, keys)))

    async def scan(self, prefix: str, first: str, *, rows_max: int, bytes_max: int) -> Scanned:
        """Rows in key order, as last flushed (`ports.Rows.scan`).  Raises as `fetch` does."""
        return await self._run(
            lambda: self._read(
                lambda c: keyspace.scan(c, prefix, first, rows_max=rows_max, bytes_max=bytes_max)
            )
        )

    async def sessions(self) -> Mapping[LogIndex, SessionRow]:
        """All sessions as last flushed, in id order."""
        return await self._run(lambda: self._read(keyspace.sessions))

    async def flush(self, changes: Flush) -> None:
        """Write *changes* in one transaction (`ports.Rows.flush`)."""
        await self._run(lambda: self._flush(changes))

    def _flush(self, changes: Flush) -> None:
        with self._database.transaction(keyspace.estimated_pages(changes)) as connection:
            keyspace.flush(connection, changes)

    async def digest(self) -> bytes:
        """SHA-256 over all flushed rows and sessions, which no `flush` may change meanwhile.

        It is computed in a thread of its own, and a write waits for a page of them at most.
        """
        rows = self._records(page.records for page in pages_of_rows(self._database))
        sessions = self._records(page.records for page in pages_of_sessions(self._database))
        try:
            return await to_thread.run_sync(digest, rows, sessions)
        except CancelledError:  # as the other thread has it
            await lowlevel.checkpoint()
            raise

    def _records(self, pages: Iterator[Sequence[T]]) -> Iterator[T]:
        """What is in *pages*, for another thread; each is read in the writer's."""
        while (page := from_thread.run(self._run, lambda: next(pages, None))) is not None:
            from_thread.check_cancelled()
            yield from page

    def _read(self, query: Callable[[Connection], T]) -> T:
        with self._database.errors():
            return query(self._database.connection)

    # Snapshots.

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace all rows and sessions by the staged copy of *snapshot*."""
        await super().restore(snapshot)
        self._writer.submit(self._remove_replaced)

    def _remove_replaced(self) -> None:
        """Remove a portion of what was replaced; an opening removes what a close has left."""
        if self._try(
            lambda: restore.remove_replaced(self._database), "replaced rows could not be removed"
        ):
            self._writer.submit(self._remove_replaced)

    # Limits and ends.

    async def disk_use(self) -> DiskUse:
        """What the data directory takes.

        Rows and entries that were dropped leave room in the database's file, which is used again
        before it grows, and given back while nobody writes.
        """
        return await self._run(lambda: disk_use(self._directory, self._database, self._files))

    async def shrink(self) -> None:
        """Give the free room back now, and not only while nobody writes; a portion at a time."""
        while await self._run(self._vacuum):
            pass

    async def limit_pages(self, page_limit: int | None) -> None:
        """Set the quota anew, in pages of 4,096 bytes; None lifts it."""
        await self._run(lambda: self._database.limit_pages(page_limit))

    async def close(self) -> None:
        """End it, after the calls made before; then the directory is free again.  Never raises.

        The write-ahead log is copied to the file and removed; where that cannot be, it stays,
        and the next opening goes on from it.  Later calls raise StorageFailed.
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
                logger.warning("the database stays open until the process ends: %s", error)
            finally:
                self._closing.set()

    def _close(self) -> None:
        self._closed = True
        if self._failed is None and self._checkpoint_all():
            self._database.close()
        else:
            close_as_after_crash(self._directory, self._database)
        self._directory.release()

    def _checkpoint_all(self) -> bool:
        """Copy the whole log to the file, which then needs none; whether that could be done.

        In two steps, so that the file says it only when nothing else is left in the log.
        """
        try:
            done = checkpoint(self._directory, self._database, self._boot)
            return done and self._database.checkpoint("TRUNCATE")
        except StorageFailed as error:
            logger.warning("the database is left as after a crash: %s", error)
            return False

    # How every call goes.

    async def _run(self, work: Callable[[], T]) -> T:
        """Run *work* in the writer's thread, unless that has lost its meaning."""
        try:
            self._require_open()
            return await self._writer.run(lambda: self._guarded(work))
        except (StorageFailed, StorageCorrupt) as error:
            self.on_failure(error)
            raise

    def _require_open(self) -> None:
        if self._closed:
            raise StorageFailed("it is closed")
        if self._failed is not None:
            raise StorageFailed(self._failed.reason)

    def _guarded(self, work: Callable[[], T]) -> T:
        self._require_open()
        try:
            result = work()
        except (StorageFull, SnapshotDamaged):
            raise  # they say nothing of what is durable
        except StorageFailed as error:
            self._failed = error
            raise
        except StorageCorrupt as error:
            self._failed = StorageFailed(str(error))
            raise
        except Exception as error:
            self._failed = StorageFailed(f"{type(error).__name__}: {error}")
            raise self._failed from error
        if self._database.checkpoint_due:
            self._writer.submit(self._checkpoint)
        return result

    # Between the calls.

    def _checkpoint(self) -> None:
        """Checkpoint between commits, if one is due still; an error fails every later call."""
        if self._database.checkpoint_due:
            self._try(self._checkpoint_and_vacuum, "no checkpoint could be made")

    def _checkpoint_and_vacuum(self) -> bool:
        checkpoint(self._directory, self._database, self._boot)
        self._vacuumed = vacuum(self._database, KEPT_PAGES_UNDER_LOAD)
        return self._vacuumed

    def _when_idle(self) -> bool:
        """Do what may wait until nobody wants anything; whether there is more to do."""
        return self._try(self._vacuum, "no room could be given back") or self._try(
            self._follow_last_write, "the last write could not be followed by another"
        )

    def _follow_last_write(self) -> bool:
        with suppress(StorageFull):  # writes wait for room themselves, and say so
            self._database.follow_last_write()
        return False

    def _vacuum(self) -> bool:
        if vacuum(self._database, KEPT_PAGES):
            self._vacuumed = True
        elif self._vacuumed:
            self._checkpoint_and_vacuum()
        return self._vacuumed

    def _try(self, work: Callable[[], bool], otherwise: str) -> bool:
        """Do *work* that nobody waits for, if the store is open; what it returns, or False."""
        if self._closed or self._failed is not None:
            return False
        try:
            return self._guarded(work)
        except (StorageFull, StorageFailed) as error:
            logger.warning("%s: %s", otherwise, error)
            return False
