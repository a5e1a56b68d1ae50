"""Three in-memory servers, with n1 as leader, that record the CPU time of each kind of event."""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import median
from time import thread_time_ns

from huffleraft.core import (
    ORIGIN,
    AppendEntriesRequest,
    AppendEntriesResponse,
    ClientRequested,
    Committed,
    Configuration,
    Effect,
    Entry,
    Event,
    Limits,
    NodeId,
    Persist,
    Persisted,
    Received,
    Reply,
    RequestVoteRequest,
    Send,
    Server,
    Timer,
    TimerExpired,
    Vote,
    recover,
    step,
)
from huffleraft.core.invariants import check_step_fast

_NODES = ("n1", "n2", "n3")
_LEADER, _VOTER, _CANDIDATE = _NODES
_COMMAND = b"x" * 150
"""A command about as large as the encoding of a set with a 100-byte value."""

KINDS = ("propose", "append", "acknowledge", "persisted", "tick", "vote")


def build_log(length: int) -> tuple[Entry, ...]:
    """Return a log of *length* entries: the initial configuration, followed by commands."""
    members = Configuration.of({node: f"{node}:1" for node in _NODES})
    commands = (Entry(1, index, _COMMAND) for index in range(2, length + 1))
    return (Entry(1, 1, members), *commands)


@dataclass(slots=True)
class Trio:
    """Three servers, their queue of pending events, and the CPU time of their steps."""

    servers: dict[NodeId, Server] = field(default_factory=dict)
    waiting: deque[tuple[NodeId, Event]] = field(default_factory=deque)
    nanoseconds: Counter[str] = field(default_factory=Counter)
    events: Counter[str] = field(default_factory=Counter)
    asked: int = 0
    committed: int = 0

    @classmethod
    def with_log(cls, entries: tuple[Entry, ...]) -> Trio:
        """Create three servers that have applied *entries*, and elect n1."""
        trio = cls()
        for node in _NODES:
            trio.servers[node], _ = recover(
                node, 1, Limits(), Vote(1), None, ORIGIN, entries, len(entries)
            )
            trio.waiting.append((node, TimerExpired(Timer.STICKINESS)))
        trio.waiting.append((_LEADER, TimerExpired(Timer.ELECTION)))
        trio._settle()
        return trio

    def turn(self, batch: int) -> None:
        """Propose *batch* commands in one event, and process all the resulting events."""
        refs = range(self.asked, self.asked + batch)
        self.asked += batch
        self.waiting.append((_LEADER, ClientRequested(tuple((ref, _COMMAND) for ref in refs))))
        self._settle()

    def tick_and_vote(self) -> None:
        """Time a heartbeat and a vote request, and discard the results of both steps."""
        self._timed("tick", self.servers[_LEADER], TimerExpired(Timer.HEARTBEAT))
        voter, _ = step(self.servers[_VOTER], TimerExpired(Timer.STICKINESS))
        request = RequestVoteRequest(_CANDIDATE, voter.current_term + 1, voter.log.last_id)
        self._timed("vote", voter, Received(request))

    def spent(self, kind: str) -> float:
        """Return the total nanoseconds of all events of *kind*, minus the clock's own overhead."""
        return self.nanoseconds[kind] - self.events[kind] * _CLOCK

    def forget_costs(self) -> None:
        """Reset the timings and counters."""
        self.nanoseconds.clear()
        self.events.clear()
        self.committed = 0

    def _settle(self) -> None:
        """Process events until the queue is empty.

        The queue is first in, first out, so a write becomes durable before any message that depends
        on it is delivered.
        """
        while self.waiting:
            node, event = self.waiting.popleft()
            kind = _kind_of(event)
            self.servers[node], effects = self._timed(kind, self.servers[node], event)
            for effect in effects:
                match effect:
                    case Persist(write=write):
                        self.waiting.append((node, Persisted(write)))
                    case Send(to, message):
                        self.waiting.append((to, Received(message)))
                    case Reply(outcome=Committed()):
                        self.committed += 1
                    case _:
                        pass

    def _timed(self, kind: str, old: Server, event: Event) -> tuple[Server, tuple[Effect, ...]]:
        begin = thread_time_ns()
        new, effects = step(old, event, protocol=2)
        check_step_fast(old, event, new, effects)
        self.nanoseconds[kind] += thread_time_ns() - begin
        self.events[kind] += 1
        return new, effects


def _kind_of(event: Event) -> str:
    match event:
        case ClientRequested():
            return "propose"
        case Received(AppendEntriesRequest()):
            return "append"
        case Received(AppendEntriesResponse()):
            return "acknowledge"
        case Persisted():
            return "persisted"
        case _:
            return "election"


_CLOCK = median(after - before for before, after in pairwise(thread_time_ns() for _ in range(999)))
"""The overhead of reading the clock, in nanoseconds. It is subtracted from each timed step."""
