"""The part of the `engine` that writes the rows to disk, and takes and restores snapshots."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import ExitStack

import anyio

from huffleraft.core.log import Snapshot
from huffleraft.core.types import LogIndex
from huffleraft.errors import HuffleraftError, IndexMissed
from huffleraft.node.machine.base import EngineBase, fetch_members
from huffleraft.node.machine.sessions import Sessions
from huffleraft.node.ports import Flush, SnapshotCopy


class Flushing(EngineBase):
    """Runs the operations on the stored rows, one at a time."""

    __slots__ = ()

    @property
    def needs_flush(self) -> bool:
        """Whether it is time to call `flush`.

        Flushing limits both the memory in use and the number of entries to replay after a restart.
        """
        unflushed = self._last_applied - self._flushed_index
        return unflushed >= self._bounds.unflushed_entries or self._memtable.is_full

    @property
    def unflushed_bytes(self) -> int:
        """An upper estimate of the memory for the changes since the last flush began."""
        return self._memtable.dirty_bytes

    async def flush(self) -> None:
        """Write all changes that were applied before this call to disk, in one transaction.

        Errors from `Rows.flush` propagate. After an error or a cancellation, the changes stay in
        memory for the next flush. Raises StateNotSaved if an earlier change did not finish.
        """
        async with self._flushing:
            await self._flush()

    async def digest(self, index: LogIndex | None = None) -> tuple[bytes, LogIndex]:
        """Return the state hash at the log index *index*, together with that index.

        *index* defaults to the last applied index. The hash is computed from the stored rows right
        after a flush. Other flushes wait only until the store has frozen the rows.

        Raises IndexMissed if the node is already past *index*, or does not reach it before a short
        timeout. Errors from `flush` propagate.
        """
        async with self._copying:
            await self._flushing.acquire()
            with ExitStack() as held:
                held.callback(self._flushing.release)
                await self._flush(index)
                flushed = self._flushed_index
                return await self._rows.digest(held.close), flushed

    async def copy(
        self, copy_rows: Callable[[], Awaitable[SnapshotCopy]] | None = None
    ) -> SnapshotCopy:
        """Flush, and then take a snapshot of the stored rows. Other flushes go on meanwhile.

        *copy_rows* replaces the store's own `Snapshots.copy_rows`. Errors from that function and
        from `flush` propagate.
        """
        async with self._copying:
            await self.flush()
            return await (copy_rows or self._rows.copy_rows)()

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole state with *snapshot*, whose data has already been received.

        Raises RuntimeError if entries are being applied. Errors from `Snapshots.restore` propagate.
        In both cases the state is unchanged.
        """
        if self._applying:
            raise RuntimeError("cannot restore a snapshot while entries are being applied")
        self._require_same_machine(snapshot.configuration)
        self._flush_index.give_up()
        async with self._copying, self._flushing:
            earlier, self._unfinished = self._unfinished, "loading a snapshot"
            self._restoring = True
            try:
                try:
                    await self._rows.restore(snapshot)
                except HuffleraftError:
                    self._unfinished = earlier
                    raise
                # The rows on disk have been replaced, so the state in memory must be updated to
                # match, even if the task is cancelled.
                with anyio.CancelScope(shield=True):
                    sessions, members = (
                        await self._rows.sessions(),
                        await fetch_members(self._rows),
                    )
                    await self._load(snapshot.last_included_index, members)
                self._memtable.clear()
                self._take_members(members)
                self._sessions = Sessions(sessions)
                self._last_applied = self._flushed_index = snapshot.last_included_index
                self._unfinished = None
            finally:
                self._restoring = False

    async def _flush(self, index: LogIndex | None = None) -> None:
        """Flush the changes up to exactly *index*, or all applied changes if it is None.

        Raises IndexMissed if the flush cannot end at *index*.
        """
        is_there = index is None or index == self._last_applied
        if is_there and self._last_applied == self._flushed_index and not self._memtable.is_dirty:
            return
        try:
            if index is None or is_there:
                changes = self._begin_flush()
            else:
                changes = await self._changes_up_to(index)
            await self._rows.flush(changes)
            self._memtable.end_flush()
        except BaseException:
            self._memtable.abandon_flush()
            raise
        self._flushed_index = changes.last_applied

    async def _changes_up_to(self, index: LogIndex) -> Flush:
        changes = await self._flush_index.changes_up_to(index, self._last_applied)
        if changes is None:
            raise IndexMissed(index, self._last_applied)
        return changes
