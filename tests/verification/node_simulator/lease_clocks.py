"""Checks that leases expire neither early nor late, which the reference model cannot do."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass

from huffleraft.core.invariants import require
from tests.huffleraft.node.kv.referee import Referee
from tests.huffleraft.node.kv.reference.reads import ttl_of

SLOWEST = 1.15
"""How much longer than its TTL a lease may last: `clock_drift`, and the drift of a real clock."""
LATE = 1.5
"""Extra seconds that a lease may last: two ticks of the lease keeper, and a few commits."""


@dataclass(slots=True)
class _Lease:
    """One grant of a lease id."""

    ttl: int
    granted_at: float
    promised_until: float
    """The time until which the owner may rely on the lease."""
    promised_at: float = 0.0
    """When a response from a leader last confirmed `promised_until`."""
    ended_at: float = 0.0
    """When an entry first ended it. Later ones may remove more of its keys."""
    expired_at: float = math.inf
    """When the lease keeper ended it."""


class LeaseClocks:
    """Tracks when each lease may expire. A lease is identified by its id and its grant's index."""

    def __init__(self, referee: Referee, now: Callable[[], float]) -> None:
        self._referee, self._now = referee, now
        self._leases: dict[tuple[int, int], _Lease] = {}
        self._renewed_at: dict[int, float] = {}

    def applied(self, index: int, sent_at: float, is_of_keeper: bool) -> None:
        """Record that the command at *index*, sent at *sent_at*, was applied for the first time.

        It *is_of_keeper* if a node has sent it to end expired leases.
        """
        state = self._referee.states[index]
        for name in state["ended"] & self._leases.keys():
            self._leases[name].ended_at = self._leases[name].ended_at or self._now()
            if is_of_keeper and ttl_of(self._referee.states[index - 1], name[0]) > 0:
                self._leases[name].expired_at = self._now()
                self._require_kept(name)
        for lease_id, lease in state["leases"].items():
            if lease["granted"] == index:
                ttl = lease["ttl"]
                self._leases[lease_id, index] = _Lease(ttl, self._now(), sent_at + ttl)

    def may_be_renewed(self, lease_id: int) -> None:
        """Record that a leader has seen a renewal, whose response may be lost."""
        self._renewed_at[lease_id] = self._now()

    def answered(self, query: dict, seconds: float | None, index: int, sent_at: float) -> None:
        """Check a leader's response, at *index*, to a renewal or a query for the time left."""
        state, lease_id = self._referee.states[index], query["lease"]
        ttl = ttl_of(state, lease_id)
        is_possible = seconds is None or (
            seconds == ttl if query["do"] == "renew" else seconds <= ttl
        )
        require(
            is_possible and (ttl or seconds is None), "TtlIsTheModels", "{}: {}", query, seconds
        )
        if not ttl:
            return
        name = lease_id, state["leases"][lease_id]["granted"]
        lease = self._leases[name]
        if seconds is None:
            # A later leader may have renewed it while this answer was in flight.
            early = lease.promised_at <= sent_at and self._now() < lease.promised_until
            require(not early, "LeaseNeverExpiresEarly", "{} {} is said to be over", name, lease)
        else:
            lease.promised_until = max(lease.promised_until, sent_at + seconds)
            lease.promised_at = self._now()
            self._require_kept(name)

    def _require_kept(self, name: tuple[int, int]) -> None:
        lease = self._leases[name]
        is_kept = lease.promised_until <= lease.expired_at
        require(is_kept, "LeaseNeverExpiresEarly", "{} {}", name, lease)

    def revoked(self, index: int) -> None:
        """Check that the leases which the transaction at *index* revoked have no keys left."""
        leases = self._referee.state["leases"]
        ending = {(one, held["granted"]) for one, held in leases.items() if held["ending"]}
        left = self._referee.states[index]["ended"] & ending
        require(not left, "RevokedKeysAreGone", "{} at {}", left, index)

    def expire_soon(self, calm_since: float) -> bool:
        """Check that no lease is overdue, and return whether a short one has yet to expire.

        The cluster has been healthy, with the same leader, since *calm_since*.
        """
        state, soon = self._referee.state, False
        for lease_id, held in state["leases"].items():
            lease, ttl = self._leases[lease_id, held["granted"]], ttl_of(state, lease_id)
            since = max(
                calm_since, lease.granted_at, lease.ended_at, self._renewed_at.get(lease_id, 0.0)
            )
            late = self._now() - since - SLOWEST * ttl
            require(
                late <= LATE, "LeaseExpiresPromptly", "{} {}: {:.1f} s late", lease_id, held, late
            )
            soon = soon or ttl < 10
        return soon
