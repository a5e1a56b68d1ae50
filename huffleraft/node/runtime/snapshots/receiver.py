"""The follower's side of a snapshot transfer. `transfers` describes the protocol.

Chunks are staged (written to a temporary place on disk) as they arrive. The core does not receive
the InstallSnapshot request until the snapshot is complete.
"""

from __future__ import annotations

import logging
from collections import deque
from contextlib import suppress

from huffleraft.core.messages import InstallSnapshotRequest
from huffleraft.core.types import LogIndex, NodeId
from huffleraft.errors import HuffleraftError, SnapshotDamaged, StorageFailed, StorageFull
from huffleraft.node.codec.peer_messages import (
    SnapshotChunk,
    SnapshotOffer,
    SnapshotWanted,
    Standing,
)
from huffleraft.node.ports import SnapshotCopy, Snapshots
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.peers.message_frames import has_valid_checksum
from huffleraft.node.runtime.wakeup import Wakeup

_log = logging.getLogger("huffleraft.node")

_CHUNKS_WAITING = 8
"""The maximum number of chunks queued for writing.

This is twice the number of chunks that a correct sender can have in flight.
"""


class IncomingSnapshot:
    """A snapshot that is being received: its sender, and the progress of the transfer."""

    __slots__ = ("chunks", "offer", "source", "staged", "wanted", "whole")

    def __init__(self, source: NodeId, offer: SnapshotOffer) -> None:
        self.source = source
        self.offer = offer
        self.staged = False
        """Whether this node has begun to write the snapshot to disk.

        If it has, `wanted` is the offset of the next byte that this node needs.
        """
        self.wanted = 0
        self.whole = False
        """Whether the snapshot is complete and has been queued for the core."""
        self.chunks: deque[SnapshotChunk] = deque()

    @property
    def install(self) -> InstallSnapshotRequest:
        """The InstallSnapshot request that came with the offer."""
        return self.offer.install

    @property
    def copy(self) -> SnapshotCopy:
        """The index, size and digest of the snapshot data on offer."""
        index = self.install.snapshot.last_included_index
        return SnapshotCopy(index, self.offer.size, self.offer.digest)

    def next_data(self) -> bytes:
        """Take the waiting chunks, and return the data of those that continue at `wanted`.

        The snapshot's last chunk is taken alone. The sender allows time for the verification only
        once all other chunks have been acknowledged.
        """
        data = b""
        while self.chunks:
            chunk = self.chunks[0]
            if data and chunk.offset + len(chunk.data) >= self.offer.size:
                break
            self.chunks.popleft()
            if chunk.offset == self.wanted + len(data) and has_valid_checksum(chunk):
                data += chunk.data
        return data

    def is_of_same_copy(self, other: IncomingSnapshot) -> bool:
        """Return whether both transfers carry the same snapshot, byte for byte."""
        same = self.install.snapshot == other.install.snapshot
        return same and self.copy == other.copy


class SnapshotReceiver:
    """Receives one snapshot at a time, and wakes the main loop to pass it to the core."""

    def __init__(self, context: Context, snapshots: Snapshots) -> None:
        self._context = context
        self._snapshots = snapshots
        self._wakeup = Wakeup()
        self._current: IncomingSnapshot | None = None
        self._deliveries: deque[IncomingSnapshot] = deque()
        self._installing: list[IncomingSnapshot] = []
        self._unwanted = False  # the core rejected a staged snapshot, which must be discarded
        self._distrusted: NodeId | None = None  # the sender whose refusal was already logged
        self._full_at: LogIndex | None = None
        """The commit index when a snapshot last did not fit on the disk, until it has advanced."""
        self.failure: HuffleraftError | None = None
        """The storage error that forces the node to halt, or None."""

    # Methods that the main loop calls.

    def offered(self, source: NodeId, offer: SnapshotOffer) -> None:
        """Handle an offer: start receiving the snapshot, report our progress, or refuse it."""
        server, current = self._context.server, self._current
        install = offer.install
        if self._distrusts(source, offer):
            self._refuse(source, offer.number)
        elif current is not None and (current.source, current.offer) == (source, offer):
            if current.staged:
                self._answer(current, Standing.MORE)
        elif (
            install.term < server.current_term or self._is_older(source, offer) or self._deliveries
        ):
            self._refuse(source, offer.number)
        elif install.snapshot.last_included_index <= server.commit_index:
            # We have already committed everything in this snapshot, so no data is needed. However,
            # if another snapshot is being installed, our commit index may not be durable yet. In
            # that case, ignore the offer. The sender will repeat it.
            if not self._installing:
                self._deliveries.append(IncomingSnapshot(source, offer))
                self._context.wakeup.set()
        else:
            self._current = IncomingSnapshot(source, offer)
            self._wakeup.set()

    def _distrusts(self, source: NodeId, offer: SnapshotOffer) -> bool:
        """Return whether the state of *source* is known to have diverged, and log it if so.

        Such a node offers a snapshot only if it missed the comparison.
        The snapshot shows which members were removed while this node was behind.
        """
        members = offer.install.snapshot.configuration.members
        is_suspect = self._context.findings.suspects(source, among=members)
        if is_suspect and source != self._distrusted:
            _log.error(
                "refused a snapshot from %s, whose state differs from that of other members", source
            )
        self._distrusted = source if is_suspect else None
        return is_suspect

    def _is_older(self, source: NodeId, offer: SnapshotOffer) -> bool:
        """Return whether *offer* is superseded by the transfer in progress.

        If both offers come from the same sender, their transfer numbers are compared. Otherwise,
        their terms are compared.
        """
        current = self._current
        if current is None:
            return False
        if current.source == source:
            return offer.number <= current.offer.number
        return offer.install.term < current.install.term

    def take(self, source: NodeId, chunk: SnapshotChunk) -> None:
        """Queue *chunk* if it belongs to the current transfer. Drop it if the queue is full."""
        current = self._current
        if current is None or (current.source, current.offer.number) != (source, chunk.number):
            self._refuse(source, chunk.number)
        elif self._distrusts(source, current.offer):
            self._give_up(current, Standing.REFUSED)
        elif len(current.chunks) < _CHUNKS_WAITING:
            current.chunks.append(chunk)
            self._wakeup.set()

    def next_delivery(self) -> IncomingSnapshot | None:
        """Return the next snapshot whose InstallSnapshot request is ready for the core, or None."""
        return self._deliveries.popleft() if self._deliveries else None

    def delivered(self, delivery: IncomingSnapshot, *, taken: bool) -> None:
        """Record whether the core accepted the snapshot. If *taken* is false, discard its data."""
        if taken:
            self._installing.append(delivery)
            return
        if delivery.staged:
            self._unwanted = True
            self._wakeup.set()
        self._done(delivery)

    def after_iteration(self) -> None:
        """Respond DONE to the sender of each snapshot whose installation has become durable.

        DONE must be sent after the core's own InstallSnapshot response. If DONE arrived first, the
        leader's core would see the transfer end without knowing that this follower has installed
        the snapshot.
        """
        if self._full_at is not None and self._context.server.commit_index > self._full_at:
            # Either a snapshot has fitted, or a leader has sent log entries instead.
            self._full_at = None
            self._context.space.note("receive", None)
        self._drop_if_overtaken()
        durable = self._context.server.disk.snapshot_index
        for delivery in self._installing[:]:
            if delivery.copy.index <= durable:
                self._installing.remove(delivery)
                self._done(delivery)

    def _drop_if_overtaken(self) -> None:
        """Free the space of an unfinished transfer once the log has caught up without it."""
        current = self._current
        is_unfinished = current is not None and current.staged and not current.whole
        if current and is_unfinished and current.copy.index <= self._context.server.commit_index:
            self._give_up(current, Standing.REFUSED)
            self._unwanted = True
            self._wakeup.set()

    def _done(self, delivery: IncomingSnapshot) -> None:
        delivery.wanted = delivery.offer.size
        self._answer(delivery, Standing.DONE)
        if self._current is delivery:
            self._current = None

    def _refuse(self, source: NodeId, number: int) -> None:
        self._context.network.send(source, SnapshotWanted(number, 0, Standing.REFUSED))

    def _answer(self, arriving: IncomingSnapshot, standing: Standing) -> None:
        wanted = SnapshotWanted(arriving.offer.number, arriving.wanted, standing)
        self._context.network.send(arriving.source, wanted)

    # The background task that writes chunks to disk.

    async def run(self) -> None:
        """Write incoming chunks to disk until the task is cancelled or the storage fails."""
        while True:
            await self._wakeup.wait()
            try:
                await self._work()
            except HuffleraftError as failure:
                self.failure = failure
            except Exception as failure:  # noqa: BLE001  # the staged data may be inconsistent
                self.failure = StorageFailed(f"receiving: {type(failure).__name__}: {failure}")
                self.failure.__cause__ = failure
            if self.failure is not None:
                self._context.wakeup.set()
                return

    async def _work(self) -> None:
        if self._unwanted:
            self._unwanted = False
            with suppress(StorageFull):  # the next staged snapshot replaces this one anyway
                await self._snapshots.discard_staged()
        current = self._current
        if current is None or current.whole:
            return
        try:
            await self._advance(current)
        except SnapshotDamaged as damaged:
            damaged.__traceback__ = None  # a log handler may keep the error, but not the chunks
            _log.warning("%s sent a snapshot that cannot be used: %s", current.source, damaged)
            self._give_up(current, Standing.DAMAGED)
        except StorageFull as full:
            full.__traceback__ = None
            if self._full_at is None:
                _log.error("no snapshot can be received: %s", full)
            self._full_at = self._context.server.commit_index
            self._context.space.note("receive", full)
            self._give_up(current, Standing.NO_ROOM)

    async def _advance(self, current: IncomingSnapshot) -> None:
        """Write the chunks that have arrived. If the snapshot is complete, queue it for the core.

        Each chunk is written at its offset (IS.3). The acknowledgment tells the sender which offset
        to send next (IS.4).
        """
        if not current.staged and not await self._begin_staging(current):
            return
        while current.chunks and self._current is current:
            if data := current.next_data():
                current.wanted = await self._snapshots.stage_bytes(current.wanted, data)
            if current.wanted < current.offer.size:
                self._answer(current, Standing.MORE)
                await self._snapshots.prepare_staged()  # while the next chunks are on their way
        if self._current is current and current.wanted == current.offer.size:
            await self._finish(current)

    async def _begin_staging(self, current: IncomingSnapshot) -> bool:
        """Start or resume staging the snapshot (IS.2). Return False if the store is still busy."""
        snapshot, draft = current.install.snapshot, current.offer.draft
        try:
            current.wanted = await self._snapshots.stage(snapshot, current.copy, draft)
        # The store is busy: the previous snapshot has yet to be restored into the state machine.
        except ValueError as busy:
            _log.debug("refused a snapshot from %s: %s", current.source, busy)
            self._give_up(current, Standing.REFUSED)
            return False
        current.staged = True
        self._answer(current, Standing.MORE)
        return True

    async def _finish(self, current: IncomingSnapshot) -> None:
        await self._snapshots.finish_staged()
        successor = self._current
        if successor is current:
            current.whole = True
            self._deliveries.append(current)
            self._context.wakeup.set()
        elif successor is None or not successor.is_of_same_copy(current):
            await self._snapshots.discard_staged()  # no transfer needs this data any more

    def _give_up(self, current: IncomingSnapshot, standing: Standing) -> None:
        self._answer(current, standing)
        if self._current is current:
            self._current = None
