"""Noticing that a quorum responds, but stores nothing.  §6.2

Followers ignore candidates for as long as they hear from a leader, so only the leader can end a
term in which nothing commits. It steps down, and lets the others campaign first, because the same
voters could elect it again.

A snapshot may take any time, and the core cannot see its bytes. An embedder may report that they
advance. In any case it must end a stream that has stalled, so an open stream counts as advancing.
The exception is the retry of a stream that seems to have stalled, which must first outlast the
embedder's timeout. Otherwise an endless series of retries would hide the stall.
"""

from __future__ import annotations

from huffleraft.core.log import Log
from huffleraft.core.state import Installing, Leader, Progress, Server
from huffleraft.core.types import replace

STALLED_CHECKS = 16
"""How many quorum checks a leader waits for a peer that responds, but does not advance."""

STREAM_CHECKS = 16
"""After how many quorum checks an embedder ends a snapshot stream that does not advance."""

SKIPPED_TIMEOUTS = 3
"""How many election timeouts a leader sits out after it has given way."""


def advanced(progress: Progress) -> Progress:
    """Note that the peer has stored more entries, or taken more of a snapshot."""
    return replace(progress, stalled_checks=0) if progress.stalled_checks else progress


def note_end_of_stream(progress: Progress, *, ok: bool) -> Progress:
    """Note that the last open stream to the peer has ended."""
    if not ok and progress.stalled_checks >= STREAM_CHECKS:
        return replace(progress, doubted_checks=STREAM_CHECKS)
    return advanced(progress) if ok and isinstance(progress.mode, Installing) else progress


def count_stall(progress: Progress, log: Log) -> Progress:
    """Count a quorum check against a peer that responds, but lacks entries."""
    checks = progress.stalled_checks
    if progress.recently_active and progress.match_index < log.last_index:
        checks += 1
    elif isinstance(progress.mode, Installing):
        checks = 0  # the peer is silent, so its stream was interrupted and has not stalled
    doubted = max(progress.doubted_checks - 1, 0)
    return replace(progress, stalled_checks=checks, doubted_checks=doubted)


def has_quorum_stalled(server: Server, role: Leader) -> bool:
    """Whether the peers that respond are a quorum only together with some that have stalled."""
    active, stalled = {server.id}, set()
    for peer, progress in role.progress:
        if progress.recently_active:
            active.add(peer)
        is_receiving = peer in server.streams and not progress.doubted_checks
        if progress.stalled_checks > STALLED_CHECKS and not is_receiving:
            stalled.add(peer)
    is_quorum = server.configuration.is_quorum
    return is_quorum(active) and not is_quorum(active - stalled)


def is_replaceable(server: Server) -> bool:
    """Whether there is a quorum without this leader. If not, no other leader could do better.

    Peers that do not respond count too, because they may be cut off only from this server.
    """
    return server.configuration.is_quorum(set(server.peers))
