"""Manages the copy of the state machine that a leader sends to followers as its snapshot.

Taking a snapshot only flushes the state machine (see `schedule`). A separate copy is made when a
follower needs one. All transfers share that copy, and it is kept for later transfers.

The copy stays useful as long as the log still has all the entries that follow it. During that
period, a follower whose transfer was interrupted is offered the same bytes again, and can resume
where it stopped. After that period, the store may delete it.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager, asynccontextmanager
from dataclasses import dataclass

import anyio

from huffleraft.core.events import SnapshotTaken
from huffleraft.core.log import Snapshot
from huffleraft.core.state import Server
from huffleraft.core.types import LogIndex
from huffleraft.errors import StateNotSaved, StorageFull
from huffleraft.node.ports import SnapshotCopy, Snapshots
from huffleraft.node.runtime.context import Context

_log = logging.getLogger("huffleraft.node")


@dataclass(frozen=True, slots=True)
class KeptCopy:
    """A copy of the state machine, together with the metadata of the snapshot that it contains."""

    snapshot: Snapshot
    copy: SnapshotCopy


class Copies:
    """Makes a copy of the state machine to send to followers. All transfers share that one copy.

    *report* queues a `SnapshotTaken` event, which the core receives in a later main loop iteration.
    """

    def __init__(
        self,
        context: Context,
        snapshots: Snapshots,
        report: Callable[[SnapshotTaken], None],
        without_flushes: Callable[[], AbstractContextManager[None]],
    ) -> None:
        self._context = context
        self._snapshots = snapshots
        self._report = report
        self._without_flushes = without_flushes
        self._kept: KeptCopy | None = None
        self._borrowers = 0
        self._choosing = anyio.Lock()
        self._changed: anyio.Event | None = None
        self._full = False

    @asynccontextmanager
    async def borrowed(self) -> AsyncIterator[KeptCopy | None]:
        """Yield a copy of the state machine to send to a follower.

        The copy is recent enough that the log still has all the entries after it. While that holds,
        it stays on disk until the ``async with`` block exits. Yields None if no copy can be made
        right now. Raises StorageFailed if the storage fails.
        """
        async with self._choosing:
            kept = await self._usable_copy()
            self._borrowers += 1
        try:
            yield kept
        finally:
            self._borrowers -= 1
            self._wake()

    async def read(self, kept: KeptCopy, offset: int, size: int) -> bytes | None:
        """Read up to *size* bytes at *offset* from a borrowed copy. Raises StorageFailed.

        Return None if the copy was lost, or deleted because the log was compacted beyond it.
        """
        try:
            return await self._snapshots.read_copy(kept.copy, offset, size)
        except KeyError:
            return None

    async def take_snapshot(self) -> LogIndex:
        """Take a snapshot of everything applied so far, and return its last included index.

        Returns once the snapshot is durable. No copy is made. Errors from the state machine's
        `flush` are propagated.
        """
        await self._context.machine.flush()
        index = self._context.machine.flushed_index
        self._report(self._context.snapshot_taken(index))
        while self._context.server.disk.snapshot_index < index:
            await self._change()
        return index

    def discard(self, kept: KeptCopy) -> None:
        """Stop using the copy *kept*, because it is lost or corrupt."""
        if self._kept is kept:
            self._kept = None

    def release(self) -> bool:
        """Forget the copy unless a transfer needs it, and return whether it may be deleted."""
        if self._borrowers or self._choosing.locked():
            return False
        self._kept = None
        return True

    def after_iteration(self) -> None:
        """Wake the tasks that wait for the core, and forget a copy of a state that has diverged."""
        if self._kept is not None and self._context.findings.suspects(self._context.server.id):
            self._kept = None
        self._wake()

    def _wake(self) -> None:
        if self._changed is not None:
            self._changed.set()
            self._changed = None

    async def _change(self) -> None:
        if self._changed is None:
            self._changed = anyio.Event()
        await self._changed.wait()

    async def _usable_copy(self) -> KeptCopy | None:
        if not self._is_usable(self._kept):
            # The disk holds only one copy, so wait until no transfer is reading the old copy.
            while self._borrowers:
                await self._change()
        if not self._is_usable(self._kept):
            self._kept = await self._make_copy()
        return self._kept

    def _is_usable(self, kept: KeptCopy | None) -> bool:
        return (
            kept is not None
            and kept.snapshot.last_included_index >= self._context.server.log.base.index
        )

    async def _make_copy(self) -> KeptCopy | None:
        """Make a new copy, and wait until the core has recorded it as the latest snapshot.

        Return None on failure.
        """
        if self._context.machine.last_applied < _included(self._context.server):
            return None  # The state machine has yet to be restored from a received snapshot.
        with self._without_flushes():
            try:
                copy = await self._context.machine.copy()
            except (StorageFull, StateNotSaved) as lack:
                if not self._full:
                    _log.error("no snapshot can be sent: %s", lack)
                self._full = True
                return None
            self._full = False
            self._report(self._context.snapshot_taken(copy.index))
            while _included(self._context.server) < copy.index:
                await self._change()
        snapshot = self._context.server.snapshot
        if snapshot is None or snapshot.last_included_index != copy.index:
            # A newer snapshot was taken in the meantime, so the term of this copy's last entry is
            # unknown.
            return None
        return KeptCopy(snapshot, copy)


def _included(server: Server) -> int:
    return server.snapshot.last_included_index if server.snapshot else 0
