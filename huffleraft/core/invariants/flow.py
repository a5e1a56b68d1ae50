"""Flow control: limits on the size of appends, and on how much is in flight to a peer.  §10.2.2"""

from __future__ import annotations

from huffleraft.core.effects import Effect, Send
from huffleraft.core.invariants.violation import require
from huffleraft.core.messages import AppendEntriesRequest
from huffleraft.core.state import Leader, Replicate, Server


def check_flow_control(new: Server, effects: tuple[Effect, ...]) -> None:
    """Check all flow control invariants for one step."""
    for effect in effects:
        if isinstance(effect, Send) and isinstance(effect.message, AppendEntriesRequest):
            _check_request_size(new, effect.message)
    if isinstance(new.role, Leader):
        for peer, progress in new.role.progress:
            if isinstance(progress.mode, Replicate):
                _check_in_flight_limits(new, peer, progress.mode)


def _check_request_size(server: Server, request: AppendEntriesRequest) -> None:
    """Check that an AppendEntries request is within the size limits.

    The limits are higher for a peer that is catching up. A request with a single entry may be of
    any size.
    """
    limits, entries = server.limits, request.entries
    behind = bool(entries) and entries[0].index <= server.commit_index
    limit = limits.catch_up_entries if behind else limits.entries_per_append
    byte_limit = limits.catch_up_bytes if behind else limits.bytes_per_append
    size = sum(entry.size for entry in entries)
    require(
        len(entries) <= limit and (size <= byte_limit or len(entries) == 1),
        "RequestKeepsItsLimits",
        "{} sends {} entries with {} bytes in one request",
        server.id,
        len(entries),
        size,
    )


def _check_in_flight_limits(server: Server, peer: str, mode: Replicate) -> None:
    """Check the limits on the number and total size of the requests in flight to a peer.

    The last request may take the total size over the byte limit. Without that request, the total
    must be below the limit.
    """
    limits = server.limits
    before_the_last = sum(size for _, size in mode.in_flight[:-1])
    require(
        len(mode.in_flight) <= limits.appends_in_flight
        and (not mode.in_flight or before_the_last < limits.bytes_in_flight),
        "FlightKeepsItsLimits",
        "{} has {} in flight to {}",
        server.id,
        mode.in_flight,
        peer,
    )
