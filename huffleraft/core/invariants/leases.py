"""Invariants of leases, which let a leader assume that no other server leads.  §6.4.1, W16"""

from __future__ import annotations

from huffleraft.core.effects import CancelTimer, Effect, ResetTimer, Send
from huffleraft.core.events import Event, TimerExpired
from huffleraft.core.invariants.membership import decides
from huffleraft.core.invariants.violation import require
from huffleraft.core.messages import TimeoutNow
from huffleraft.core.state import Leader, Lease, Server
from huffleraft.core.types import Timer


def leases_are_right(old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
    """Check all lease invariants for one step."""
    before, lease = _lease(old), _lease(new)
    _transfers_end_leases(old, new, effects)
    require(lease is None or new.limits.lease, "LeaseIsWanted", "{} has {}", new.id, lease)
    if lease is None:
        _timer_ends_with_it(before, event, effects)
        return
    if before is None or lease.round != before.round:
        _timer_starts_before_the_round(old, lease, effects)
    else:
        _it_goes_on(old, event, new, effects)
    if lease.held:
        _a_quorum_is_loyal(new, lease)


def _lease(server: Server) -> Lease | None:
    return server.role.lease if isinstance(server.role, Leader) else None


def _transfers_end_leases(old: Server, new: Server, effects: tuple[Effect, ...]) -> None:
    """Check that a leader that has sent TimeoutNow holds no lease for the rest of its term."""
    if not isinstance(new.role, Leader) or not new.limits.lease:
        return
    told = any(isinstance(one, Send) and isinstance(one.message, TimeoutNow) for one in effects)
    barred = isinstance(old.role, Leader) and not old.role.may_lease
    require(
        not (new.role.may_lease and (told or barred)) and (new.role.may_lease or not _lease(new)),
        "NoLeaseAfterTimeoutNow",
        "{} has {}, though somebody was told to campaign",
        new.id,
        new.role.lease,
    )


def _timer_ends_with_it(before: Lease | None, event: Event, effects: tuple[Effect, ...]) -> None:
    """Check that a lease that ends early cancels its timer.  The next lease starts a new one."""
    fired = event == TimerExpired(Timer.LEASE)
    require(
        before is None or fired or CancelTimer(Timer.LEASE) in effects,
        "LeaseTimerEnds",
        "{} ends at {} and its timer runs",
        before,
        event,
    )


def _timer_starts_before_the_round(old: Server, lease: Lease, effects: tuple[Effect, ...]) -> None:
    """Check that the lease timer starts before the round's requests are sent.

    A follower's period of leader stickiness starts when it responds, so the timer must start
    earlier than that.
    """
    begun = old.role.reads.begun if isinstance(old.role, Leader) else 0
    first_send = next(
        (place for place, one in enumerate(effects) if isinstance(one, Send)), len(effects)
    )
    started = ResetTimer(Timer.LEASE) in effects[:first_send]
    require(
        started and lease.round > begun,
        "LeaseBeforeRound",
        "{} is sought after round {}, with {}",
        lease,
        begun,
        effects,
    )


def _it_goes_on(old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
    """Check that a continuing lease keeps the same timer and the same configuration."""
    require(
        old.configuration == new.configuration,
        "LeaseEndsWithItsConfiguration",
        "{} has {} under {}",
        new.id,
        _lease(new),
        new.configuration,
    )
    require(
        event != TimerExpired(Timer.LEASE) and ResetTimer(Timer.LEASE) not in effects,
        "LeaseEndsWithItsTimer",
        "{} has {} after {}, with {}",
        new.id,
        _lease(new),
        event,
        effects,
    )


def _a_quorum_is_loyal(new: Server, lease: Lease) -> None:
    """Check that a current quorum has answered a round that started after the lease timer did."""
    assert isinstance(new.role, Leader)
    answered = {peer for peer, one in new.role.progress if one.read_round >= lease.round}
    require(
        decides(new.configuration, {new.id, *answered}),
        "LeaseByQuorum",
        "{} was answered by {}",
        lease,
        sorted(answered),
    )
