"""The protocol that transfers snapshots between nodes, over the ordinary peer connections.

A "copy" is the snapshot's data (see `copies`), and a "stream" is one attempt to send it to a peer.

Guarantees:

- The sender's core gets exactly one `SnapshotSent` for each `SendSnapshot`, unless the node stops.
  `ok` means that the snapshot is complete and durable on the peer, or that the peer does not need
  it.
- The receiver's core gets an `InstallSnapshotRequest` only after the copy is complete, verified and
  durable (W11).
- A node's disk holds at most two copies: one that it is receiving, and one that it is sending. All
  streams from the node send the same copy.
- At most `WINDOW_BYTES` of a copy are in flight to a peer. With `read_ahead`, this bounds the
  memory used at both ends. On a slow link only one chunk is in flight, because heartbeats wait
  behind the chunks. All streams together share `BUDGET_BYTES`, so log replication continues even if
  many peers are catching up.
- A node whose state is known to have diverged sends no copy, and its peers accept none from it.

Messages, in order:

1. ``Ask``: the sender checks that the peer responds, before it spends time on making a copy.
2. ``Offer``: the sender offers a copy, together with its core's InstallSnapshot request. An
   existing copy is reused if the log still has the entries after it. The copy's index has already
   been reported to the core with `SnapshotTaken`. The sender must still be the leader in the
   request's term.
3. ``Wanted``: the receiver responds with the offset that it needs next. The offset is 0, unless an
   earlier stream delivered part of a copy with the same digest. Such a partial copy survives a
   restart.
4. ``Chunk``: the receiver stores the chunks that have arrived, and acknowledges them with
   ``Wanted`` and the next offset, which advances the sender's window. It ignores a chunk that is
   damaged or has the wrong offset.
5. The last ``Wanted`` carries the result: done, damaged, no disk space, or refused.

From cluster version 9 on, the sender does not wait until a new copy is complete. It offers a
*draft*, which has a random name in place of a size and a digest, and sends the bytes as they are
written. The receiver can never finish a draft. Once the copy is complete, the stream takes a new
number and returns to step 2. Every offer of that copy names the draft, so the receiver keeps what
it has of it.

Timeouts and failures at the sender:

- If there is no progress for `min(election_max, link_dead / 4)` seconds, the sender repeats its
  ``Ask`` or ``Offer``. It then resumes from the offset in the response. The protocol therefore
  tolerates the loss of any frame. It waits longer for a chunk if the link has proved to be slow.
- The sender gives up (`ok` is false) after `link_dead` seconds without a response, or once the peer
  has responded but taken no data for `STREAM_CHECKS` election timeouts.
- A peer that is storing a complete copy still responds to the repeated ``Offer``. The sender
  reports that as a sign of life, and waits for as long as the core keeps the entries after it.
- If the connection is lost, a transfer that was advancing continues in a new stream, provided that
  the peer is soon reached again. Any other transfer fails.
- The sender gives up immediately if it is no longer the leader in the request's term, or if the
  peer is no longer a member.
- A newer snapshot does not end a stream, because the core keeps the entries after the copy. If they
  outgrow `Limits.retained_bytes` and are dropped, the sender gives up, because the peer would need
  another snapshot right after this one. `obstacles` reports that.
- If either disk is full or the copy arrives damaged, the sender waits for an election timeout and
  then gives up. The core retries at a later heartbeat. If the new stream sends the same copy, it
  resumes where the failed one stopped.
- A new `SendSnapshot` for the same peer replaces the stream in flight. The sender reports both
  requests as finished when the new stream ends. If it reported the old request sooner, the core
  would mistake that report for the result of the new request.
- The sender makes a new copy only after all streams of the old copy have ended. They end promptly,
  because a new copy is only needed when the old one has become useless. A copy that becomes
  useless while it is being written is cancelled.
- If a peer needs another copy before it has caught up, its streams fail for a while (see `rests`).

At the receiver:

- There are no timeouts. A stalled stream occupies only its disk space, until another stream
  replaces it or the log overtakes it.
- A stream is identified by its sender and its number. An offer from a different sender replaces the
  current stream, unless the offer has a lower term. An offer from the same sender replaces it if
  the offer has a higher number. Other offers are refused.
- A single task writes the current stream's chunks to disk, one at a time. After acknowledging them,
  it lets the store prepare their installation.
- An unfinished copy is discarded once the receiver has committed everything in it.
- If the receiver has already committed everything in the offered snapshot, no data is sent. Its
  core gets the request immediately and responds. Such an offer is ignored while an earlier
  installation is not yet durable.
- "Done" is sent once the installation is durable. It follows the core's own response on the same
  connection, so the sender's core learns of the installation before the stream ends.
- If the core rejects a complete copy because the request's term is out of date, the copy is
  discarded.
"""

from __future__ import annotations

from collections.abc import Callable

from anyio.abc import TaskGroup

from huffleraft.core.effects import SendSnapshot
from huffleraft.core.events import Event, Received, SnapshotSent, SnapshotTaken
from huffleraft.core.types import LogIndex, NodeId
from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.peer_messages import (
    SnapshotAsk,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotWanted,
    Standing,
    TransferMessage,
)
from huffleraft.node.ports import Snapshots
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.snapshots.copies import Copies
from huffleraft.node.runtime.snapshots.receiver import SnapshotReceiver
from huffleraft.node.runtime.snapshots.sender import SnapshotSender


class Transfers:
    """The main loop's interface to the node's outgoing and incoming snapshot transfers.

    *advanced* is `Driver.snapshot_advanced`.
    """

    def __init__(
        self, context: Context, snapshots: Snapshots, advanced: Callable[[NodeId], None]
    ) -> None:
        self._context = context
        self._events: list[SnapshotTaken | SnapshotSent] = []
        self._copies = Copies(context, snapshots, self._report)
        self._sender = SnapshotSender(context, self._copies, self._report, advanced)
        self._receiver = SnapshotReceiver(context, snapshots)

    @property
    def obstacles(self) -> dict[NodeId, str]:
        """For each follower that cannot catch up, a sentence with the reason and the remedy."""
        return self._sender.obstacles.current()

    @property
    def failure(self) -> HuffleraftError | None:
        """The storage error that forces the node to halt, or None."""
        return self._copies.failure or self._sender.failure or self._receiver.failure

    async def take_snapshot(self) -> LogIndex:
        """Take a snapshot now, and return its last included index once it is durable."""
        return await self._copies.take_snapshot()

    def release_copy(self) -> bool:
        """See `Copies.release`."""
        return self._copies.release()

    def start(self, tasks: TaskGroup) -> None:
        """Start the snapshot sender and receiver in the task group *tasks*."""
        self._copies.start(tasks)
        self._sender.start(tasks)
        tasks.start_soon(self._receiver.run, name="snapshot receiver")

    def send(self, order: SendSnapshot) -> None:
        """Start sending a snapshot to a peer, as the core's `SendSnapshot` effect requests."""
        self._sender.send(order)

    def receive(self, source: NodeId, message: TransferMessage) -> None:
        """Handle a message of the snapshot transfer protocol from the peer *source*."""
        match message:
            case SnapshotAsk(number):
                self._context.network.send(source, SnapshotWanted(number, 0, Standing.MORE))
            case SnapshotOffer():
                self._receiver.offered(source, message)
            case SnapshotChunk():
                self._receiver.take(source, message)
            case SnapshotWanted():
                self._sender.wanted(source, message)

    def link_lost(self, peer: NodeId) -> None:
        """End any snapshot stream to *peer*, because a connection to or from it was lost."""
        self._sender.link_lost(peer)

    def deliver_events(self, handle: Callable[[Event], object]) -> None:
        """Pass the pending snapshot events to *handle*, and then abort any obsolete transfers."""
        events, self._events = self._events, []
        for event in events:
            handle(event)
        while (delivery := self._receiver.next_delivery()) is not None:
            before = self._context.server.snapshot
            handle(Received(delivery.install))
            taken = self._context.server.snapshot is not before
            self._receiver.delivered(delivery, taken=taken)
        self._receiver.after_iteration()
        self._sender.after_iteration()
        self._copies.after_iteration()

    def _report(self, event: SnapshotTaken | SnapshotSent) -> None:
        self._events.append(event)
        self._context.wakeup.set()
