"""Keeping the entries that a peer needs after a snapshot. §5.1

While a snapshot is being sent, the leader appends entries and takes further snapshots. If it
compacted its log as usual, the peer would need another snapshot as soon as it had installed the
first, and might never catch up. So once a leader has sent a peer a snapshot, it keeps the entries
that the peer lacks. Like all entries, they are dropped when a later snapshot is taken and nothing
needs them any more.

A peer cannot respond while it stores a snapshot (W11), so its embedder may report signs of life
instead. They acknowledge no entry, and do not count towards a quorum.

The leader keeps nothing for a peer that is silent or whose disk hangs, and never more than
`Limits.retained_bytes`. A peer that needs more, or that needs one snapshot after another, has been
*outrun* by the writes, and `outrun_peers` reports it.
"""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.core.policies.notes import with_notes
from huffleraft.core.snapshot import compaction_base, last_included
from huffleraft.core.state import Installing, Leader, Probe, Progress, Server
from huffleraft.core.types import LogIndex, NodeId, replace

ENTRY_OVERHEAD = 128
"""Roughly the bytes of memory that an entry takes in addition to its command."""

SILENT_CHECKS = 16
"""After this many quorum checks without a response, no entries are kept for a peer."""

STORING_CHECKS = 50
"""The same for a peer that has a whole snapshot, and shows no sign of life while it stores it."""

HUNG_CHECKS = 300
"""The same for a peer that does show signs of life. Its disk is then assumed to hang."""


@dataclass(frozen=True, slots=True)
class Retention:
    """The leader's record of a peer for which it keeps entries that a snapshot covers.  §5.1

    - ``silent_checks``: the number of quorum checks in a row at which the peer had not responded.
    - ``outrun``: whether the leader had to drop such entries, and the peer has not caught up since.
    - ``alive_checks``: for how many more checks the peer's last sign of life counts.
    - ``received``: the index of the last snapshot that the peer got, or 0 once it has caught up.
    - ``repeats``: whether it needed a later snapshot next, and has not caught up since.
    """

    silent_checks: int = 0
    outrun: bool = False
    alive_checks: int = 0
    received: LogIndex = 0
    repeats: bool = False


def start_retention(server: Server, progress: Progress) -> Progress:
    """Start keeping entries for a peer that is being sent a snapshot, if or when it responds."""
    kept: Retention = progress.retention or Retention()
    silent_checks = 0 if progress.is_heard else max(kept.silent_checks, STORING_CHECKS)
    was_wasted = 0 < kept.received < server.log.base.index and progress.match_index <= kept.received
    kept = replace(kept, silent_checks=silent_checks, repeats=kept.repeats or was_wasted)
    return replace(progress, retention=kept)


def note_received(progress: Progress, index: LogIndex) -> Progress:
    """Note that the peer has the whole snapshot up to *index*."""
    if progress.retention is None or index <= progress.retention.received:
        return progress
    return replace(progress, retention=replace(progress.retention, received=index))


def review_retention(server: Server, progress: Progress, *, is_alive: bool) -> Progress:
    """At a quorum check, record whether the peer has responded, and whether it has caught up.

    *is_alive* means that the embedder has reported a sign of life since the last check.
    """
    kept: Retention | None = progress.retention
    if kept is None:
        return progress
    silent_checks = 0 if progress.recently_active else kept.silent_checks + 1
    alive_checks = SILENT_CHECKS if is_alive else max(kept.alive_checks - 1, 0)
    if progress.match_index >= last_included(server):
        kept = Retention()
    kept = replace(kept, silent_checks=silent_checks, alive_checks=alive_checks)
    return replace(progress, retention=kept)


def retain_entries(server: Server, role: Leader, index: LogIndex) -> tuple[Server, LogIndex | None]:
    """Choose the first entry that the log keeps when a snapshot is taken at *index*.

    Return the server, with a note on each peer that has been outrun, and that entry's index.
    """
    if not last_included(server) < index <= server.last_applied:
        return server, None
    base = compaction_base(server, index)
    table, bases = {}, [base]
    for peer, progress in role.progress:
        if progress.retention is None or not _is_waited_for(progress, progress.retention):
            continue
        affordable = [at for at in _useful_bases(server, progress) if _fits(server, at, base)]
        bases += affordable
        if not affordable:
            table[peer] = replace(progress, retention=replace(progress.retention, outrun=True))
    return with_notes(server, role, table), min(bases) + 1


def _is_waited_for(progress: Progress, retention: Retention) -> bool:
    # A peer is probed from the end of its stream until it acknowledges the snapshot.
    limit = STORING_CHECKS if isinstance(progress.mode, Probe) else SILENT_CHECKS
    if retention.alive_checks:
        limit = HUNG_CHECKS
    return progress.recently_active or retention.silent_checks < limit


def _useful_bases(server: Server, progress: Progress) -> list[LogIndex]:
    """Return the indexes after which the peer may have to continue.

    It is best to keep all that the peer has not acknowledged, because the embedder may be resuming
    the transfer of an older snapshot. Otherwise it is enough to keep what follows the snapshot that
    the peer is being sent, or has just been sent.
    """
    indexes = [progress.match_index]
    if isinstance(progress.mode, Installing):
        indexes.append(progress.mode.last_included_index)
    elif isinstance(progress.mode, Probe):
        indexes.append(progress.next_index - 1)
    return [max(index, server.log.base.index) for index in indexes]


def _fits(server: Server, after: LogIndex, last: LogIndex) -> bool:
    size = server.log.bytes_between(after + 1, last) + ENTRY_OVERHEAD * (last - after)
    return size <= server.limits.retained_bytes


# Reporting.


def outrun_peers(server: Server) -> tuple[NodeId, ...]:
    """Return the peers that respond to this leader, but are too slow to catch up with the writes.

    A peer is listed from the moment when the leader drops entries that it needs, because they
    exceed `Limits.retained_bytes`, or when it needs a second snapshot in a row. It stays listed
    until it has caught up. The result is empty on other servers.
    """
    if not isinstance(server.role, Leader):
        return ()
    return tuple(
        peer
        for peer, progress in server.role.progress
        if (kept := progress.retention)
        and (kept.outrun or kept.repeats)
        and (kept.alive_checks or _is_waited_for(progress, kept))
    )


def repeats_snapshots(server: Server, peer: NodeId) -> bool:
    """Whether *peer* needs one snapshot after another, although `retained_bytes` is enough."""
    progress = dict(server.role.progress).get(peer) if isinstance(server.role, Leader) else None
    kept: Retention | None = progress.retention if progress else None
    return bool(kept and kept.repeats and not kept.outrun)


def explain_outrun(server: Server, peer: NodeId) -> str:
    """Return a sentence that tells an operator why *peer*, one of the `outrun_peers`, is behind."""
    if repeats_snapshots(server, peer):
        return (
            f"{peer} needs one snapshot after another, because it stopped responding for too long "
            "after it had received the last one; check its disk and its log"
        )
    return (
        f"{peer} cannot catch up, because the entries that were written while it tried exceed "
        f"retained_bytes ({server.limits.retained_bytes}); raise that limit, write less, "
        f"or give {peer} a faster link or disk"
    )
