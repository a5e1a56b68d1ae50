"""Leader leases, which let a leader serve reads without a round of heartbeats. §6.4.1, W16

After a server acknowledges a heartbeat, it ignores vote requests for at least a minimum election
timeout (leader stickiness, §4.2.3). Suppose that a quorum acknowledges a round of heartbeats. Then
no other leader can be elected until a minimum election timeout after that round was sent. That
period is the lease. The leader makes it slightly shorter to allow for clock drift.

The lease timer is never restarted while it is running. A lease ends when its timer expires, and the
next round of heartbeats starts the next lease. Any configuration change ends the lease early,
because the servers that acknowledged the round may not be a quorum of the new configuration. Once a
leader has sent TimeoutNow, it holds no lease for the rest of its term, because that message
overrides stickiness and may arrive at any time. Nor does a leader hold a lease once another server
is the only voter, because an only voter may campaign without waiting for its stickiness to end.
"""

from __future__ import annotations

from huffleraft.core.effects import CancelTimer, Effect, ResetTimer
from huffleraft.core.state import Leader, Lease, ReadRound, Server, Transition
from huffleraft.core.types import Ref, Timer, replace


def by_lease(server: Server, refs: tuple[Ref, ...]) -> ReadRound:
    """Return a `ReadRound` for the reads *refs*, confirmed by the lease instead of by heartbeats.

    The `ReadRound` reuses the number of the round that established the lease. Like every read
    index, its read index is at least the index of this term's first entry.
    """
    role = server.role
    assert isinstance(role, Leader), "only a leader has a lease"
    assert role.lease is not None, "the leader must hold a lease"
    return ReadRound(role.lease.round, max(server.commit_index, role.term_start), refs)


def keep_lease(old: Server, server: Server) -> Transition:
    """Update the lease at the end of a leader's step.

    A configuration change ends the lease. If the leader has no lease and this step starts a round
    of heartbeats, the lease timer is started before the heartbeats are sent. The leader holds the
    lease once a quorum has acknowledged that round.

    Spec: ``HoldsLease``.
    """
    role = server.role
    if not isinstance(role, Leader) or not server.limits.lease:
        return server, ()
    lease, effects = role.lease, list[Effect]()
    if lease is not None and server.configuration != old.configuration:
        lease = None
        effects.append(CancelTimer(Timer.LEASE))
    if lease is None and role.may_lease and _round_started_since(old, role):
        lease = Lease(role.reads.begun)
        effects.append(ResetTimer(Timer.LEASE))
    if lease is not None and not lease.held and _has_quorum(server, role, lease):
        lease = replace(lease, held=True)
    if lease == role.lease:
        return server, ()
    return replace(server, role=replace(role, lease=lease)), tuple(effects)


def _round_started_since(old: Server, role: Leader) -> bool:
    """Whether this step starts a new round of heartbeats for reads."""
    begun_before = old.role.reads.begun if isinstance(old.role, Leader) else 0
    return role.reads.begun > begun_before


def _has_quorum(server: Server, role: Leader, lease: Lease) -> bool:
    electors = server.configuration.electors
    if len(electors) == 1 and server.id not in electors:
        return False
    answered = {peer for peer, progress in role.progress if progress.read_round >= lease.round}
    return server.configuration.is_quorum({server.id, *answered})


def disable_lease(server: Server) -> Transition:
    """End the lease, and forbid new leases in this term, because TimeoutNow is being sent."""
    role = server.role
    assert isinstance(role, Leader), "only a leader sends TimeoutNow"
    if not server.limits.lease:
        return server, ()
    cancel_timer = (CancelTimer(Timer.LEASE),) if role.lease else ()
    return replace(server, role=replace(role, lease=None, may_lease=False)), cancel_timer


def lease_expired(server: Server) -> Transition:
    """Drop the expired lease.  The next round starts another."""
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    return replace(server, role=replace(role, lease=None)), ()
