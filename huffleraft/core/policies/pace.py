"""Fitting the size of appends to a peer's link.  §10.2.2; decision 14

Heartbeats wait behind an append, and the peer cannot respond before it has all of it. An append
that takes as long as an election timeout therefore looks like a failure to both sides.

So appends start small, and follow what the peer acknowledges. The core has no clock, and measures
with two of its timers. An append may be as large as all that the peer has acknowledged between two
heartbeats, which finds a fast link within a few round trips. While the peer has a backlog, the
appends in flight hold as much as it acknowledged between the last two quorum checks. That interval
is longer than a round trip, so a long link is not mistaken for a slow one.
"""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.core.state import Progress, Replicate, Server
from huffleraft.core.types import LogIndex, replace

SMALLEST_ENTRY_LOAD = 128
"""The bytes that an entry is assumed to take on a link, however small its command is."""

FIRST_APPEND_BYTES = 4096
"""The size of an append that any link is trusted to carry."""

SMALL_APPEND_BYTES = FIRST_APPEND_BYTES // 2
"""An append up to this size shows nothing about the link."""


@dataclass(frozen=True, slots=True)
class Pace:
    """What the leader has measured of its link to a peer.  §10.2.2

    - ``append_bytes``: how large an append may be.
    - ``since_heartbeat``, ``since_check``: the bytes acknowledged since these timers last expired.
    - ``due``: the leader's last index at the last quorum check.
    """

    append_bytes: int
    since_heartbeat: int = 0
    since_check: int = 0
    due: LogIndex = 0


def load_of(count: int, size: int) -> int:
    """Return the bytes that *count* entries count as, if their commands have *size* bytes."""
    return max(size, count * SMALLEST_ENTRY_LOAD)


def append_bytes(progress: Progress) -> int:
    """Return the largest load for the next append to a peer."""
    pace: Pace | None = progress.pace
    return pace.append_bytes if pace else FIRST_APPEND_BYTES


def delivered(progress: Progress, match: LogIndex) -> Progress:
    """Measure the appends in flight that the peer acknowledges with the index *match*."""
    if not isinstance(progress.mode, Replicate):
        return progress
    command_bytes = sum([size for last, size in progress.mode.in_flight if last <= match])
    load = load_of(match - progress.match_index, command_bytes)
    if load <= SMALL_APPEND_BYTES:
        return progress
    pace: Pace = progress.pace or Pace(FIRST_APPEND_BYTES)
    recent = pace.since_heartbeat + load
    # The first acknowledgement since a heartbeat may have taken any time.
    size = max(pace.append_bytes, recent) if pace.since_heartbeat else pace.append_bytes
    return replace(progress, pace=Pace(size, recent, pace.since_check + load, pace.due))


def pace_at_heartbeat(progress: Progress) -> Progress:
    """Start a new heartbeat interval for a peer that has a pace."""
    return replace(progress, pace=replace(progress.pace, since_heartbeat=0))


def pace_at_check(server: Server, progress: Progress) -> Pace | None:
    """Return the pace after a quorum check. A silent peer starts again with small appends."""
    pace: Pace | None = progress.pace
    if pace is None or not progress.recently_active:
        return None
    # An append must take at most half of the time between two checks, even if it is the only one
    # in flight. Otherwise a check could find that the peer has not responded.
    share = pace.since_check // max(server.limits.appends_in_flight, 2)
    had_backlog = progress.match_index < pace.due
    at_least = FIRST_APPEND_BYTES if had_backlog else pace.append_bytes
    return Pace(max(share, at_least), due=server.log.last_index)
