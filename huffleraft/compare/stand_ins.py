"""Moves that inject what a correct peer might send, so that one server can run without the others.

Such a run spends no steps on the peers' routine, and the server is often caught halfway.
"""

from __future__ import annotations

from collections.abc import Iterator

from huffleraft.compare.chooser import LOG_MAX, Chooser
from huffleraft.core import (
    ORIGIN,
    AppendEntriesRequest,
    AppendEntriesResponse,
    Entry,
    EntryId,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Leader,
    LogIndex,
    Message,
    NodeId,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    Received,
    RequestVoteRequest,
    RequestVoteResponse,
    Server,
    Snapshot,
    SnapshotSent,
)
from huffleraft.scripts.injected import inject_command


def win_election(choose: Chooser) -> Iterator[str]:
    """Let a server campaign, and grant it votes until it leads."""
    server = choose.server()
    yield f"campaign {server.id}{' at once' * (len(choose.names) > 1)}"
    for peer in choose.rng.sample(server.peers, len(server.peers)):
        if not choose.leaders():
            yield _received(server, RequestVoteResponse(peer, server.current_term + 1, True))


def contest(choose: Chooser) -> Iterator[str]:
    """Let a server campaign while the requests of rivals, and late responses, arrive."""
    node = choose.server().id
    for number in range(choose.pick(4, 7, 10)):
        server, peer, is_granted = choose.cluster[node], choose.name(), choose.chance(0.8)
        term = server.current_term + (number == 0 or choose.chance(0.1))
        messages: tuple[Message, ...] = (
            PreVoteRequest(peer, term, server.log.last_id),
            RequestVoteRequest(peer, term, server.log.last_id),
            PreVoteResponse(peer, term, is_granted),
            RequestVoteResponse(peer, term, is_granted),
        )
        yield _received(server, choose.pick(*messages) if number else messages[-1])
        if number == 0 or choose.chance(0.15):
            yield f"campaign {node}"


def late_votes(choose: Chooser) -> Iterator[str]:
    """Let a server campaign anew, and give it votes and pre-votes of this term and the last."""
    server = choose.server()
    yield _received(server, RequestVoteResponse(choose.names[-1], server.current_term + 1, False))
    yield f"campaign {server.id}{choose.pick('', ' at once')}"
    for _ in range(choose.pick(2, 4, 6)):
        term = max(choose.cluster[server.id].current_term - choose.pick(0, 1), 1)
        kind = PreVoteResponse if choose.chance(0.5) else RequestVoteResponse
        yield _received(server, kind(choose.name(), term, choose.chance(0.8)))


def vote_while_writing(choose: Chooser) -> Iterator[str]:
    """Ask a server for its vote while the end of its log is not durable yet."""
    node = choose.server().id
    yield f"slow {node}"
    yield choose.proposal(node, 1, 2)
    server = choose.cluster[node]
    index = max(server.log.last_index - choose.pick(0, 1, 2), 0)
    last = EntryId(server.log.term_at(index) or 0, index)
    yield _received(server, RequestVoteRequest(choose.name(), server.current_term + 1, last, True))
    yield f"fast {node}"


def late_rounds(choose: Chooser) -> Iterator[str]:
    """Request a read, and let peers acknowledge this round and the last one in any order."""
    node = choose.leader().id
    yield f"read {node}"
    for _ in range(choose.pick(4, 8)):
        server = choose.cluster[node]
        if isinstance(server.role, Leader):
            peer, term = choose.pick(*server.peers), server.current_term
            match = server.log.last_index
            number = max(server.role.reads.begun - choose.pick(0, 1), 0)
            yield _received(
                server, AppendEntriesResponse(peer, term, ORIGIN, True, match, None, number)
            )


def overwrite(choose: Chooser) -> Iterator[str]:
    """Let a series of leaders replace a follower's uncommitted entries while it writes them."""
    node, last = choose.server().id, 0
    yield f"slow {node}"
    for number in range(choose.pick(4, 8, 12)):
        server = choose.cluster[node]
        log, is_new = server.log, number == 0 or choose.chance(0.4)
        term, leader = server.current_term + is_new, choose.names[-1]
        at = choose.rng.randint(0, log.last_index + 1) if is_new else last
        at = min(max(at, server.commit_index), log.last_index)
        prev = EntryId(log.term_at(at) or 0, at)
        last = min(at + choose.pick(0, 0, 1, 2, 3), LOG_MAX)
        entries = tuple(Entry(term, index, b"x") for index in range(at + 1, last + 1))
        commit = max(last - choose.pick(0, 1, 3, 9), 0)
        append = AppendEntriesRequest(leader, term, prev, entries, commit)
        covered = choose.pick(prev, EntryId(term, at + 1))
        configuration = log.configuration_at(at, server.snapshot)
        snapshot = Snapshot(covered.index, covered.term, configuration)
        install = InstallSnapshotRequest(leader, term, snapshot)
        yield _received(server, append if choose.chance(0.8) else install)
        yield from choose.some([f"flush {node} 1", f"read {node}", f"snapshot {node}"], 0.2)
    yield f"fast {node}"


def respond(choose: Chooser) -> Iterator[str]:
    """Let some peers of the leader accept or reject what it has sent, or ask it for a read."""
    server = choose.leader()
    term, snapshot = server.current_term, server.snapshot
    for peer in choose.some(server.peers, choose.pick(0.3, 0.6, 1)):
        if snapshot and peer in server.streams and choose.chance(0.6):
            installed = InstallSnapshotResponse(peer, term, snapshot.last_included_index)
            sent = SnapshotSent(peer, choose.chance(0.7))
            yield choose.pick(_received(server, installed), inject_command(server.id, sent))
        elif choose.chance(0.15):
            ask = ReadIndexRequest(peer, term, choose.pick(1, 1, 2), choose.pick(1, 2, 3))
            yield _received(server, ask)
        else:
            yield from choose.pick(reject, *[_accept] * 3, acknowledge)(choose, server.id, peer)


def acknowledge(choose: Chooser, leader: NodeId, peer: NodeId) -> Iterator[str]:
    """Let *peer* acknowledge the leader's whole log."""
    return _accept(choose, leader, peer, choose.cluster[leader].log.last_index)


def _accept(choose: Chooser, leader: NodeId, peer: NodeId, match: LogIndex = 0) -> Iterator[str]:
    """Let *peer* acknowledge *match*, or else the oldest append in flight."""
    server = choose.cluster[leader]
    if isinstance(role := server.role, Leader) and (known := dict(role.progress).get(peer)):
        in_flight = getattr(known.mode, "in_flight", ())
        match = match or (in_flight[0][0] if in_flight else known.next_index)
        term, read_round = server.current_term, role.reads.begun
        response = AppendEntriesResponse(peer, term, ORIGIN, True, match, None, read_round)
        yield _received(server, response)


def reject(choose: Chooser, leader: NodeId, peer: NodeId) -> Iterator[str]:
    """Let *peer* reject the leader's next append, because it has only what it has acknowledged."""
    server = choose.cluster[leader]
    if isinstance(role := server.role, Leader) and (known := dict(role.progress).get(peer)):
        prev, conflict = (
            EntryId(server.log.term_at(index) or 1, index)
            for index in (known.next_index - 1, known.match_index)
        )
        term, read_round = server.current_term, role.reads.begun
        response = AppendEntriesResponse(peer, term, prev, False, 0, conflict, read_round)
        yield _received(server, response)


def sign_of_life(leader: Server, peer: NodeId) -> str:
    """Return a command in which *peer* responds, but says nothing about its log."""
    return _received(
        leader, AppendEntriesResponse(peer, leader.current_term, ORIGIN, False, 0, None)
    )


def _received(server: Server, message: Message) -> str:
    return inject_command(server.id, Received(message))
