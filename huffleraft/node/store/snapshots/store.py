"""The file-based implementation of `ports.Snapshots`.

Long operations are split into steps. A job in the writer thread runs steps until another job is
waiting, so a write to the Raft log has to wait only while a few pages are processed. Cancellation
takes effect between jobs. A job that has started always finishes, and the abandoned operation is
then cleaned up in the writer thread.

A copy of the state must end under any load, so it may keep the thread although other jobs wait.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from time import monotonic
from typing import Final, Generic, TypeVar

import anyio
from anyio.lowlevel import checkpoint

from huffleraft.core.log import Snapshot
from huffleraft.core.types import LogIndex
from huffleraft.errors import StorageFailed
from huffleraft.node.codec.digest import StateHash
from huffleraft.node.ports import OnGrowth, SnapshotCopy
from huffleraft.node.store import metadata
from huffleraft.node.store.database import Database
from huffleraft.node.store.flushed_rows import FlushedRows
from huffleraft.node.store.snapshots.files import BACKUP, SnapshotFiles
from huffleraft.node.store.snapshots.format import Page, RowsPage
from huffleraft.node.store.snapshots.frozen import FrozenRows
from huffleraft.node.store.snapshots.incoming import IncomingSnapshot
from huffleraft.node.store.snapshots.outgoing import OutgoingSnapshot
from huffleraft.node.store.snapshots.restore import replace_rows, swap

T = TypeVar("T")

_JOB_SECONDS = 0.02
"""A job starts no further step after this time, so that it can be cancelled."""

_TURN: Final = 0.5
"""A copy keeps the thread for this share of the time that it has waited for it."""

_TURN_JOBS: Final = 5
"""Such a turn lasts for at most this many times `_JOB_SECONDS`, because log writes wait for it."""


@dataclass(frozen=True, slots=True)
class _Done(Generic[T]):
    """The result of a multi-step operation that has finished."""

    value: T


class FileSnapshotStore(ABC):
    """One node's snapshots, stored as files next to its database."""

    def __init__(
        self,
        database: Database,
        rows: FlushedRows,
        files: SnapshotFiles,
        incoming: IncomingSnapshot,
    ) -> None:
        self._database = database
        self._rows = rows
        self._frozen = FrozenRows(database, rows)
        self._outgoing = OutgoingSnapshot(self._frozen, files)
        self._backup = OutgoingSnapshot(self._frozen, files, BACKUP)
        self._incoming = incoming
        self._copying, self._receiving = anyio.Lock(), anyio.Lock()

    @abstractmethod
    async def _run(self, work: Callable[[], T]) -> T:
        """Run *work* in the writer thread."""

    @abstractmethod
    def _has_jobs(self) -> bool:
        """Return whether another job is waiting for the writer thread."""

    async def digest(self, on_frozen: Callable[[], None] = lambda: None) -> bytes:
        """Return the SHA-256 hash of all flushed rows and sessions. See `ports.Rows.digest`."""
        return await self._copy(self._hash_pages(), after_job=on_frozen)

    def _hash_pages(self) -> Generator[None, None, bytes]:
        state = StateHash()
        with self._frozen.pages() as (_, pages):
            for page in pages:
                if isinstance(page, RowsPage):
                    state.add_rows(page.records)
                else:
                    state.add_sessions(page.records)
                yield
        return state.digest()

    # Sending snapshots to peers.

    async def copy_rows(self, on_growth: OnGrowth | None = None) -> SnapshotCopy:
        """Write the flushed rows to a snapshot file. See `ports.Snapshots.copy_rows`."""

        def report() -> None:
            if on_growth is not None and (growing := self._outgoing.growing) is not None:
                on_growth(*growing)

        return await self._copy(self._outgoing.make(), after_job=report)

    async def read_copy(self, copy: SnapshotCopy, offset: int, size: int) -> bytes:
        """Read up to *size* bytes of the snapshot *copy*, starting at *offset*.

        Raise KeyError if the store no longer has that snapshot.
        """
        data = await self._run(lambda: self._outgoing.read(copy, offset, size))
        if data is None:
            raise KeyError(copy)
        return data

    async def drop_copy(self) -> None:
        """Remove the snapshot that `copy_rows` made, if there is one."""
        if (copy := self._outgoing.copy) is not None:
            await self._run(lambda: self._outgoing.drop(copy.digest))

    # Backups. A backup has its own file, so a slow download does not keep a peer from getting a
    # newer snapshot.

    async def copy_for_backup(self) -> SnapshotCopy:
        """Create a snapshot for a backup, in the same way as `copy_rows`.

        The file is kept until `drop_backup` is called or the next backup replaces it.
        """
        return await self._copy(self._backup.make())

    async def read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        """Return the latest backup's metadata and up to *size* of its bytes, starting at *offset*.

        Return None if there is no backup.
        """
        return await self._run(lambda: self._read_backup(offset, size))

    def _read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        copy = self._backup.copy
        data = self._backup.read(copy, offset, size) if copy is not None else None
        return (copy, data) if copy is not None and data is not None else None

    async def drop_backup(self, digest: bytes) -> None:
        """Remove the backup's snapshot file if its hash is *digest*."""
        async with self._copying:
            await self._run(lambda: self._backup.drop(digest))

    # Receiving and installing snapshots.

    async def stage(
        self, snapshot: Snapshot, copy: SnapshotCopy, draft: SnapshotCopy | None = None
    ) -> int:
        """Start or resume receiving the data of *snapshot*. See `ports.Snapshots.stage`."""
        if copy.index != snapshot.last_included_index:
            raise ValueError(f"snapshot data for index {copy.index} does not belong to {snapshot}")
        async with self._receiving:
            offset = await self._run(lambda: self._incoming.begin(snapshot, copy, draft))
        if offset is None:
            raise ValueError("another snapshot is waiting to be installed")
        return offset

    async def stage_bytes(self, offset: int, data: bytes) -> int:
        """Add *data* at *offset* to the incoming snapshot, and return the next offset needed."""
        async with self._receiving:
            wanted = await self._run(lambda: self._incoming.take(offset, data))
        if wanted is None:
            raise ValueError("no snapshot is being received")
        return wanted

    async def prepare_staged(self) -> None:
        """Insert the rows received so far into the staging tables. See `early_rows`."""
        async with self._receiving:
            while self._incoming.has_batch:
                if not await self._run(self._incoming.early_rows.insert_batch):
                    return  # A large page has yet to arrive in full.

    async def finish_staged(self) -> None:
        """Verify the received snapshot and make it durable. See `ports.Snapshots.finish_staged`."""
        async with self._receiving:
            finished = await self._in_steps(self._incoming.finish())
        if not finished:
            raise ValueError("no snapshot is being received")

    async def discard_staged(self) -> None:
        """Delete the incoming snapshot. See `ports.Snapshots.discard_staged`."""
        async with self._receiving:
            discarded = await self._run(self._discard)
        if not discarded:
            raise ValueError("cannot discard the snapshot: the log already depends on it")

    def _discard(self) -> bool:
        waiting = self._incoming.waiting
        with self._database.errors():
            recorded = metadata.read_snapshot(self._database.connection)
            last_applied = metadata.read_last_applied(self._database.connection)
        if waiting and recorded == waiting and last_applied < waiting.last_included_index:
            return False
        self._incoming.discard()
        return True

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace all rows with the received data of *snapshot*. See `ports.Snapshots.restore`."""
        async with self._copying, self._receiving:  # Nothing would save the rows for a copy.
            await self._in_steps(self._restore(snapshot))

    def _restore(self, snapshot: Snapshot) -> Generator[None, None, None]:
        index = snapshot.last_included_index
        if self._incoming.is_inserted(snapshot):
            swap(self._database, self._rows, index)
        else:
            self._incoming.early_rows.abandon()
            with closing(self._incoming.pages(snapshot)) as pages:
                yield from replace_rows(self._database, self._rows, pages, index)
        self._incoming.early_rows.lacks_space = False
        self._incoming.discard()

    async def replace_rows(self, pages: Iterator[Page], index: LogIndex) -> None:
        """Replace all rows and sessions with *pages*, a snapshot of the state at *index*."""
        await self._in_steps(replace_rows(self._database, self._rows, pages, index))

    # Running an operation step by step.

    async def _copy(
        self, steps: Generator[None, None, T], after_job: Callable[[], None] = lambda: None
    ) -> T:
        async with self._copying:
            return await self._in_steps(steps, after_job, _TURN)

    async def _in_steps(
        self,
        steps: Generator[None, None, T],
        after_job: Callable[[], None] = lambda: None,
        turn: float = 0.0,
    ) -> T:
        """Run the generator *steps* in the writer thread, and return its result."""
        done: _Done[T] | None = None
        try:
            while done is None:
                await checkpoint()
                with anyio.CancelScope(shield=True):
                    done = await self._run(partial(self._advance, steps, monotonic(), turn))
                after_job()
        finally:
            # Close the generator in the writer thread, which owns its open files and queries.
            with anyio.CancelScope(shield=True), suppress(StorageFailed):
                await self._run(steps.close)
        return done.value

    def _advance(
        self, steps: Generator[None, None, T], queued_at: float, turn: float
    ) -> _Done[T] | None:
        """Run steps until other work waits. Return the generator's result if it finished."""
        now = monotonic()
        turn_ends = now + min(turn * (now - queued_at), _TURN_JOBS * _JOB_SECONDS)
        until = now + _JOB_SECONDS
        try:
            next(steps)
            while monotonic() < turn_ends:
                next(steps)
            while monotonic() < until and not (self._has_jobs() or self._database.checkpoint_due):
                next(steps)
        except StopIteration as end:
            return _Done(end.value)
        return None
