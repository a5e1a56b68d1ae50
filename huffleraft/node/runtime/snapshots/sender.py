"""The leader's side of snapshot transfers, with one stream per follower. See `transfers`."""

from __future__ import annotations

import logging
from collections.abc import Callable
from functools import partial
from typing import Final

import anyio
from anyio.abc import TaskGroup

from huffleraft.core.effects import SendSnapshot
from huffleraft.core.events import SnapshotSent
from huffleraft.core.messages import InstallSnapshotRequest
from huffleraft.core.policies.giving_way import STREAM_CHECKS
from huffleraft.core.state import Leader, Server
from huffleraft.core.types import LogIndex, NodeId, replace
from huffleraft.errors import HuffleraftError, StorageFailed, StorageFull
from huffleraft.node.codec.peer_messages import SnapshotAsk, SnapshotOffer, SnapshotWanted, Standing
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.peers.message_frames import CHUNK_BYTES, snapshot_chunk
from huffleraft.node.runtime.snapshots.copies import Copies, KeptCopy
from huffleraft.node.runtime.snapshots.obstacles import Obstacles
from huffleraft.node.runtime.snapshots.read_ahead import ReadAhead
from huffleraft.node.runtime.wakeup import Wakeup

_log = logging.getLogger("huffleraft.node")

_CHUNKS_IN_WINDOW: Final = 4

WINDOW_BYTES: Final = _CHUNKS_IN_WINDOW * CHUNK_BYTES
"""The maximum number of snapshot bytes in flight to one peer."""

BUDGET_BYTES: Final = 2 * WINDOW_BYTES
"""The maximum number of snapshot bytes in flight to all peers together.

The streams share this budget evenly, so each new stream shrinks the windows of the others. A stream
with nothing in flight may always send one chunk, even if that exceeds the budget.
"""

_BOOT_BITS = 32
"""The width in bits of the counter that forms the low part of a stream number.

The high part is the node's boot number, which grows with each restart. A late response to a stream
from before a restart therefore cannot match a new stream.
"""


_RESULTS: Final = {
    Standing.MORE: "could not be completed",
    Standing.DONE: "arrived",
    Standing.DAMAGED: "arrived damaged",
    Standing.NO_ROOM: "did not fit on the peer's disk",
    Standing.REFUSED: "was refused",
    None: "timed out",
}


class OutgoingSnapshot:
    """A stream, which is one attempt to send a snapshot to a peer.

    `orders` is the number of `SendSnapshot` effects that this stream's result will answer.
    """

    def __init__(self, number: int, order: SendSnapshot, orders: int) -> None:
        self.number = number
        self.peer: NodeId = order.to
        self.request: InstallSnapshotRequest = order.message
        self.orders = orders
        self.included: LogIndex | None = None
        """The last index in the offered snapshot, or None before the offer is made."""
        self.in_flight = 0
        """The number of bytes that have been sent but not yet acknowledged."""
        self.window = CHUNK_BYTES
        """The most bytes to have in flight. It grows only while acknowledgements come quickly."""
        self.advanced_at: float | None = None
        """When the peer last took more data, in this stream or in the one that it continues."""
        self.scope = anyio.CancelScope()
        self._answer: SnapshotWanted | None = None
        self._wakeup = Wakeup()

    def renumber(self, number: int) -> None:
        """Continue as stream *number*, and ignore all responses to the earlier number."""
        self.number, self._answer = number, None

    def put(self, answer: SnapshotWanted) -> None:
        """Store the peer's latest response, unless an earlier response has ended the transfer."""
        if self._answer is None or self._answer.standing is Standing.MORE:
            self._answer = answer
            self._wakeup.set()

    async def answer(self, timeout: float) -> SnapshotWanted | None:
        """Return the peer's next response, or None if none arrives within *timeout* seconds."""
        with anyio.move_on_after(timeout):
            while self._answer is None:
                await self._wakeup.wait()
        answer, self._answer = self._answer, None
        return answer


class SnapshotSender:
    """Sends snapshots to peers. *report* queues the result of each transfer for the core.

    *advanced* is called with a peer whenever that peer has taken more data.
    """

    def __init__(
        self,
        context: Context,
        copies: Copies,
        report: Callable[[SnapshotSent], None],
        advanced: Callable[[NodeId], None],
    ) -> None:
        self._context = context
        self._settings = settings = context.settings
        self._copies = copies
        # How long to wait for the peer's response before repeating a message.
        self._pause = min(settings.election_max, settings.link_dead / 4)
        self._report, self._advanced = report, advanced
        # The peers that took data and then discarded it. Sending it again may be no progress.
        self._discarding: set[NodeId] = set()
        self._last_number = context.server.boot << _BOOT_BITS
        self._streams: dict[NodeId, OutgoingSnapshot] = {}
        self.obstacles = Obstacles(context)
        self._tasks: TaskGroup | None = None
        self.failure: HuffleraftError | None = None
        """The storage error that forces the node to halt, or None."""

    def start(self, tasks: TaskGroup) -> None:
        """Set the task group in which the snapshot streams will run."""
        self._tasks = tasks

    # Methods that the main loop calls.

    def send(self, order: SendSnapshot) -> None:
        """Start sending the snapshot that *order* requests.

        Any transfer to the same peer that is still in progress is cancelled.
        """
        self._open(order, new_orders=1)

    def _open(self, order: SendSnapshot, *, new_orders: int) -> OutgoingSnapshot:
        assert self._tasks is not None, "the core sends no snapshot before the node runs"
        previous = self._streams.pop(order.to, None)
        if previous is not None:
            previous.scope.cancel()
        orders = new_orders + (previous.orders if previous else 0)
        stream = OutgoingSnapshot(self._next_number(), order, orders)
        self._streams[order.to] = stream
        self._tasks.start_soon(self._run, stream, name=f"snapshot to {order.to}")
        return stream

    def _next_number(self) -> int:
        self._last_number += 1
        return self._last_number

    def wanted(self, source: NodeId, answer: SnapshotWanted) -> None:
        """Pass the peer's *answer* to its stream, or ignore it if that stream has ended."""
        stream = self._streams.get(source)
        if stream is not None and stream.number == answer.number:
            stream.put(answer)

    def link_lost(self, peer: NodeId) -> None:
        """Continue the transfer to *peer* in a new stream if it was advancing, or else fail it.

        After a failure, a leader that needs the peer may give way to one that has to start over.
        """
        if (stream := self._streams.get(peer)) is None:
            return
        advanced_at, now = stream.advanced_at, self._context.clock.now()
        if advanced_at is not None and now - advanced_at < self._settings.link_dead:
            stream.scope.cancel()  # `_run` opens the next, since our caller may not be in a task
        else:
            self._end(stream, ok=False)

    def after_iteration(self) -> None:
        """Abort obsolete snapshot transfers, for example if this node is no longer the leader."""
        for stream in list(self._streams.values()):
            is_withheld = stream.included is not None and self._withholds_state()
            if is_withheld or not _should_continue(stream, self._context.server):
                self._end(stream, ok=False)
        self.obstacles.after_iteration()

    def _withholds_state(self) -> bool:
        return self._context.findings.suspects(self._context.server.id)

    def _end(self, stream: OutgoingSnapshot, *, ok: bool) -> None:
        """End *stream*, and report its result to the core. Do nothing if it has already ended.

        The core gets one report for each `SendSnapshot` effect that was waiting for this stream.
        """
        if self._streams.get(stream.peer) is not stream:
            return
        del self._streams[stream.peer]
        stream.scope.cancel()
        for _ in range(stream.orders):
            self._report(SnapshotSent(stream.peer, ok))

    # The background task that runs each stream.

    async def _run(self, stream: OutgoingSnapshot) -> None:
        ok = False
        with stream.scope:
            try:
                ok = await self._transfer(stream)
            except StorageFull as full:
                _log.error("cannot send a snapshot to %s yet: %s", stream.peer, full)
                await anyio.sleep(self._settings.election_max)  # an immediate retry would fail too
            except HuffleraftError as failure:
                self.failure = failure
            except Exception as failure:  # noqa: BLE001  # the disk can no longer be trusted
                self.failure = StorageFailed(f"sending: {type(failure).__name__}: {failure}")
                self.failure.__cause__ = failure
        if stream.scope.cancelled_caught and self._streams.get(stream.peer) is stream:
            successor = self._open(SendSnapshot(stream.peer, stream.request), new_orders=0)
            successor.advanced_at = stream.advanced_at
        else:
            self._end(stream, ok=ok)

    async def _transfer(self, stream: OutgoingSnapshot) -> bool:
        """Run the whole transfer, and return whether the peer now has the snapshot."""
        if stream.advanced_at is not None:
            with anyio.move_on_after(self._pause):
                while not self._context.network.reaches(stream.peer):  # noqa: ASYNC110  # no event
                    await anyio.sleep(self._settings.redial_min)
        if await self._request(stream, SnapshotAsk(stream.number)) is None:
            return False
        if self._withholds_state():
            self.obstacles.withheld(stream.peer)
            await anyio.sleep(self._settings.election_max)
            return False
        async with self._copies.borrowed(stream.peer) as kept:
            standing = await self._offer(stream, kept) if kept is not None else Standing.MORE
            if kept is not None:
                self.obstacles.transfer_ended(stream.peer, standing)
                if standing is Standing.DAMAGED:
                    self._copies.discard(kept)
        if standing is Standing.MORE:
            self.obstacles.has_no_copy(
                stream.peer, self._copies.lack, must_wait=self._copies.must_wait(stream.peer)
            )
        if standing in (Standing.MORE, Standing.NO_ROOM, Standing.DAMAGED):
            if stream.advanced_at is not None:
                self._discarding.add(stream.peer)
            await anyio.sleep(self._settings.election_max)  # an immediate retry would fail too
        elif standing is Standing.DONE:
            self._discarding.discard(stream.peer)
        return standing is Standing.DONE

    async def _offer(self, stream: OutgoingSnapshot, kept: KeptCopy) -> Standing | None:
        """Offer the snapshot *kept* to the peer, and send the part that the peer needs.

        Return the result of the transfer, None on timeout, or MORE if the copy has failed.
        """
        if (copy := kept.copying.latest) is None:
            return Standing.MORE
        stream.included = copy.index
        self.obstacles.transfer_began(stream.peer, stream.included)
        answer = await self._request(stream, _offer_of(stream, kept, copy))
        if answer is None:
            return None
        if answer.standing is not Standing.MORE:
            return answer.standing
        begun = self._context.clock.now()
        # A failure that was logged as a warning will probably recur, so keep the retries quiet.
        level = logging.DEBUG if stream.peer in self.obstacles.current() else logging.INFO
        size = "still being written" if copy.is_draft else f"{copy.size} bytes"
        _log.log(
            level,
            "sending %s the snapshot up to index %d: %s, starting at offset %d",
            *(stream.peer, copy.index, size, answer.offset),
        )
        how = "was aborted"
        try:
            standing = await self._send_chunks(stream, kept, copy, answer, begun)
            if standing is Standing.MORE:
                standing = await self._send_rest(stream, kept, begun)
            how = _RESULTS[standing]
            if standing is Standing.DONE:
                level = logging.INFO
            return standing
        finally:
            seconds = self._context.clock.now() - begun
            _log.log(level, "the snapshot to %s %s after %.2f s", stream.peer, how, seconds)

    async def _send_rest(
        self, stream: OutgoingSnapshot, kept: KeptCopy, begun: float
    ) -> Standing | None:
        """Offer the complete copy in place of its draft, and send what the peer still needs."""
        if (copy := kept.copying.complete) is None:
            return Standing.MORE
        stream.renumber(self._next_number())
        answer = await self._request(stream, _offer_of(stream, kept, copy))
        if answer is None:
            return None
        return await self._send_chunks(stream, kept, copy, answer, begun)

    async def _request(
        self, stream: OutgoingSnapshot, message: SnapshotAsk | SnapshotOffer
    ) -> SnapshotWanted | None:
        """Send *message* repeatedly until the peer responds. Return None if it never does."""
        until = self._context.clock.now() + self._settings.link_dead
        while self._context.clock.now() < until:
            if not self._context.network.send(stream.peer, message):
                return None
            answer = await stream.answer(self._pause)
            if answer is not None:
                return answer
        return None

    async def _send_chunks(
        self,
        stream: OutgoingSnapshot,
        kept: KeptCopy,
        copy: SnapshotCopy,
        answer: SnapshotWanted,
        begun: float,
    ) -> Standing | None:
        """Send chunks as the peer acknowledges them. Return the result, or None on timeout.

        The result is MORE if *copy* is a draft that has stopped growing.

        A chunk that is not acknowledged in time is sent again. On a slow link it was not lost, and
        the repetition only delays the next chunk. So the timeout doubles with each repetition, and
        afterwards follows the time that a chunk takes.
        """
        timeout, silence, is_repeating = self._pause, self._settings.link_dead, False
        offer, wanted, stream.in_flight = _offer_of(stream, kept, copy), answer.offset, 0
        heard = moved = self._context.clock.now()
        reader = ReadAhead(lambda: self._context.server, partial(self._copies.read, copy))
        while answer.standing is Standing.MORE:
            while (offset := wanted + stream.in_flight) < offer.size and (
                room := self._room(stream)
            ):
                if (piece := await reader.read(offset, room)) is None:
                    if copy.is_draft:
                        return Standing.MORE
                    if _should_continue(stream, self._context.server):
                        return Standing.DAMAGED  # the file is lost, so make another
                    break  # the main loop is about to end this stream
                if not self._send_data(stream, offset, piece[1]):
                    break
            response = await stream.answer(self._pause)
            now = self._context.clock.now()
            if response is not None:
                answer, heard = response, now
                if response.offset != wanted:
                    self._note_advance(stream, now)
                    stream.in_flight = max(0, wanted + stream.in_flight - response.offset)
                    took, wanted, moved = now - moved, response.offset, now
                    is_quick = took < self._pause / _CHUNKS_IN_WINDOW and not is_repeating
                    stream.window = (
                        min(2 * stream.window, WINDOW_BYTES) if is_quick else CHUNK_BYTES
                    )
                    if not is_repeating:
                        timeout = max(self._pause, 3 * took)
                    is_repeating = False
                elif wanted == offer.size and not _is_heard(self._context.server, stream.peer):
                    # The peer is alive, and its core cannot respond until the snapshot is stored.
                    stream.advanced_at, timeout = now, self._pause
                    self._advanced(stream.peer)
            if now - heard >= silence or self._has_stalled(stream, begun, offer.size - wanted):
                return None
            if now - moved >= min(timeout, silence / 2):
                self._context.network.send(stream.peer, offer)
                stream.in_flight, moved = 0, now
                timeout, is_repeating = 2 * timeout, True
        return answer.standing

    def _note_advance(self, stream: OutgoingSnapshot, now: float) -> None:
        stream.advanced_at = now
        if stream.peer not in self._discarding:
            self._advanced(stream.peer)

    def _has_stalled(self, stream: OutgoingSnapshot, begun: float, left: int) -> bool:
        """Return whether the peer has taken no data for long, although it may still respond.

        It verifies the snapshot before it acknowledges the last of the *left* bytes, and may take
        as long again for that as for the transfer.
        """
        settings, advanced_at = self._settings, max(stream.advanced_at or begun, begun)
        limit = max(STREAM_CHECKS * settings.election_max, settings.link_dead)
        if left <= CHUNK_BYTES:
            limit += advanced_at - begun
        return self._context.clock.now() - advanced_at >= limit

    def _room(self, stream: OutgoingSnapshot) -> int:
        """Return the size of the chunks that fit into the send window. An empty one has room."""
        share = min(stream.window, BUDGET_BYTES // max(1, len(self._streams)))
        return max((share - stream.in_flight) // CHUNK_BYTES, stream.in_flight == 0) * CHUNK_BYTES

    def _send_data(self, stream: OutgoingSnapshot, offset: int, data: bytes) -> bool:
        """Send *data* in chunks, and return whether the network took all of them."""
        for start in range(0, len(data), CHUNK_BYTES):
            chunk = snapshot_chunk(stream.number, offset + start, data[start : start + CHUNK_BYTES])
            if not self._context.network.send(stream.peer, chunk):
                return False
            stream.in_flight += len(chunk.data)
        return True


def _offer_of(stream: OutgoingSnapshot, kept: KeptCopy, copy: SnapshotCopy) -> SnapshotOffer:
    install = replace(stream.request, snapshot=kept.snapshot)
    draft = None if copy.is_draft else kept.copying.draft
    return SnapshotOffer(stream.number, install, copy.size, copy.digest, draft)


def _is_heard(server: Server, peer: NodeId) -> bool:
    table = server.role.progress if isinstance(server.role, Leader) else ()
    return any(node == peer and progress.is_heard for node, progress in table)


def _should_continue(stream: OutgoingSnapshot, server: Server) -> bool:
    """Return whether *stream* should continue.

    All of these must hold:

    - *server* is still the leader in the stream's term.
    - The peer is still a member.
    - The log still has the entries after the offered snapshot. Without them, the peer would
      immediately need another snapshot. The core keeps them, up to `Limits.retained_bytes`, however
      many snapshots are taken meanwhile.
    """
    return (
        isinstance(server.role, Leader)
        and server.current_term == stream.request.term
        and any(peer == stream.peer for peer, _ in server.role.progress)
        and (stream.included is None or stream.included >= server.log.base.index)
    )
