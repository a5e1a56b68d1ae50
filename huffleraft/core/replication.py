"""Log replication: the leader's side of AppendEntries. §3.5, §3.6.2

The leader appends clients' commands, sends each peer the entries it lacks, and records which peer
has what. If a peer needs entries that have been compacted, it is sent a snapshot instead. See the
`snapshot` module for that case, `follower` for the receiving side, and `commit` for when an entry
is committed.
"""

from __future__ import annotations

from collections.abc import Sequence

from huffleraft.core.batches import next_batch
from huffleraft.core.decisions import Decisions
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
from huffleraft.core.lost_entries import denies_acknowledged, remind
from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
)
from huffleraft.core.progress import (
    agreed,
    allow_retry,
    answered,
    may_send,
    must_announce,
    needs_snapshot,
    refused,
    sent,
    stream_started,
)
from huffleraft.core.state import Leader, Progress, Replicate, Server, Transition
from huffleraft.core.types import EntryId, NodeId, Ref, Timer, replace

# Client requests.


def client_request(server: Server, event: ClientRequested) -> Transition:
    """Append as many of the clients' commands to the log as the limits allow.

    - A command that exceeds the maximum size is rejected, without affecting the others.
    - A command that would exceed the limit on uncommitted bytes is rejected together with all later
      commands, so that the accepted commands form a prefix.
    - During a leadership transfer, all commands are rejected, because the target can catch up only
      if the log stops growing (§3.10).

    L.2 (§3.5). Spec: ``ClientRequest``.
    """
    role = server.role
    if not isinstance(role, Leader):
        refusal = Rejected(Reason.NOT_LEADER, server.leader)
        return server, tuple(Reply(ref, refusal) for ref, _ in event.requests)
    if role.transfer is not None:
        refusal = Rejected(Reason.TRANSFER_PENDING, server.id)
        return server, tuple(Reply(ref, refusal) for ref, _ in event.requests)

    limit = server.limits.command_bytes
    room = server.limits.uncommitted_bytes - role.uncommitted_bytes
    accepted: list[tuple[Ref, bytes]] = []
    refusals: list[Effect] = []
    overloaded = False
    for ref, command in event.requests:
        size = len(command)
        if size > limit:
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
    """Return the server's log with *payloads* appended as entries of the current term.

    Leader Append-Only (Figure 3.2).
    """
    first, term = server.log.last_index + 1, server.current_term
    entries = [Entry(term, index, payload) for index, payload in enumerate(payloads, first)]
    return server.log.append(tuple(entries))


# Sending to peers.


def heartbeat(server: Server) -> Transition:
    """Handle the heartbeat timer: restart it, and allow unanswered probes to be retried.

    This sends nothing. At the end of the step, `apply_rules` calls `append_entries`, which then
    contacts every peer.

    A heartbeat is an empty append whose previous index is ``next_index - 1``. If an earlier append
    was lost, the peer rejects the heartbeat, and so the leader detects the loss.

    L.1 (§3.4).
    """
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    progress = tuple(
        (peer, allow_retry(progress, streaming=peer in server.streams))
        for peer, progress in role.progress
    )
    server = replace(server, role=replace(role, progress=progress))
    return server, (ResetTimer(Timer.HEARTBEAT),)


def append_entries(server: Server, decisions: Decisions, *, broadcast: bool) -> Transition:
    """Send each peer the entries it lacks and the commit index, as far as flow control allows.

    If the *broadcast* flag is set, the leader also sends a heartbeat to each peer that would
    otherwise get no message.

    L.1, L.3 (§3.5); batches and pipelining: §10.2.2; snapshots: §5.1. Spec: ``AppendEntries``.
    """
    role = server.role
    assert isinstance(role, Leader), "only a leader sends entries"
    sends: list[Effect] = []
    table: list[tuple[NodeId, Progress]] = []
    for peer, progress in role.progress:
        if needs_snapshot(progress, server.log):
            updated, effects = _replicate_snapshot(
                server, role, peer, progress, broadcast=broadcast
            )
        else:
            updated, effects = _replicate_entries(
                server, role, peer, progress, decisions, broadcast=broadcast
            )
        sends.extend(effects)
        table.append((peer, updated))
    if not sends:
        return server, ()
    new_streams = tuple([effect.to for effect in sends if isinstance(effect, SendSnapshot)])
    role = replace(role, progress=tuple(table))
    return replace(server, role=role, streams=server.streams + new_streams), tuple(sends)


def _replicate_entries(
    server: Server,
    role: Leader,
    peer: NodeId,
    progress: Progress,
    decisions: Decisions,
    *,
    broadcast: bool,
) -> tuple[Progress, list[Effect]]:
    sends: list[Effect] = []
    while may_send(progress, server.log, server.limits):
        entries = next_batch(server, progress, decisions.budget(server, peer, progress))
        if not entries and isinstance(progress.mode, Replicate):
            break
        request = _request(server, role, progress, entries)
        sends.append(Send(peer, request))
        progress = sent(progress, request)
    if not sends and (broadcast or must_announce(progress, server.commit_index)):
        request = _request(server, role, progress, ())
        sends.append(Send(peer, request))
        progress = sent(progress, request)
    return progress, sends


def _replicate_snapshot(
    server: Server, role: Leader, peer: NodeId, progress: Progress, *, broadcast: bool
) -> tuple[Progress, list[Effect]]:
    """Start sending a snapshot unless one is in flight, and keep sending heartbeats meanwhile."""
    sends: list[Effect] = []
    snapshot = server.snapshot
    assert snapshot is not None, "only a snapshot moves the log's base"
    if may_send(progress, server.log, server.limits):
        install = InstallSnapshotRequest(server.id, server.current_term, snapshot, role.reads.begun)
        sends.append(SendSnapshot(peer, install))
        progress = stream_started(progress, install)
    if broadcast:
        request = _request(server, role, progress, ())
        sends.append(Send(peer, request))
        progress = sent(progress, request)
    return progress, sends


def _request(
    server: Server, role: Leader, progress: Progress, entries: tuple[Entry, ...]
) -> AppendEntriesRequest:
    # If the peer's next entry has been compacted, use the last compacted entry (the log's base) as
    # the heartbeat's previous entry. The peer accepts the heartbeat once it has that entry.
    prev_index = max(progress.next_index - 1, server.log.base.index)
    prev_term = server.log.term_at(prev_index)
    assert prev_term is not None, "the previous entry must be in the log or be its base"
    return AppendEntriesRequest(
        source=server.id,
        term=server.current_term,
        prev_log_id=EntryId(prev_term, prev_index),
        entries=entries,
        leader_commit=server.commit_index,
        read_round=role.reads.begun,
    )


# Responses from peers.


def handle_append_entries_response(server: Server, response: AppendEntriesResponse) -> Transition:
    """Update the leader's record of the peer. Committing and sending follow later in the step.

    A response from a server that is not one of our peers is ignored. A response is also ignored if
    it acknowledges a read round that has not started yet, because it would confirm that round too
    early (W15). A peer that may have lost entries does not count as alive (see `lost_entries`).

    L.3 (§3.5). Spec: ``HandleAppendEntriesResponse``.
    """
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    table = dict(role.progress)
    known = table.get(response.source)
    if known is None or response.read_round > role.reads.begun:
        return server, ()
    progress = answered(known, response)
    effects: tuple[Effect, ...] = ()
    if response.success:
        match = min(response.match, server.log.last_index)
        table[response.source] = agreed(progress, match, server.log)
    else:
        if denies_acknowledged(known, response):
            progress = replace(progress, recently_active=known.recently_active)
            effects = (remind(server, response.source, known.match_index),)
        table[response.source] = refused(progress, response, server.log)
    if table[response.source] == known:  # nothing new
        return server, effects
    return replace(server, role=replace(role, progress=tuple(table.items()))), effects
