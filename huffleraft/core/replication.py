"""AppendEntries, as a leader sends it: how its log becomes everybody's.  §3.5, §3.6.2

It appends what clients offer, sends each peer what it lacks, and notes who has what.  Where a peer
lacks what the log no longer has, a snapshot goes in its place (`snapshot`).  What becomes of a
request at its other end is told in `follower`, and when an entry is committed in `commit`.
"""

from __future__ import annotations

from collections.abc import Sequence

from huffleraft.core.effects import (
    Effect,
    Reason,
    Rejected,
    Reply,
    ResetTimer,
    Send,
    SendSnapshot,
)
from huffleraft.core.events import ClientRequested
from huffleraft.core.log import Entry, Log, Payload
from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
)
from huffleraft.core.progress import (
    agreed,
    answered,
    asked_again,
    may_send,
    must_announce,
    must_gather,
    needs_snapshot,
    refused,
    sent,
    stream_begun,
)
from huffleraft.core.state import Leader, Probe, Progress, Replicate, Server, Transition
from huffleraft.core.types import EntryId, LogIndex, NodeId, Ref, Timer, replace

REPEATED_ENTRIES = 16
REPEATED_BYTES = 1024
"""Of commands in a probe that is asked again: hardly more than the heartbeat that it is."""

_REPEATED_PROBE = Probe(repeats=True)

# What clients offer.


def client_request(server: Server, event: ClientRequested) -> Transition:
    """Append clients' commands to the log, as many as the limits allow.

    A command that can never fit is refused alone; from the first that does not fit *now* on,
    all are, so that the accepted ones are a prefix.  During a leadership transfer none
    is accepted: the log has to stand still for its new holder to have all of it (§3.10).

    L.2 (§3.5).  Spec: ``ClientRequest``.
    """
    role = server.role
    if not isinstance(role, Leader):
        refusal = Rejected(Reason.NOT_LEADER, server.leader)
        return server, tuple(Reply(ref, refusal) for ref, _ in event.requests)
    if role.transfer is not None:
        refusal = Rejected(Reason.TRANSFER_PENDING, server.id)
        return server, tuple(Reply(ref, refusal) for ref, _ in event.requests)

    most = server.limits.command_bytes
    room = server.limits.uncommitted_bytes - role.uncommitted_bytes
    accepted: list[tuple[Ref, bytes]] = []
    refusals: list[Effect] = []
    overloaded = False
    for ref, command in event.requests:
        size = len(command)
        if size > most:
            refusals.append(Reply(ref, Rejected(Reason.TOO_LARGE, server.id)))
            continue
        overloaded = overloaded or size > room
        if overloaded:
            refusals.append(Reply(ref, Rejected(Reason.OVERLOADED, server.id)))
            continue
        room -= size
        accepted.append((ref, command))
    return _propose(server, role, accepted), tuple(refusals)


def _propose(server: Server, role: Leader, accepted: list[tuple[Ref, bytes]]) -> Server:
    first = server.log.last_index + 1
    proposals = tuple(enumerate([ref for ref, _ in accepted], first))
    role = replace(
        role,
        proposals=role.proposals + proposals,
        uncommitted_bytes=role.uncommitted_bytes + sum([len(command) for _, command in accepted]),
    )
    return replace(server, log=extended(server, [command for _, command in accepted]), role=role)


def extended(server: Server, payloads: Sequence[Payload]) -> Log:
    """The log with *payloads* at its end, in the current term.  Leader Append-Only (Figure 3.2)"""
    first, term = server.log.last_index + 1, server.current_term
    entries = [Entry(term, index, payload) for index, payload in enumerate(payloads, first)]
    return server.log.append(tuple(entries))


# What peers are sent.


def heartbeat(server: Server) -> Transition:
    """Let every peer hear us, and every unanswered probe be asked again.

    A heartbeat is an empty append at ``next_index - 1``, so a lost append shows as a refusal.

    L.1 (§3.4).  Spec: ``AppendEntries``.
    """
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    progress = tuple(
        (peer, asked_again(one, streaming=peer in server.streams)) for peer, one in role.progress
    )
    server = replace(server, role=replace(role, progress=progress))
    return server, (ResetTimer(Timer.HEARTBEAT),)


def append_entries(server: Server, *, speak: bool) -> Transition:
    """Send each peer what it lacks: entries as far as may be under way, and the commit index.

    With *speak*, a peer that would get nothing gets a heartbeat.

    L.1, L.3 (§3.5); batches and pipelining: §10.2.2; snapshots: §5.3.  Spec: ``AppendEntries``.
    """
    role = server.role
    assert isinstance(role, Leader), "only a leader sends entries"
    sends: list[Effect] = []
    table: list[tuple[NodeId, Progress]] = []
    for peer, progress in role.progress:
        feed = _feed_snapshot if needs_snapshot(progress, server.log) else _feed
        fed, effects = feed(server, role, peer, progress, speak=speak)
        sends.extend(effects)
        table.append((peer, fed))
    if not sends:
        return server, ()
    ordered = tuple([one.to for one in sends if isinstance(one, SendSnapshot)])
    role = replace(role, progress=tuple(table))
    return replace(server, role=role, streams=server.streams + ordered), tuple(sends)


def _feed(
    server: Server, role: Leader, peer: NodeId, progress: Progress, *, speak: bool
) -> tuple[Progress, list[Effect]]:
    sends: list[Effect] = []
    while may_send(progress, server.log, server.limits):
        entries = next_batch(server, progress)
        if not entries and isinstance(progress.mode, Replicate):
            break
        request = _request(server, role, progress, entries)
        sends.append(Send(peer, request))
        progress = sent(progress, request)
    if not sends and (speak or must_announce(progress, server.commit_index)):
        request = _request(server, role, progress, ())
        sends.append(Send(peer, request))
        progress = sent(progress, request)
    return progress, sends


def _feed_snapshot(
    server: Server, role: Leader, peer: NodeId, progress: Progress, *, speak: bool
) -> tuple[Progress, list[Effect]]:
    """Begin the stream of a snapshot if none is under way, and let the peer hear us meanwhile."""
    sends: list[Effect] = []
    snapshot = server.snapshot
    assert snapshot is not None, "only a snapshot moves the log's base"
    if may_send(progress, server.log, server.limits):
        install = InstallSnapshotRequest(server.id, server.current_term, snapshot, role.reads.begun)
        sends.append(SendSnapshot(peer, install))
        progress = stream_begun(progress, install)
    if speak:
        request = _request(server, role, progress, ())
        sends.append(Send(peer, request))
        progress = sent(progress, request)
    return progress, sends


def _request(
    server: Server, role: Leader, progress: Progress, entries: tuple[Entry, ...]
) -> AppendEntriesRequest:
    # Who needs a snapshot hears us from the log's base on, and shows us once it holds that.
    prev_index = max(progress.next_index - 1, server.log.base.index)
    prev_term = server.log.term_at(prev_index)
    assert prev_term is not None, "it is within the log"
    return AppendEntriesRequest(
        source=server.id,
        term=server.current_term,
        prev_log_id=EntryId(prev_term, prev_index),
        entries=entries,
        leader_commit=server.commit_index,
        read_round=role.reads.begun,
    )


def next_batch(server: Server, progress: Progress) -> tuple[Entry, ...]:
    """The entries for the next request to a peer, within the limits; at least one if it lacks any.

    None while a request that would not be full had better wait.  A peer that lacks what is
    committed keeps nobody waiting, and is caught up in far larger requests; a probe, which may be
    refused, or never heard, is not.
    """
    if progress.mode == _REPEATED_PROBE:
        return _worth_repeating(server, progress.next_index)
    limits, log, first = server.limits, server.log, progress.next_index
    most, most_bytes = limits.entries_per_append, limits.bytes_per_append
    if first <= server.commit_index and isinstance(progress.mode, Replicate):
        most, most_bytes = limits.catch_up_entries, limits.catch_up_bytes
    last = min(first + most - 1, log.last_index)
    size = log.bytes_between(first, last)
    full = last - first + 1 >= limits.entries_per_append or size >= limits.bytes_per_append
    if must_gather(progress) and not full:
        return ()
    entries = log.between(first, last)
    return entries if size <= most_bytes else entries[: _fitting(entries, most_bytes)]


def _worth_repeating(server: Server, first: LogIndex) -> tuple[Entry, ...]:
    """What a silent peer is sent at every heartbeat: a few small entries, or none.

    An answer shows as well without them where the logs agree.
    """
    last = first + min(REPEATED_ENTRIES, server.limits.entries_per_append) - 1
    is_small = server.log.bytes_between(first, last) <= REPEATED_BYTES
    return server.log.between(first, last) if is_small else ()


def _fitting(entries: tuple[Entry, ...], most_bytes: int) -> int:
    """How many of *entries* fit into a request; one does in any case."""
    size = 0
    for count, entry in enumerate(entries):
        size += entry.size
        if count and size > most_bytes:
            return count
    return len(entries)


# What peers answer.


def handle_append_entries_response(server: Server, response: AppendEntriesResponse) -> Transition:
    """Learn what a peer holds; whatever follows from it, the end of the step sees.

    An answer from a server that the configuration does not name is never counted, nor one to a
    round that never began: it would confirm the rounds to come (W15).

    L.3 (§3.5).  Spec: ``HandleAppendEntriesResponse``.
    """
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    table = dict(role.progress)
    known = table.get(response.source)
    if known is None or response.read_round > role.reads.begun:
        return server, ()
    progress = answered(known, response)
    if response.success:
        match = min(response.match, server.log.last_index)
        table[response.source] = agreed(progress, match, server.log)
    else:
        table[response.source] = refused(progress, response, server.log)
    if table[response.source] is known:  # it says nothing new
        return server, ()
    return replace(server, role=replace(role, progress=tuple(table.items()))), ()
