"""Linearizable reads on a follower, using a read index from the leader. §6.4, W15

The follower sends a ReadIndex request. The leader confirms its leadership with a round of
heartbeats, just as for its own reads, and then responds with the read index. The follower serves
the reads once it has applied up to that index.

Each request has a unique id, so a late response cannot be mistaken for the response to another
request. A request may be lost, so the follower resends it with the same id as further appends
arrive, and the leader does not start a second round for it.

A follower has at most one request outstanding. If no response comes, the follower eventually
rejects the reads. Without this limit, clients would wait forever on a follower that can hear the
leader but cannot reach it.
"""

from __future__ import annotations

from collections.abc import Iterable

from huffleraft.core.effects import Effect, Reason, Rejected, Reply, Send
from huffleraft.core.events import Event, Received
from huffleraft.core.messages import AppendEntriesRequest, ReadIndexRequest, ReadIndexResponse
from huffleraft.core.queue import EMPTY
from huffleraft.core.state import (
    AskedReads,
    Follower,
    Leader,
    ReadAsk,
    ReadRound,
    Server,
    Transition,
)
from huffleraft.core.types import NodeId, Ref, replace

# On the follower.


def queue_forwarded_reads(server: Server, role: Follower, refs: tuple[Ref, ...]) -> Server:
    """Queue the reads *refs* for the follower's next ReadIndex request."""
    reads = replace(role.reads, waiting=role.reads.waiting + refs)
    return replace(server, role=replace(role, reads=reads))


REPEATS = 20
"""How many times a ReadIndex request is resent before its reads are rejected.

The request is resent once per heartbeat, so the retries usually last three election timeouts. That
is long enough for a leader without a quorum to step down. If the leader is still sending heartbeats
but has not responded by then, it must not be receiving our messages.
"""

BUSY_APPENDS = 4
"""A ReadIndex request is also resent after this many appends that are not idle heartbeats.

Under load there may be no idle heartbeat for a long time. These resends are not among the
`REPEATS`, because any number of appends can arrive within one round trip.
"""


def request_read_index(old: Server, server: Server, event: Event) -> Transition:
    """Send a ReadIndex request for the waiting reads, or resend the outstanding request.

    A new request is sent only if none is outstanding. The outstanding request is resent whenever a
    heartbeat (an append that adds no entries) arrives. Two kinds do not cause a resend:

    - A heartbeat that starts a read round. The leader may have started that round for our request.
    - A heartbeat that advances the commit index. These arrive too often.

    Those heartbeats and the appends that add entries are counted, and every fourth causes a resend.
    """
    role = server.role
    if not isinstance(role, Follower) or role.leader is None:
        return server, ()
    append = event.message if isinstance(event, Received) else None
    if not isinstance(append, AppendEntriesRequest) or append.term < server.current_term:
        return _send_next_request(server, role, role.leader)
    if append.read_round > role.reads.round:
        reads = replace(role.reads, round=append.read_round)
        noted = replace(role, reads=reads)
        return _count_busy_append(replace(server, role=noted), noted, role.leader)
    if server.log != old.log or server.commit_index > old.commit_index:
        return _count_busy_append(server, role, role.leader)
    return _resend_request(server, role, role.leader)


def _send_next_request(server: Server, role: Follower, leader: NodeId) -> Transition:
    reads = role.reads
    if reads.number is not None or not reads.waiting:
        return server, ()
    number = server.reads_asked + 1
    reads = replace(reads, number=number, open=tuple(reads.waiting), waiting=EMPTY)
    server = replace(server, reads_asked=number, role=replace(role, reads=reads))
    return server, (_send_request(server, leader, number),)


def _count_busy_append(server: Server, role: Follower, leader: NodeId) -> Transition:
    reads = role.reads
    if reads.number is None:
        return server, ()
    appends = (reads.appends + 1) % BUSY_APPENDS
    server = replace(server, role=replace(role, reads=replace(reads, appends=appends)))
    return server, () if appends else (_send_request(server, leader, reads.number),)


def _resend_request(server: Server, role: Follower, leader: NodeId) -> Transition:
    reads = role.reads
    if reads.number is None:
        return server, ()
    if reads.repeats < REPEATS:
        role = replace(role, reads=replace(reads, repeats=reads.repeats + 1))
        return replace(server, role=role), (_send_request(server, leader, reads.number),)
    role = replace(role, reads=replace(_closed(reads), waiting=EMPTY))
    refusal = Rejected(Reason.NOT_LEADER, leader)
    refused = (Reply(ref, refusal) for ref in (*reads.open, *reads.waiting))
    return replace(server, role=role), tuple(refused)


def _send_request(server: Server, leader: NodeId, number: int) -> Send:
    return Send(leader, ReadIndexRequest(server.id, server.current_term, server.boot, number))


def _closed(reads: AskedReads) -> AskedReads:
    return replace(reads, number=None, open=(), repeats=0, appends=0)


def handle_read_index_response(server: Server, response: ReadIndexResponse) -> Transition:
    """Record the leader's read index. The reads are served once that index has been applied."""
    role = server.role
    if not isinstance(role, Follower) or role.leader != response.source:
        return server, ()
    reads = role.reads
    if (response.boot, response.number) != (server.boot, reads.number):
        return server, ()
    answered = ReadRound(response.number, response.read_index, reads.open)
    reads = replace(_closed(reads), confirmed=(*reads.confirmed, answered))
    return replace(server, role=replace(role, reads=reads)), ()


# On the leader.


def handle_read_index_request(server: Server, request: ReadIndexRequest) -> Transition:
    """Queue a follower's request until the next round of heartbeats starts (W15).

    A retry of a request that is already queued is ignored. A new request replaces an older one from
    the same follower, because the follower is no longer waiting for the older one. A server that is
    not the leader ignores the request, because the sender already follows another leader or soon
    will.
    """
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    reads, ask = role.reads, ReadAsk(request.source, request.boot, request.number)
    rounds = (*reads.confirmed, reads.open) if reads.open else reads.confirmed
    queued = (*(other for round_ in rounds for other in round_.asks), *reads.asks)
    if any(_is_same_or_newer(other, ask) for other in queued):
        return server, ()
    confirmed = (
        replace(round_, asks=_from_other_nodes(round_.asks, ask)) for round_ in reads.confirmed
    )
    reads = replace(
        reads,
        asks=(*_from_other_nodes(reads.asks, ask), ask),
        confirmed=tuple(round_ for round_ in confirmed if round_.refs or round_.asks),
    )
    return replace(server, role=replace(role, reads=reads)), ()


def _is_same_or_newer(queued: ReadAsk, ask: ReadAsk) -> bool:
    """Whether both requests come from the same node, and the *queued* one is at least as new."""
    return queued.node == ask.node and (queued.boot, queued.number) >= (ask.boot, ask.number)


def _from_other_nodes(asks: Iterable[ReadAsk], ask: ReadAsk) -> tuple[ReadAsk, ...]:
    return tuple(other for other in asks if other.node != ask.node)


def send_read_indexes(server: Server) -> Transition:
    """Answer each ReadIndex request whose round is confirmed and whose index is committed."""
    role = server.role
    if not isinstance(role, Leader) or not role.reads.confirmed:
        return server, ()
    answers, kept = list[Effect](), list[ReadRound]()
    for round_ in role.reads.confirmed:
        if round_.asks and round_.read_index <= server.commit_index:
            answers += (_send_response(server, ask, round_) for ask in round_.asks)
            round_ = replace(round_, asks=())  # noqa: PLW2901 - the same round, minus the answered asks
        if round_.refs or round_.asks:
            kept.append(round_)
    if not answers:
        return server, ()
    reads = replace(role.reads, confirmed=tuple(kept))
    return replace(server, role=replace(role, reads=reads)), tuple(answers)


def _send_response(server: Server, ask: ReadAsk, confirmed: ReadRound) -> Send:
    response = ReadIndexResponse(
        server.id, server.current_term, ask.boot, ask.number, confirmed.read_index
    )
    return Send(ask.node, response)
