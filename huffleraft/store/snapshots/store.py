"""`ports.Snapshots` over files: each step of the work is a job of its own in the writer's thread.

Between two steps the thread does what else waits for it, so a write of the log waits for a few
pages.  A caller that is cancelled is heard between two steps as well: no step is ever left
unknown, and what was begun is given up in the thread, in order.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Generic, TypeVar

import anyio
from anyio.lowlevel import checkpoint

from huffleraft.core.log import Snapshot
from huffleraft.core.types import LogIndex
from huffleraft.errors import StorageFailed
from huffleraft.ports import SnapshotCopy
from huffleraft.store import metadata
from huffleraft.store.database import Database
from huffleraft.store.snapshots.files import BACKUP, SnapshotFiles
from huffleraft.store.snapshots.format import Page
from huffleraft.store.snapshots.incoming import IncomingSnapshot
from huffleraft.store.snapshots.outgoing import OutgoingSnapshot
from huffleraft.store.snapshots.restore import replace_rows

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class _Done(Generic[T]):
    """What a work of several steps came to."""

    value: T


class FileSnapshotStore(ABC):
    """The copies of one node, as files beside its database."""

    def __init__(
        self, database: Database, files: SnapshotFiles, incoming: IncomingSnapshot
    ) -> None:
        self._database = database
        self._outgoing = OutgoingSnapshot(database, files)
        self._backup = OutgoingSnapshot(database, files, BACKUP)
        self._incoming = incoming
        self._copying, self._receiving = anyio.Lock(), anyio.Lock()

    @abstractmethod
    async def _run(self, work: Callable[[], T]) -> T:
        """Run *work* in the writer's thread."""

    # On its way out.

    async def copy_rows(self) -> SnapshotCopy:
        """A frozen copy of the rows as they are flushed (`ports.Snapshots.copy_rows`)."""
        async with self._copying:
            return await self._in_steps(self._outgoing.make())

    async def read_copy(self, copy: SnapshotCopy, offset: int, size: int) -> bytes:
        """At most *size* bytes of *copy* from *offset* on; KeyError if it is gone."""
        data = await self._run(lambda: self._outgoing.read(copy, offset, size))
        if data is None:
            raise KeyError(copy)
        return data

    # To be saved.  It has a file of its own: who reads it slowly keeps no peer from a newer copy.

    async def copy_for_backup(self) -> SnapshotCopy:
        """As `copy_rows`; the copy stays until it is dropped, or the next one for a backup."""
        async with self._copying:
            return await self._in_steps(self._backup.make())

    async def read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        """The last copy for a backup, and at most *size* bytes of it; None if there is none."""
        return await self._run(lambda: self._read_backup(offset, size))

    def _read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        copy = self._backup.copy
        data = self._backup.read(copy, offset, size) if copy is not None else None
        return (copy, data) if copy is not None and data is not None else None

    async def drop_backup(self, digest: bytes) -> None:
        """Let go of the copy for a backup, if it is the one of this *digest*."""
        async with self._copying:
            await self._run(lambda: self._backup.drop(digest))

    # On its way in.

    async def stage(self, snapshot: Snapshot, copy: SnapshotCopy) -> int:
        """Begin to receive *copy*, or go on with it (`ports.Snapshots.stage`)."""
        if copy.index != snapshot.last_included_index:
            raise ValueError(f"a copy of index {copy.index} is not that of {snapshot}")
        async with self._receiving:
            offset = await self._run(lambda: self._incoming.begin(snapshot, copy))
        if offset is None:
            raise ValueError("another copy waits for its restore")
        return offset

    async def stage_bytes(self, offset: int, data: bytes) -> int:
        """Take the bytes from *offset* on; the offset that is wanted next."""
        async with self._receiving:
            wanted = await self._run(lambda: self._incoming.take(offset, data))
        if wanted is None:
            raise ValueError("no copy is being received")
        return wanted

    async def finish_staged(self) -> None:
        """Verify the staged copy and make it durable (`ports.Snapshots.finish_staged`)."""
        async with self._receiving:
            finished = await self._in_steps(self._incoming.finish())
        if not finished:
            raise ValueError("no copy is being received")

    async def discard_staged(self) -> None:
        """Let go of the staged copy (`ports.Snapshots.discard_staged`)."""
        async with self._receiving:
            discarded = await self._run(self._discard)
        if not discarded:
            raise ValueError("the copy waits for its restore, and the log goes on from it")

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
        """Replace all rows by the staged copy of *snapshot* (`ports.Snapshots.restore`)."""
        async with self._receiving:
            await self._in_steps(self._restore(snapshot))

    def _restore(self, snapshot: Snapshot) -> Generator[None, None, None]:
        with closing(self._incoming.pages(snapshot)) as pages:
            yield from replace_rows(self._database, pages, snapshot.last_included_index)
        self._incoming.discard()

    async def replace_rows(self, pages: Iterator[Page], index: LogIndex) -> None:
        """Replace all rows by those of *pages*, which stand at *index*."""
        await self._in_steps(replace_rows(self._database, pages, index))

    # How all of it goes.

    async def _in_steps(self, steps: Generator[None, None, T]) -> T:
        """Do *steps*, each as a job of its own; what the last one returns."""
        done: _Done[T] | None = None
        try:
            while done is None:
                await checkpoint()
                with anyio.CancelScope(shield=True):
                    done = await self._run(lambda: _advanced(steps))
        finally:
            # It has files and queries open, and those belong to the thread.
            with anyio.CancelScope(shield=True), suppress(StorageFailed):
                await self._run(steps.close)
        return done.value


def _advanced(steps: Generator[None, None, T]) -> _Done[T] | None:
    """Do one step; what all of them came to, if it was the last."""
    try:
        next(steps)
    except StopIteration as end:
        return _Done(end.value)
    return None
