"""Promises not to vote, on which a leader's lease rests. §6.4.1, O5

The core assumes that every server's stickiness outlasts the leader's lease. That is false while
the members' timeouts are being changed, so each member states how long its stickiness lasts.
"""

from __future__ import annotations

from huffleraft.core import Leader, Limits, NodeId, Server
from huffleraft.driver.timers import NEVER, Timing


def promise_of(timing: Timing, limits: Limits) -> float:
    """Return what a server with these settings promises. Without leases, it promises nothing."""
    return timing.election_min if limits.lease else 0.0


class Promises:
    """Remembers whose acknowledgements cannot support this server's lease."""

    def __init__(self, timing: Timing) -> None:
        self._needed = timing.election_min
        self._distrusted_until: dict[NodeId, float] = {}
        self.assumes_equal_timing = True
        """Whether a peer that has stated no promise is taken to promise enough."""

    def note(self, peer: NodeId, seconds: float, now: float) -> None:
        """Record that the messages of *peer* now come with a promise of *seconds*."""
        if not seconds >= self._needed:
            self._distrusted_until[peer] = NEVER
        elif self._distrusted_until.get(peer) == NEVER:
            # The present lease may rest on one of its earlier acknowledgements.
            self._distrusted_until[peer] = now + self._needed
        else:
            self._distrusted_until.setdefault(peer, -NEVER)

    def is_lease_unfounded(self, server: Server, now: float) -> bool:
        """Whether the core holds a lease that no quorum has promised to respect."""
        role = server.role
        if not (isinstance(role, Leader) and role.lease and role.lease.held):
            return False
        unstated = now if self.assumes_equal_timing else NEVER
        promised = {
            peer
            for peer, progress in role.progress
            if progress.read_round >= role.lease.round
            and now >= self._distrusted_until.get(peer, unstated)
        }
        return not server.configuration.is_quorum({server.id, *promised})
