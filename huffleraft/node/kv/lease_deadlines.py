"""The time at which each lease expires. Only the leader tracks this, and only in memory.

The log records when a lease is granted and revoked, but not when it is renewed. A new leader
therefore restarts the TTL of every lease. A lease may outlive its TTL, but never expires early.

Deadlines are measured on an internal clock that advances only when `tick` is called, and by at most
`2 * TICK` seconds per call. So if the process is paused or the system's clock jumps, the leases do
not all expire at once. The node has time to handle the renewal requests that arrived in the
meantime.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.core.types import Term

TICK: Final = 0.5
"""The number of seconds between two checks for expired leases."""


class LeaseDeadlines:
    """Tracks when leases expire. *leases* is the state machine's map from lease id to TTL."""

    def __init__(self, leases: Mapping[int, int]) -> None:
        self._leases = leases
        self._deadlines: dict[int, float] = {}
        """The deadline of each lease.

        A lease that was granted or renewed since the last tick has no deadline yet, because its TTL
        starts at the next tick.
        """
        self._expired: set[int] = set()
        self._term: Term | None = None
        self._time = 0.0
        self._ticked = 0.0

    def tick(self, now: float, term: Term | None) -> list[int]:
        """Advance the clock to *now*, and return the expired leases, earliest deadline first.

        *term* is the current Raft term if this node is the leader, and None otherwise.
        """
        self._time += min(now - self._ticked, 2 * TICK)
        self._ticked = now
        self.note_term(term)
        if term is None:
            return []
        self._deadlines = {
            lease: self._deadlines.get(lease, self._time + seconds)
            for lease, seconds in self._leases.items()
        }
        self._expired = {lease for lease, end in self._deadlines.items() if end <= self._time}
        return sorted(self._expired, key=self._deadlines.__getitem__)

    def note_term(self, term: Term | None) -> None:
        """Drop all deadlines if *term* has changed, since another leader may renew a lease."""
        if term != self._term:
            self._term = term
            self._deadlines.clear()
            self._expired.clear()

    def forget(self, lease: int) -> None:
        """Drop the deadline of a lease that was just granted or revoked.

        Lease ids can be reused, and a new lease must not inherit the deadline of an old one.
        """
        self._deadlines.pop(lease, None)
        self._expired.discard(lease)

    def has_expired(self, lease: int) -> bool:
        """Return whether *lease* is expired as of the last tick, but not yet revoked."""
        return lease in self._expired

    def renew(self, lease: int) -> int | None:
        """Restart the countdown of *lease*, and return its TTL in seconds.

        Return None if the lease has expired or does not exist.
        """
        seconds = self._leases.get(lease, 0)
        if not seconds or lease in self._expired:
            return None
        self._deadlines.pop(lease, None)
        return seconds

    def left(self, lease: int) -> float | None:
        """Return a lower bound on the seconds until *lease* expires.

        Return None if the lease has expired or does not exist.
        """
        seconds = self._leases.get(lease, 0)
        if not seconds or lease in self._expired:
            return None
        end = self._deadlines.get(lease)
        return float(seconds) if end is None else max(0.0, end - self._time - 2 * TICK)
