"""The budget of each append: as much as the peer's `pace` allows, or nothing yet.  §10.2.2"""

from __future__ import annotations

from huffleraft.core.batches import next_batch, size_in_request
from huffleraft.core.decisions import Budget
from huffleraft.core.policies.pace import SMALLEST_ENTRY_LOAD, append_bytes, load_of
from huffleraft.core.state import Probe, Progress, Replicate, Server
from huffleraft.core.types import NodeId

REPEATED_ENTRIES = 16
"""The most entries in a probe that is repeated."""

REPEATED_BYTES = 1024
"""The most bytes in a probe that is repeated."""

_NOTHING: Budget = 0, 0


def budget(server: Server, _peer: NodeId, progress: Progress) -> Budget:
    """Return how much the next append to a peer may carry.

    A partly filled request waits while another is in flight, and the entries that arrive in the
    meantime join it. Requests therefore fill up under load, but a request to an idle peer is never
    delayed. This is Nagle's algorithm.
    """
    mode = progress.mode
    if isinstance(mode, Probe) and mode.repeats:
        return _for_repeated_probe(server, progress)
    if isinstance(mode, Replicate) and mode.in_flight and not _is_full(server, progress, mode):
        return _NOTHING
    paced = append_bytes(progress)
    return paced // SMALLEST_ENTRY_LOAD, paced


def _is_full(server: Server, progress: Progress, mode: Replicate) -> bool:
    """Whether the unsent entries fill a request, or are left over from one that `pace` cut."""
    limits, log, in_flight = server.limits, server.log, mode.in_flight
    count = log.last_index - progress.next_index + 1
    size = log.bytes_between(progress.next_index, log.last_index)
    if count >= limits.entries_per_append or size >= limits.bytes_per_append:
        return True
    before_latest = in_flight[-2][0] if len(in_flight) > 1 else progress.match_index
    with_latest = load_of(log.last_index - before_latest, in_flight[-1][1] + size)
    return with_latest > append_bytes(progress)


def _for_repeated_probe(server: Server, progress: Progress) -> Budget:
    """Allow a few small entries or none, because a copy at every heartbeat could fill a slow link.

    The response shows where the logs match even if the request has no entries.
    """
    few = REPEATED_ENTRIES, server.limits.bytes_per_append
    entries = next_batch(server, progress, few)
    return few if sum(map(size_in_request, entries)) <= REPEATED_BYTES else _NOTHING
