"""Reads answered from the state machine: what the core has let through, and what may be stale."""

from __future__ import annotations

import math

import anyio
from anyio.abc import TaskGroup
from msgspec.structs import replace

from huffleraft.consistency import CONSISTENCIES, Consistency, Staleness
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
from huffleraft.runtime.context import Context
from huffleraft.runtime.requests.forwarding import ForwardedRequest
from huffleraft.runtime.requests.pending import Answer


class Reads:
    """Asks one node's state machine."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._machine = context.machine
        self.contact = Contact()
        self._freshness = Freshness(context.settings.stickiness)
        self.served = dict.fromkeys(CONSISTENCIES, 0)
        """How many reads were answered here, by the consistency asked for."""
        self._tasks: TaskGroup | None = None

    def start(self, tasks: TaskGroup) -> None:
        """Answer other nodes' reads in *tasks* from now on."""
        self._tasks = tasks

    def heard(self, message: Message, now: float) -> None:
        """Take note of *message*, which the server has dealt with at *now*."""
        server = self._context.server
        self.contact.heard(message, server, now)
        if isinstance(message, AppendEntriesRequest):
            self._freshness.heard(message, server, self._machine.last_applied, now)

    def recall(self, query: bytes, consistency: Consistency) -> Answer | None:
        """What the state machine answers from memory; None if it has to ask the disk."""
        payload = self._machine.recall(query)
        return None if payload is None else self._served(payload, consistency)

    async def query(self, query: bytes, deadline: float, consistency: Consistency) -> Answer:
        """Ask the state machine; raises ReadTimedOut if the disk is not done by *deadline*."""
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
        """As `query`, and how old the state may be that was asked.

        Raises TooStale if that could be more than *max_staleness* seconds.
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
        """A moment whose acknowledged writes the state shows, all of them; None if none is known.

        A leader has applied what it acknowledges, and led when a quorum answered it last.
        """
        server, applied = self._context.server, self._machine.last_applied
        if isinstance(server.role, Leader) and applied >= server.role.term_start:
            return self.contact.quorum_heard(server, self._context.clock.now())
        return self._freshness.moment(applied)

    def serve(self, request: ForwardedRequest) -> None:
        """Answer another node's read, in a task of its own."""
        if self._tasks is not None:
            self._tasks.start_soon(self._answer, request, name="forwarded read")

    async def _answer(self, request: ForwardedRequest) -> None:
        try:
            request.conclude(await self.query(request.payload, request.deadline, "lease"))
        except HuffleraftError as error:
            request.conclude(error)


class Contact:
    """Remembers whom this node heard when, on the node's own clock.

    What a node knew of the cluster is as old as the last word of its leader; what a leader knew,
    as old as the last answers that made a quorum: only voters' are kept, so that strangers cannot
    make it remember them all.
    """

    __slots__ = ("_answered", "_led")

    def __init__(self) -> None:
        self._led: float | None = None
        self._answered: dict[NodeId, float] = {}

    def heard(self, message: Message, server: Server, now: float) -> None:
        """Take note of *message*, which *server* has dealt with at *now*."""
        if message.term != server.current_term:
            return
        if message.source == server.leader:
            self._led = now
        elif isinstance(message, AppendEntriesResponse | InstallSnapshotResponse) and (
            isinstance(server.role, Leader) and server.configuration.has_vote(message.source)
        ):
            self._answered[message.source] = now

    def last(self, server: Server, now: float) -> float | None:
        """Seconds since the last contact of *server*; None if it has had none since its start."""
        moments = [self.quorum_heard(server, now), self._led]
        known = [moment for moment in moments if moment is not None]
        return now - max(known) if known else None

    def quorum_heard(self, server: Server, now: float) -> float | None:
        """The last moment since which a quorum has answered *server* as its leader."""
        configuration, heard = server.configuration, {server.id}
        if configuration.is_quorum(heard):
            return now
        for peer, moment in sorted(self._answered.items(), key=lambda told: -told[1]):
            heard.add(peer)
            if configuration.is_quorum(heard):
                return moment
        return None


class Freshness:
    """Remembers the last moment whose committed entries a follower has applied, all of them.

    That its leader spoke a moment ago says little of a node that is catching up: what counts is how
    much was committed when it spoke.  A new leader knows that only from the first entry of its own
    term on (§6.4).  The time that a message was on its way is not known, and does not count; but
    what is heard first after more than *silence* seconds may have waited all that time, as while
    this process was stopped.  So for as long again messages say only how it was before the silence.
    """

    __slots__ = ("_before", "_doubted_until", "_heard", "_moment", "_next", "_silence")

    def __init__(self, silence: float = math.inf) -> None:
        self._silence = silence
        self._heard = self._before = math.inf
        self._doubted_until = -math.inf
        self._moment: float | None = None
        self._next: tuple[LogIndex, float] | None = None

    def heard(
        self, message: AppendEntriesRequest, server: Server, applied: LogIndex, now: float
    ) -> None:
        """Take note of *message*, which *server* has dealt with at *now*."""
        if now - self._heard > self._silence:
            if self._heard >= self._doubted_until:
                self._before = self._heard
            self._doubted_until = now + self._silence
        self._heard = now
        committed, term = message.leader_commit, server.current_term
        self.moment(applied)
        if self._next is None and message.term == term == server.log.term_at(committed):
            self._next = committed, self._before if now < self._doubted_until else now

    def moment(self, applied: LogIndex) -> float | None:
        """That moment, where the state stands at *applied*."""
        if self._next is not None and applied >= self._next[0]:
            self._moment, self._next = self._next[1], None
        return self._moment
