"""One node as an immutable value: its Raft state, its disk and its pending writes.

A node is always up. Nothing happens to a node that is down, so a crash and the restart are one
move. The stickiness timer expires immediately. This loses no behaviour, because a sticky follower
only ignores a request, and that request could equally have been delayed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import NamedTuple

from huffleraft.core import (
    Committed,
    Effect,
    Event,
    Follower,
    Halt,
    InstallSnapshotRequest,
    LogIndex,
    Message,
    NodeId,
    Persist,
    Persisted,
    ReadReady,
    Ref,
    Rejected,
    Reply,
    Restore,
    Send,
    SendSnapshot,
    Server,
    SnapshotTaken,
    Timer,
    TimerExpired,
    WriteNumber,
    recover,
    step,
)
from huffleraft.core.invariants import (
    Cluster,
    Image,
    canonical,
    check_step,
    disk_will_agree,
    durable_writes,
    replay,
    require,
)
from huffleraft.core.invariants.elections import vote_truth
from huffleraft.scripts.observer import Observer


class Envelope(NamedTuple):
    """A message in flight to one node."""

    to: NodeId
    message: Message


class ClientReply(NamedTuple):
    """A reply to a client: the index *at* which a command was committed or a read was served.

    For a rejected read, *at* is None.
    """

    ref: Ref
    at: LogIndex | None
    read: bool


@dataclass(frozen=True, slots=True)
class Node:
    """A running node, whose writes are numbered from the first one that is not yet durable.

    ``rows`` is the last index in the durable state machine. ``streams`` holds the snapshots that
    the node is still sending.
    """

    server: Server
    disk: Image
    rows: LogIndex = 0
    writes: tuple[Persist, ...] = ()
    held: tuple[Send | SendSnapshot, ...] = ()
    streams: tuple[Envelope, ...] = ()

    def renumbered(self) -> Node:
        """Return this node with its first pending write renumbered to 1."""
        durable = durable_writes(self.server)
        if not durable:
            return self
        return replace(
            self,
            server=canonical(self.server),
            writes=tuple(replace(one, write=one.write - durable) for one in self.writes),
            held=tuple(replace(one, after=(one.after or 0) - durable) for one in self.held),
        )


class After(NamedTuple):
    """A node after a transition, with the messages that it sent and its replies to clients."""

    node: Node
    letters: tuple[Envelope, ...] = ()
    replies: tuple[ClientReply, ...] = ()


@dataclass(slots=True)
class Physics:
    """Computes a node's next state after an event. ``slow`` names the nodes whose disks are slow.

    ``check_steps`` enables the invariants of each step. ``count_boots`` increments the boot number
    at each restart, which only follower reads need. ``taken`` counts the steps of the core, and
    ``observer`` sees each one.
    """

    slow: frozenset[NodeId] = frozenset()
    check_steps: bool = True
    count_boots: bool = False
    taken: int = 0
    observer: Observer | None = None

    def happen(self, node: Node, event: Event) -> After:
        """Return *node* after *event*. If its disk is fast, its writes are also complete."""
        after = _expire_stickiness(self._step(node, event), self._step)
        while after.node.writes and node.server.id not in self.slow:
            after = _joined(after, self.flush(after.node, len(after.node.writes)))
        return after

    def flush(self, node: Node, count: int) -> After:
        """Return *node* after its oldest *count* writes are durable and have been reported."""
        number = node.writes[count - 1].write
        free, held = _parted(node.held, number)
        disk = _written(node, count, self.observer)
        durable = replace(node, disk=disk, writes=node.writes[count:], held=tuple(held))
        # The held messages are sent before the server learns that the writes are durable.
        released = _post(durable, free)
        after = _joined(released, self._step(released.node, Persisted(number)))
        return after._replace(node=after.node.renumbered())

    def crash(self, node: Node, survive: int) -> After:
        """Return *node* after a crash and restart, which its oldest *survive* writes survive."""
        disk = _written(node, survive, self.observer)
        entries = disk.log.between(disk.log.first_index, disk.log.last_index)
        server, effects = recover(
            node.server.id,
            node.server.boot + self.count_boots,
            node.server.limits,
            disk.vote,
            disk.snapshot,
            disk.log.base,
            entries,
            node.rows,
        )
        if self.observer is not None:
            self.observer.started(server, effects, disk, node.rows)
        after = _carried_out(Node(server, disk, node.rows), effects)
        # A snapshot in flight can still arrive, but its sender is no longer notified.
        after = after._replace(letters=node.streams)
        return _expire_stickiness(after, self._step)

    def take_snapshot(self, node: Node) -> After:
        """Return *node* after it has flushed its state machine and taken a snapshot."""
        durable = replace(node, rows=node.server.last_applied)
        return self.happen(durable, SnapshotTaken(durable.rows))

    def _step(self, node: Node, event: Event) -> After:
        self.taken += 1
        new, effects = step(node.server, event)
        if self.check_steps:
            check_step(node.server, event, new, effects)
        if self.observer is not None:
            self.observer.stepped(node.server, event, new, effects)
        return _carried_out(replace(node, server=new), effects)


def _expire_stickiness(after: After, take: Callable[[Node, Event], After]) -> After:
    role = after.node.server.role
    if not (isinstance(role, Follower) and role.sticky):
        return after
    return _joined(after, take(after.node, TimerExpired(Timer.STICKINESS)))


def _joined(first: After, second: After) -> After:
    return After(second.node, first.letters + second.letters, first.replies + second.replies)


def _parted(
    held: Iterable[Send | SendSnapshot], durable: WriteNumber
) -> tuple[list[Send | SendSnapshot], list[Send | SendSnapshot]]:
    """Split *held* into the messages that may be sent after write *durable*, and the rest."""
    waiting: list[Send | SendSnapshot] = []
    free: list[Send | SendSnapshot] = []
    for one in held:
        (free if (one.after or 0) <= durable else waiting).append(one)
    return free, waiting


def _written(node: Node, count: int, observer: Observer | None) -> Image:
    """Return the disk of *node* after its oldest *count* writes, and check each change of vote.

    The term never decreases, and a vote is final within its term. A vote for the node itself may be
    cleared, because it may have lost; the check for one leader per term covers the other case.
    """
    disk, itself = node.disk, node.server.id
    for persist in node.writes[:count]:
        before, disk = disk.vote, replay(persist, disk)
        require(
            disk.vote.current_term > before.current_term
            or (
                disk.vote.current_term == before.current_term
                and (
                    before.voted_for in (None, disk.vote.voted_for)
                    or (before.voted_for, disk.vote.voted_for) == (itself, None)
                )
            ),
            "VoteOnce",
            "the disk of {} had {}, and then {}",
            node.server.id,
            before,
            disk.vote,
        )
        if observer is not None:
            observer.written(itself, disk)
    return disk


def _post(node: Node, sends: Iterable[Send | SendSnapshot]) -> After:
    letters: list[Envelope] = []
    streams: list[Envelope] = []
    for send in sends:
        letter = Envelope(send.to, send.message)
        (streams if isinstance(send.message, InstallSnapshotRequest) else letters).append(letter)
    vote_truth(Cluster({}, {node.server.id: node.disk}, tuple(one.message for one in letters)))
    if streams:
        node = replace(node, streams=(*node.streams, *streams))
    return After(node, tuple(letters))


def _carried_out(node: Node, effects: Iterable[Effect]) -> After:
    durable = durable_writes(node.server)
    sends: list[Send | SendSnapshot] = []
    writes, replies, rows = list(node.writes), list[ClientReply](), node.rows
    for effect in effects:
        match effect:
            case Persist():
                writes.append(effect)
            case Send() | SendSnapshot():
                sends.append(effect)
            case Restore(snapshot):
                rows = snapshot.last_included_index
            case Reply(ref, Committed(index)):
                replies.append(ClientReply(ref, index, read=False))
            case Reply(ref, Rejected()):
                replies.append(ClientReply(ref, None, read=True))
            case ReadReady(ref):
                replies.append(ClientReply(ref, node.server.last_applied, read=True))
            case Halt(reason):
                require(False, "NobodyHalts", "{} halts: {}", node.server.id, reason)
            case _:
                pass
    disk_will_agree(node.server, node.disk, writes)
    free, held = _parted(sends, durable)
    node = replace(node, writes=tuple(writes), rows=rows, held=(*node.held, *held))
    return _post(node, free)._replace(replies=tuple(replies))
