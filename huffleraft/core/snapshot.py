"""Snapshots: replacing a prefix of the log with the state that it produced. Chapter 5

Each server independently takes snapshots of the state it has applied, and drops the entries that
they cover. A peer that later needs those entries is sent the snapshot instead. The core never sees
a snapshot's data. It knows only the last included index, its term, and the configuration.

IS.1 to IS.8 are the numbered steps of Figure 5.3. `handle_install_snapshot_request` implements IS.1
and IS.5 to IS.8. The transport implements IS.2 to IS.4, which deal with chunks.

The core differs from the figure in two steps:

- IS.5 compares the new snapshot with the commit index, where the figure compares it with the
  server's latest snapshot. A server has every committed entry already, so it needs no snapshot of
  them.
- IS.6 keeps the entries that follow the snapshot, as in the figure. But the figure then replies at
  once, whereas the core also restores the state machine (IS.8), because it has just dropped entries
  that it has not applied.
"""

from __future__ import annotations

from huffleraft.core.effects import HaltCause, Send
from huffleraft.core.events import SnapshotSent, SnapshotTaken
from huffleraft.core.log import Log, Snapshot
from huffleraft.core.messages import InstallSnapshotRequest, InstallSnapshotResponse
from huffleraft.core.progress import agreed, answered, stream_ended
from huffleraft.core.roles import acknowledge_leader, halt
from huffleraft.core.state import Leader, Server, Transition
from huffleraft.core.types import EntryId, LogIndex, replace

# Taking a snapshot.


def snapshot_taken(server: Server, event: SnapshotTaken, keep_from: LogIndex | None) -> Server:
    """Compact the log, now that the state machine is durable up to *event.index* (W11).

    The event is ignored if a newer snapshot was taken or installed while this one was being
    written.  Some trailing entries are kept, so that a peer that lags slightly does not need a
    snapshot.  So are the entries from index *keep_from* on.

    §5.1.  Spec: ``TakeSnapshot``.
    """
    index = event.index
    assert index <= server.last_applied, "a snapshot cannot include unapplied entries"
    if index <= last_included(server):
        return server
    term = server.log.term_at(index)
    assert term is not None, "entries applied since the last snapshot must be in the log"
    configuration = server.log.configuration_at(index, server.snapshot)
    base_index = compaction_base(server, index)
    if keep_from is not None:
        base_index = max(min(base_index, keep_from - 1), server.log.base.index)
    base_index = max(base_index, min(event.drop_through, index))
    base_term = server.log.term_at(base_index)
    assert base_term is not None, "the new base must be in the log or be its old base"
    return replace(
        server,
        snapshot=Snapshot(index, term, configuration),
        log=server.log.compacted(EntryId(base_term, base_index)),
    )


def compaction_base(server: Server, index: LogIndex) -> LogIndex:
    """Choose the last entry to drop from the log, given a snapshot that ends at *index*.

    The log keeps the last few entries up to *index*, even though the snapshot covers them.
    `trailing_entries` limits their number, and `trailing_bytes` limits their total size.
    """
    base_index = max(index - server.limits.trailing_entries, server.log.base.index)
    while server.log.bytes_between(base_index + 1, index) > server.limits.trailing_bytes:
        base_index += 1
    return base_index


def last_included(server: Server) -> LogIndex:
    """Return the last index in the server's snapshot, or 0 if it has none."""
    return server.snapshot.last_included_index if server.snapshot else 0


# Installing the leader's snapshot.


def handle_install_snapshot_request(server: Server, request: InstallSnapshotRequest) -> Transition:
    """Replace a prefix of the log, or the whole log, with the leader's snapshot.

    A snapshot that does not go beyond our commit index is not installed, because we already have
    everything in it.

    Figure 5.3, InstallSnapshot RPC (§5.1).  Spec: ``HandleInstallSnapshotRequest``.
    """
    assert request.term <= server.current_term, "update_term must run first"
    # IS.1: reject a leader from an earlier term, which learns our term from the response.
    if request.term < server.current_term:
        return server, (_response(server, request, match=0),)
    if isinstance(server.role, Leader):
        reason = f"{request.source} is also the leader of term {server.current_term}"
        return halt(server, HaltCause.CONTRADICTION, reason)

    server, leader_effects = acknowledge_leader(server, request.source)
    snapshot = request.snapshot
    # IS.5: installing an older snapshot would roll the state machine back.
    if snapshot.last_included_index > server.commit_index:
        server = _installed(server, snapshot)
    return server, (*leader_effects, _response(server, request, match=snapshot.last_included_index))


def _installed(server: Server, snapshot: Snapshot) -> Server:
    """Install *snapshot*. The state machine is restored once the snapshot is durable (IS.8).

    Entries that follow the snapshot may stay in the log. They are not necessarily committed, so a
    leader can still replace them.
    """
    # IS.6: if the log has the snapshot's last entry, keep the entries that follow it.
    if server.log.term_at(snapshot.last_included_index) == snapshot.last_included_term:
        log = server.log.compacted(snapshot.id)
    else:  # IS.7: otherwise discard the whole log.
        log = Log(snapshot.id)
    return replace(server, snapshot=snapshot, log=log, commit_index=snapshot.last_included_index)


def _response(server: Server, request: InstallSnapshotRequest, match: LogIndex) -> Send:
    response = InstallSnapshotResponse(server.id, server.current_term, match, request.read_round)
    return Send(request.source, response)


# On the leader: the outcome of sending a snapshot.


def handle_install_snapshot_response(
    server: Server, response: InstallSnapshotResponse
) -> Transition:
    """Update the peer's progress.  Spec: ``HandleInstallSnapshotResponse``."""
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    table = dict(role.progress)
    progress = table.get(response.source)
    if progress is None or response.read_round > role.reads.begun:
        return server, ()
    progress = answered(progress, response)
    match = min(response.match, server.log.last_index)
    table[response.source] = agreed(progress, match, server.log) if match else progress
    return replace(server, role=replace(role, progress=tuple(table.items()))), ()


def snapshot_sent(server: Server, event: SnapshotSent) -> Transition:
    """Handle the end of a snapshot stream to a peer.

    If the stream succeeded, the leader probes the peer, because the peer's InstallSnapshot response
    may be lost. If the stream failed, the leader waits for the next heartbeat.

    Several streams to one peer can be open at once, including streams from earlier terms. The
    leader acts only when the last open stream ends.
    """
    if event.to not in server.streams:
        return server, ()
    position = server.streams.index(event.to)
    streams = server.streams[:position] + server.streams[position + 1 :]
    server, role = replace(server, streams=streams), server.role
    if event.to in streams or not isinstance(role, Leader):
        return server, ()
    newest = last_included(server)
    progress = tuple(
        (
            peer,
            stream_ended(progress, server.log, newest, ok=event.ok)
            if peer == event.to
            else progress,
        )
        for peer, progress in role.progress
    )
    return replace(server, role=replace(role, progress=progress)), ()
