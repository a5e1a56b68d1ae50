"""The moves (state transitions) that one node, or several together, can make.

Each function depends only on the states of the nodes, so `world` can cache its results.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from huffleraft.core import (
    Candidate,
    ClientRequested,
    ConfigurationRequested,
    Event,
    Follower,
    Leader,
    Message,
    ReadRequested,
    Received,
    Ref,
    RequestVoteRequest,
    SnapshotSent,
    Timer,
    TimerExpired,
    TransferRequested,
)
from huffleraft.scripts.cluster import addressed
from tests.verification.state_explorer.bounds import Bounds
from tests.verification.state_explorer.decisions import Choice
from tests.verification.state_explorer.node import After, Envelope, Node, Physics

COMMAND = b"x"
"""The payload of every command. Entries are distinguished by their ids alone."""

_FIRST_READ = 1000


class Move(NamedTuple):
    """A state transition. *word* is its kind, and *node* is the position of the node that acts.

    *what* is an argument, such as a message id. *choices* are the decisions made during the move.
    """

    word: str
    node: int
    what: int = 0
    choices: tuple[Choice, ...] = ()


class Happens(NamedTuple):
    """A possible transition, with the function that performs it.

    *cost* names the limited kind of event that it counts as, if any.
    """

    move: Move
    make: Callable[[], After]
    cost: str = ""


def alone(place: int, node: Node, bounds: Bounds, physics: Physics) -> Iterator[Happens]:
    """Yield the transitions that *node* can make without receiving a message."""
    server, has = node.server, bounds.allowance
    leads = isinstance(server.role, Leader)
    if not bounds.at_once and not leads and may_campaign(node, bounds):
        event = TimerExpired(Timer.ELECTION)
        yield Happens(Move("expire", place), partial(physics.happen, node, event))
    for count in range(1, len(node.writes) + 1):
        yield Happens(Move("flush", place, count), partial(physics.flush, node, count))
    if has.crashes:
        for count in range(len(node.writes) + 1):
            move = Move("crash", place, count)
            yield Happens(move, partial(physics.crash, node, count), "crashes")
    if has.snapshots and server.last_applied > server.log.base.index:
        yield Happens(Move("snapshot", place), partial(physics.take_snapshot, node), "snapshots")
    if has.reads and (leads or _may_ask(node, bounds)):
        read = ReadRequested((next_read(node),))
        yield Happens(Move("read", place), partial(physics.happen, node, read), "reads")
    if leads:
        for move, said, cost in _leading(place, node, bounds):
            yield Happens(move, partial(physics.happen, node, said), cost)


def _leading(place: int, node: Node, bounds: Bounds) -> Iterator[tuple[Move, Event, str]]:
    has, ref = bounds.allowance, node.server.log.last_index + 1
    if has.proposals:
        yield Move("propose", place), ClientRequested(((ref, COMMAND),)), "proposals"
    for number, voters in enumerate(bounds.wanted if has.changes else ()):
        wanted = ConfigurationRequested(ref, addressed(voters), force=True)
        yield Move("configure", place, number), wanted, "changes"
    if has.heartbeats:
        yield Move("heartbeat", place), TimerExpired(Timer.HEARTBEAT), "heartbeats"
    if has.quorum_checks:
        yield Move("check-quorum", place), TimerExpired(Timer.CHECK_QUORUM), "quorum_checks"
    role = node.server.role
    assert isinstance(role, Leader)
    if role.transfer:
        yield Move("transfer", place), TimerExpired(Timer.TRANSFER), ""
    elif has.transfers:
        for voter in bounds.candidates or node.server.peers:
            yield Move("hand-over", place, int(voter[1:])), TransferRequested(0, voter), "transfers"
    if role.lease:
        yield Move("lease", place), TimerExpired(Timer.LEASE), ""


def may_campaign(node: Node, bounds: Bounds) -> bool:
    """Whether *bounds* let *node* campaign, and its election timer can expire."""
    named = not bounds.candidates or node.server.id in bounds.candidates
    return named and node.server.current_term < bounds.terms and Timer.ELECTION not in node.waits


def _may_ask(node: Node, bounds: Bounds) -> bool:
    """Whether *node* is a follower with a known leader, and *bounds* allow reads on it."""
    role = node.server.role
    return node.server.id in bounds.readers and isinstance(role, Follower) and bool(role.leader)


def next_read(node: Node) -> Ref:
    """Return a request id that no pending read of *node* uses (rule O6)."""
    role = node.server.role
    waiting = role.reads.refs() if isinstance(role, Leader | Follower) else ()
    return next(
        ref for ref in range(_FIRST_READ, _FIRST_READ + len(waiting) + 1) if ref not in waiting
    )


def campaign(
    nodes: Sequence[Node],
    at_once: tuple[type[Message], ...],
    happen: Callable[[Node, Event], After],
) -> tuple[list[Node], list[Envelope]] | None:
    """Run an election among *nodes*, with the first node as the candidate.

    Messages whose type is in *at_once* are delivered immediately if the receiver is in *nodes*, and
    are dropped otherwise. Return the nodes' new states and the other messages, which stay in
    flight. Return None if nobody wins: neither the candidate, nor a learner that it has asked.
    """
    now = {node.server.id: node for node in nodes}
    candidate = nodes[0].server.id
    begun = happen(nodes[0], TimerExpired(Timer.ELECTION))
    now[candidate], under_way, left = begun.node, deque(begun.letters), list[Envelope]()
    while under_way:
        letter = under_way.popleft()
        if not isinstance(letter.message, at_once):
            left.append(letter)
        elif letter.to in now:
            after = happen(now[letter.to], Received(letter.message))
            now[letter.to] = after.node
            under_way.extend(after.letters)
    hoped_for = Leader if RequestVoteRequest in at_once else (Candidate, Leader)
    if not any(
        isinstance(new.server.role, hoped_for) and new.server.vote != old.server.vote
        for old, new in zip(nodes, now.values(), strict=True)
    ):
        return None
    return list(now.values()), left


def stream(
    word: str, source: Node, number: int, receiver: Node, physics: Physics
) -> tuple[Node, Node, list[Envelope]]:
    """Deliver or lose a snapshot that is in flight from *source* to *receiver*.

    Return both nodes' new states, and the messages that they send. *word* says what happens. With
    ``arrive``, the snapshot arrives and the sender is notified. With ``repeat``, it arrives but
    also stays in flight. With ``cut``, it is lost and the sender is notified.
    """
    letter = source.streams[number]
    ended = replace(source, streams=source.streams[:number] + source.streams[number + 1 :])
    if word == "cut":
        lost = physics.happen(ended, SnapshotSent(letter.to, ok=False))
        return lost.node, receiver, [*lost.letters]
    there = physics.happen(receiver, Received(letter.message))
    if word == "repeat":
        return source, there.node, [*there.letters]
    done = physics.happen(ended, SnapshotSent(letter.to, ok=True))
    return done.node, there.node, [*there.letters, *done.letters]
