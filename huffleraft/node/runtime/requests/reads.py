"""Serves reads from the local state machine, and tracks how stale that state may be."""

from __future__ import annotations

import math
from collections.abc import Callable

import anyio
from anyio.abc import TaskGroup
from msgspec.structs import replace

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotResponse,
    Leader,
    LogIndex,
    Message,
    NodeId,
    Server,
)
from huffleraft.errors import HuffleraftError, ReadTimedOut, TooStale
from huffleraft.node.consistency import CONSISTENCIES, Consistency, Staleness
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.forwarding import ForwardedRequest
from huffleraft.node.runtime.requests.pending import Answer


class Reads:
    """Runs queries on one node's state machine, for linearizable, lease and stale reads."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._machine = context.machine
        self.contact = Contact()
        self._freshness = Freshness(context.clock.now(), context.settings.stickiness)
        self._in_doubt: set[NodeId] = set()
        self.served = dict.fromkeys(CONSISTENCIES, 0)
        """The number of reads that this node has served, by requested consistency level."""
        self._tasks: TaskGroup | None = None

    def start(self, tasks: TaskGroup) -> None:
        """Set the task group in which reads forwarded by other nodes will run."""
        self._tasks = tasks

    def heard(self, message: Message, now: float) -> None:
        """Update the staleness estimates for a peer's *message*, handled at time *now*."""
        server = self._context.server
        self.contact.heard(message, server, now)
        if isinstance(message, AppendEntriesRequest):
            if message.source in self._in_doubt:
                self._in_doubt.remove(message.source)
            else:
                self._freshness.heard(message, server, self._machine.last_applied, now)

    def doubt(self, leader: NodeId) -> None:
        """Do not date the state by the next request of *leader*, which may have been replaced."""
        self._in_doubt.add(leader)

    def recall(self, query: bytes, consistency: Consistency) -> Answer | None:
        """Answer *query* from memory, or return None if the state machine must read the disk."""
        payload = self._machine.recall(query)
        return None if payload is None else self._served(payload, consistency)

    async def query(self, query: bytes, deadline: float, consistency: Consistency) -> Answer:
        """Run *query* on the state machine. Raise ReadTimedOut if it is not done by *deadline*."""
        if (known := self.recall(query, consistency)) is not None:
            return known
        with anyio.move_on_after(deadline - self._context.clock.now()):
            return self._served(await self._machine.query(query), consistency)
        raise ReadTimedOut

    def _served(self, payload: bytes, consistency: Consistency) -> Answer:
        self.served[consistency] += 1
        return Answer(payload, self._machine.last_applied, self._context.server.vote.current_term)

    async def stale(
        self, query: bytes, deadline: float, max_staleness: float | None = None
    ) -> Answer:
        """Run *query* without contacting the leader, and report how stale the result may be.

        Raises TooStale if the state could be more than *max_staleness* seconds old.
        """
        moment = None if max_staleness is None else self.fresh_as_of()
        answer = await self.query(query, deadline, "stale")
        if max_staleness is not None:
            age = None if moment is None else self._context.clock.now() - moment
            if age is None or age > max_staleness:
                raise TooStale(max_staleness, age)
        server = self._context.server
        last_contact = self.contact.last(server, self._context.clock.now())
        lag = max(0, server.commit_index - answer.index)
        return replace(answer, staleness=Staleness(last_contact, lag))

    def fresh_as_of(self) -> float | None:
        """Return the latest time at which the local state is known to have been up to date.

        The state includes every write that was acknowledged before that time. Return None if no
        such time is known.

        On a leader, the result is the last time that a quorum responded. The node was still the
        leader at that moment, and a leader applies each write before acknowledging it.
        """
        server, applied = self._context.server, self._machine.last_applied
        if isinstance(server.role, Leader) and applied >= server.role.term_start:
            return self.contact.quorum_heard(server, self._context.clock.now())
        return self._freshness.moment(applied)

    def serve(self, request: ForwardedRequest) -> None:
        """Serve a read that another node has forwarded, in a new task."""
        if self._tasks is not None:
            self._tasks.start_soon(self._answer, request, name="forwarded read")

    async def _answer(self, request: ForwardedRequest) -> None:
        query, request.payload = request.payload, b""  # `Deadlines` keeps the request for longer
        try:
            request.conclude(await self.query(query, request.deadline, "lease"))
        except HuffleraftError as error:
            request.conclude(error)


class Contact:
    """Records when this node was last in contact with the cluster, by the node's own clock.

    For a follower, contact means a message from its leader. For a leader, it means responses from a
    quorum. A leader records response times only for members, so that unknown senders cannot make it
    use unbounded memory. That includes learners, because the quorum may need one from the moment
    that it is promoted.
    """

    __slots__ = ("_answered", "_led", "_lost")

    def __init__(self) -> None:
        self._led: float | None = None
        self._answered: dict[NodeId, float] = {}
        self._lost: set[NodeId] = set()

    def heard(self, message: Message, server: Server, now: float) -> None:
        """Record a peer's *message*, which *server* handled at time *now*."""
        if message.term != server.current_term:
            return
        if message.source == server.leader:
            self._led = now
        elif isinstance(message, AppendEntriesResponse | InstallSnapshotResponse) and (
            isinstance(server.role, Leader) and _is_member(server, message.source)
        ):
            self._answered[message.source] = now
            self._lost.discard(message.source)

    def link_lost(self, peer: NodeId) -> None:
        """Record that a connection to or from *peer* has closed."""
        if peer in self._answered:
            self._lost.add(peer)

    def is_lost(self, peer: NodeId) -> bool:
        """Return whether a connection of the member *peer* has closed since it last responded."""
        return peer in self._lost

    def responded(self, peer: NodeId) -> float:
        """Return when the member *peer* last responded to this node as its leader."""
        return self._answered.get(peer, -math.inf)

    def last(self, server: Server, now: float) -> float | None:
        """Return the seconds since the last contact with the cluster, or None if there was none."""
        moments = [self.quorum_heard(server, now), self._led]
        known = [moment for moment in moments if moment is not None]
        return now - max(known) if known else None

    def quorum_heard(
        self, server: Server, now: float, counts: Callable[[NodeId], bool] = lambda _: True
    ) -> float | None:
        """Return the last time that *server* was in contact with a quorum, or None if never.

        Every member of that quorum has responded at or after the returned time. Only the peers that
        *counts* accepts can be in it.
        """
        configuration, heard = server.configuration, {server.id}
        if configuration.is_quorum(heard):
            return now
        for peer, moment in sorted(self._answered.items(), key=lambda item: -item[1]):
            if counts(peer):
                heard.add(peer)
            if configuration.is_quorum(heard):
                return moment
        return None


def _is_member(server: Server, peer: NodeId) -> bool:
    return server.configuration.has_vote(peer) or peer in server.configuration.learners


class Freshness:
    """Tracks when a follower was last known to have applied everything that the leader committed.

    A recent message from the leader does not prove that a follower is up to date, because the
    follower may still be catching up. The follower must also have applied all entries up to the
    commit index in that message. A new leader's commit index is ignored until the leader has
    committed an entry of its own term (§6.4).

    Network delay is unknown, so each message is normally dated by its arrival. The exception
    follows a gap of more than *silence* seconds between messages. The next messages may have been
    buffered for the whole gap, for example while this process was paused. So every message that
    arrives in the next *silence* seconds is dated to the start of the gap. The first gap begins at
    the time *started*.
    """

    __slots__ = ("_before", "_distrust_until", "_heard", "_moment", "_next", "_silence")

    def __init__(self, started: float, silence: float = math.inf) -> None:
        self._silence = silence
        self._heard = self._before = started
        self._distrust_until = -math.inf
        self._moment: float | None = None
        self._next: tuple[LogIndex, float] | None = None

    def heard(
        self, message: AppendEntriesRequest, server: Server, applied: LogIndex, now: float
    ) -> None:
        """Record the leader's commit index from *message*, which *server* handled at time *now*."""
        if now - self._heard > self._silence:
            if self._heard >= self._distrust_until:
                self._before = self._heard
            self._distrust_until = now + self._silence
        self._heard = now
        committed, term = message.leader_commit, server.current_term
        self.moment(applied)
        if self._next is None and message.term == term == server.log.term_at(committed):
            self._next = committed, self._before if now < self._distrust_until else now

    def moment(self, applied: LogIndex) -> float | None:
        """Return when this follower was last known to be up to date, or None if it never was.

        *applied* is the follower's last applied index.
        """
        if self._next is not None and applied >= self._next[0]:
            self._moment, self._next = self._next[1], None
        return self._moment
