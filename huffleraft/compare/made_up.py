"""Moves that inject events which the other commands cannot express.

Some stand in for correct peers, so that n1 can run alone. The numbers of the others are at or next
to those that the receiver compares them with, because that is where two implementations differ.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from huffleraft import core
from huffleraft.compare.chooser import LOG_MAX, Chooser
from huffleraft.compare.tables import ack, given, reject
from huffleraft.core import Configuration, Entry, EntryId, Follower, Leader, NodeId, Server
from huffleraft.core.identities import REMOVED_MAX, ClusterIdentity, Identities
from huffleraft.core.possible import MAX_JUMP
from huffleraft.scripts.cluster import addressed
from huffleraft.scripts.injected import inject_command
from huffleraft.scripts.json_forms import MAX_INTEGER

STRANGER: Final = "n10"
"""A name that no server has, and that sorts before "n2"."""


def win_election(choose: Chooser) -> Iterator[str]:
    """Let n1 campaign, and grant it votes until it leads."""
    server = choose.server()
    yield f"campaign n1{' at once' * (len(choose.names) > 1)}"
    for peer in choose.rng.sample(server.peers, len(server.peers)):
        if not choose.leaders():
            yield given(core.RequestVoteResponse(peer, server.current_term + 1, True))


def respond(choose: Chooser) -> Iterator[str]:
    """Let some peers of n1 accept or reject what it has sent, or ask it for a read."""
    server = choose.server()
    if not isinstance(role := server.role, Leader):
        return
    term, snapshot, table = server.current_term, server.snapshot, dict(role.progress)
    for peer in choose.some(server.peers, choose.pick(0.3, 0.6, 1)):
        if snapshot and peer in server.streams and choose.chance(0.6):
            installed = core.InstallSnapshotResponse(peer, term, snapshot.last_included_index)
            yield given(installed if choose.chance(0.5) else core.SnapshotSent(peer, True))
        elif choose.chance(0.15):
            yield given(core.ReadIndexRequest(peer, term, choose.pick(1, 2), choose.pick(1, 2, 3)))
        elif choose.chance(0.2):
            yield reject(peer, table[peer].next_index - 1, table[peer].match_index, term)
        else:
            in_flight = getattr(table[peer].mode, "in_flight", ())
            oldest = in_flight[0][0] if in_flight else table[peer].next_index
            match = choose.pick(oldest, oldest, oldest, server.log.last_index)
            yield ack(peer, match, role.reads.begun, term)


def members(choose: Chooser, server: Server) -> tuple[list[NodeId], list[NodeId]]:
    """Return voters and learners that are usually one or two changes away from the current ones."""
    current = server.configuration
    voters, learners = list(current.voters), list(current.learners)
    for node in [choose.name() for _ in range(choose.pick(0, 1, 1, 1, 1, 2, 2, 4))]:
        was_in = voters if node in voters else learners if node in learners else []
        if node in was_in:
            was_in.remove(node)
        if was_in is voters:
            choose.pick(learners, [], []).append(node)
        else:
            choose.pick(voters, *[voters if was_in is learners else learners] * 4, []).append(node)
    return voters, learners


def named_machine(choose: Chooser) -> Iterator[str]:
    """Give the voters a second entry, whose configuration names the state machine."""
    first = choose.cluster["n1"].configuration
    entry = Entry(1, 2, replace(first, machine="counter", level=choose.pick(1, 3)))
    append = core.AppendEntriesRequest(STRANGER, 1, EntryId(1, 1), (entry,), 0)
    for node in first.voters if choose.chance(0.4) else ():
        yield inject_command(node, core.Received(append))


def change(choose: Chooser) -> Iterator[str]:
    """Request a configuration with a cluster version, identities, other addresses, or a mistake."""
    server = choose.leader()
    voters, learners = members(choose, server)
    learners += choose.some([STRANGER, choose.name()], 0.1)

    def with_addresses(nodes: list[NodeId]) -> tuple[tuple[NodeId, str], ...]:
        pairs = [(node, "ü:2" if choose.chance(0.1) else at) for node, at in addressed(nodes)]
        return tuple(choose.rng.sample(pairs, len(pairs)))

    request = core.ConfigurationRequested(
        choose.ref(),
        with_addresses(voters),
        with_addresses(learners),
        force=choose.chance(0.4),
        level=max(server.configuration.level + choose.pick(-1, 0, 0, 1), 1),
        identities=_identities(choose, server) if choose.chance(0.4) else None,
        unready=choose.some(choose.names, 0.15),
    )
    yield inject_command(server.id, request)
    if not choose.is_alone and choose.chance(0.5):
        yield "stabilize"


def _identities(choose: Chooser, server: Server) -> Identities:
    cluster = ClusterIdentity(choose.pick(7, MAX_INTEGER), server.current_term, choose.chance(0.5))
    removed = choose.pick(*[0] * 6, 1, 2, REMOVED_MAX, REMOVED_MAX + 1)
    nodes = [*choose.some(server.configuration.members), *choose.some(choose.names, 0.1)]
    nodes = [*dict.fromkeys(nodes), *(f"r{number}" for number in range(removed))]
    return Identities(cluster, tuple((node, choose.pick(0, 5, 61)) for node in nodes))


def report(choose: Chooser) -> Iterator[str]:
    """Inject what an embedder may report or request, with the fields that scripts leave empty."""
    server, peers = choose.leader(), choose.some(choose.names, 0.4)
    applied = server.last_applied
    events: tuple[core.Event, ...] = (
        core.TransferRequested(choose.ref(), choose.pick(None, None, choose.name()), peers),
        core.SnapshotTaken(
            max(applied - choose.pick(0, 1), 0), _near(choose, applied, applied - 2)
        ),
        core.SnapshotSent(choose.pick(choose.name(), *server.streams), choose.chance(0.5)),
        core.Persisted(choose.rng.randint(0, choose.cluster.nodes[server.id].durable)),
        core.ReadRequested(tuple(choose.ref() for _ in peers), choose.chance(0.5)),
        core.StopRequested("it is time", choose.pick(*core.HaltCause)),
    )
    yield inject_command(server.id, choose.pick(*events))


def message(choose: Chooser) -> Iterator[str]:
    """Inject a few made-up messages into one server."""
    node = choose.pick(choose.server(), choose.leader()).id
    if choose.chance(0.15):
        yield f"campaign {node}{choose.pick('', '', ' at once')}"
    for _ in range(choose.pick(1, 2, 4, 6)):
        if node in choose.cluster.running:
            yield inject_command(node, core.Received(_message(choose, choose.cluster[node])))


def _message(choose: Chooser, server: Server) -> core.Message:
    role, log, now = server.role, server.log, max(server.current_term, 1)
    source = choose.name() if choose.chance(0.95) else STRANGER
    if isinstance(role, Follower) and role.leader and choose.chance(0.7):
        source = role.leader
    term = choose.pick(*[now] * 12, *[max(now - 1, 1)] * 2, now + 1, now + 2)
    if now < MAX_JUMP and choose.chance(0.02):
        term = now + MAX_JUMP + choose.pick(0, 1)
    indexes = [log.base.index, server.commit_index, log.last_index, log.last_index]
    boot, number, read_round = server.boot, server.reads_asked, 0
    if isinstance(role, Leader):
        read_round = role.reads.begun
        for progress in (known for peer, known in role.progress if peer == source):
            indexes += [progress.match_index, progress.next_index - 1] * 2

    def index() -> int:
        return _near(choose, *indexes)

    def entry_id() -> EntryId:
        at = index()
        return EntryId(_near(choose, term if (own := log.term_at(at)) is None else own), at)

    read_round, is_positive, prev = _near(choose, read_round), choose.chance(0.6), entry_id()
    last, conflict = entry_id(), choose.pick(entry_id(), entry_id(), None)
    if log.last_index < MAX_JUMP and choose.chance(0.05):
        last = replace(last, index=log.last_index + MAX_JUMP + choose.pick(0, 1))
    entries = _entries(choose, server, prev, term)
    snapshot = core.Snapshot(last.index, last.term, _configuration(choose, server, last.index))
    append = core.AppendEntriesRequest(source, term, prev, entries, index(), read_round)
    response = core.AppendEntriesResponse(
        source, term, prev, is_positive, index(), conflict, read_round
    )
    voting = (
        core.PreVoteRequest(source, term, last),
        core.PreVoteResponse(source, term, is_positive),
        core.RequestVoteRequest(source, term, last, choose.chance(0.5)),
        core.RequestVoteResponse(source, term, is_positive),
    )
    install = core.InstallSnapshotRequest(source, term, snapshot, read_round)
    installed = core.InstallSnapshotResponse(source, term, choose.pick(index(), 0), read_round)
    likely = {
        Leader: (response, response, installed) * 5,
        Follower: (append, append, append, install) * 3,
    }.get(type(role), voting * 3)
    return choose.pick(
        *likely,
        *voting,
        append,
        response,
        install,
        installed,
        core.TimeoutNow(source, term),
        core.ReadIndexRequest(source, term, _near(choose, boot), _near(choose, 1, 2)),
        core.ReadIndexResponse(source, term, _near(choose, boot), _near(choose, number), index()),
        core.Reminder(source, term, choose.pick(prev, replace(prev, term=0))),
    )


def _entries(choose: Chooser, server: Server, prev: EntryId, term: int) -> tuple[Entry, ...]:
    """Return entries that mostly follow *prev*, and of which the server may have some."""
    entries, last_term = list[Entry](), prev.term
    for index in range(prev.index + 1, min(prev.index + choose.pick(0, 1, 2, 3), LOG_MAX) + 1):
        payload = choose.pick(None, b"", b"x", _configuration(choose, server, 0))
        entry = Entry(choose.pick(last_term, term), index, payload)
        if choose.chance(0.6):
            entry = next(iter(server.log.between(index, index)), entry)
        if choose.chance(0.2):
            damaged = Entry(_near(choose, entry.term), _near(choose, index), payload)
            entry = choose.pick(damaged, replace(damaged, payload=entry.payload))
        entries.append(entry)
        last_term = entry.term
    return tuple(entries)


def _configuration(choose: Chooser, server: Server, index: int) -> Configuration:
    """Return the configuration that the server has at *index*, or else a made-up one."""
    known = server.log.configuration_at(index, None)
    if known.voters and choose.chance(0.9):
        return known
    voters, learners = members(choose, server)
    if not voters:
        voters, learners = [STRANGER], []
    wanted = Configuration.of(dict(addressed(voters)), dict(addressed(learners)))
    return server.configuration.entering(wanted) if choose.chance(0.3) else wanted


def _near(choose: Chooser, *numbers: int) -> int:
    return max(choose.pick(*numbers) + choose.pick(0, 0, 0, 0, -1, 1), 0)
