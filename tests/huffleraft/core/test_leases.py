"""Tests of leader leases, which let a leader serve reads without contacting its followers.

A *round* is one exchange of heartbeats with a quorum, which confirms that the leader still leads.

A prefix in a test's name cites the rule that it checks: `test_6_4_1_` is section 6.4.1 of the Raft
dissertation, `test_w16_` is rule W16 of this project's contract for durability and reads, and
`test_o5_` is obligation O5 of a program that embeds the Raft core. docs/generated/rules.md states
each rule.
"""

from __future__ import annotations

from collections.abc import Iterable

import pytest

from huffleraft.core import (
    CancelTimer,
    ConfigurationRequested,
    Effect,
    Leader,
    Lease,
    Limits,
    ReadReady,
    ReadRequested,
    Received,
    Reminder,
    ResetTimer,
    Send,
    Server,
    TimeoutNow,
    Timer,
    TimerExpired,
    TransferRequested,
    recover,
)
from huffleraft.core.invariants import InvariantViolation, check_step
from huffleraft.scripts.cluster import addressed
from tests.huffleraft.core.building import (
    append,
    appended,
    durable,
    follower,
    leader,
    receive,
    refused,
    sent,
    take,
)

LEASES = Limits(lease=True)


def reading(ref: int) -> ReadRequested:
    """Return a read that may be served under a lease."""
    return ReadRequested((ref,), lease=True)


def holding() -> Server:
    """Return n1 as leader of term 2, with its no-op committed and a valid lease."""
    server, _ = receive(leader(term=1, limits=LEASES), appended("1:1", 2, term=2))
    server, _ = take(server, reading(100))
    server, _ = receive(server, appended("2:2", 2, term=2, round_=1))
    assert lease(server) == Lease(1, held=True)
    return server


def lease(server: Server) -> Lease | None:
    """Return the leader's lease."""
    assert isinstance(server.role, Leader)
    return server.role.lease


def timers(effects: Iterable[Effect]) -> list[Effect]:
    """Return the effects that start or cancel the lease timer."""
    return [one for one in effects if one in (ResetTimer(Timer.LEASE), CancelTimer(Timer.LEASE))]


def test_a_reminder_may_be_sent_before_the_lease_timer_starts_but_no_heartbeat() -> None:
    server, _ = receive(leader(term=1, limits=LEASES), appended("1:1", 2, term=2))
    for event in (reading(1), reading(2), TimerExpired(Timer.LEASE)):
        server, _ = take(server, event)

    # This rejection denies an acknowledged entry, and also ends the first round.
    event = Received(refused("2:2", "1:1", term=2, round_=1))
    new, (reminder, timer, heartbeat, *rest) = take(server, event)

    assert isinstance(reminder.message, Reminder)
    assert timer == ResetTimer(Timer.LEASE)
    with pytest.raises(InvariantViolation, match="LeaseBeforeRound"):
        check_step(server, event, new, (reminder, heartbeat, timer, *rest))


def test_6_4_1_a_leader_that_holds_a_lease_serves_reads_without_a_heartbeat_round() -> None:
    server, effects = take(holding(), reading(1))

    assert effects == (ReadReady(1),)
    assert server == holding()


def test_6_4_1_lease_reads_also_wait_for_the_first_commit_of_the_current_term() -> None:
    server, _ = take(leader(term=1, limits=LEASES), reading(1))
    server, _ = receive(server, appended("1:1", 1, term=2, round_=1))
    assert lease(server) == Lease(1, held=True)
    server, effects = take(server, reading(2))
    assert effects == ()

    server, _ = take(server, TimerExpired(Timer.HEARTBEAT))
    _, effects = receive(server, appended("2:2", 2, term=2, round_=1))

    assert [one for one in effects if isinstance(one, ReadReady)] == [ReadReady(1), ReadReady(2)]


def test_6_4_1_a_read_that_opts_out_of_the_lease_still_waits_for_a_heartbeat_round() -> None:
    _, effects = take(holding(), ReadRequested((1,)))

    assert ReadReady(1) not in effects
    assert len(sent(effects)) == 2


def test_w16_the_lease_timer_starts_before_the_heartbeats_are_sent() -> None:
    server, _ = receive(leader(term=1, limits=LEASES), appended("1:1", 2, term=2))

    server, effects = take(server, reading(1))

    assert [type(one) for one in effects] == [ResetTimer, Send, Send]
    assert timers(effects) == [ResetTimer(Timer.LEASE)]
    assert lease(server) == Lease(1)


def test_w16_a_leader_holds_a_lease_once_a_quorum_has_acknowledged_its_heartbeats() -> None:
    server, _ = receive(leader(term=1, limits=LEASES), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((1,)))
    server, _ = receive(server, appended("2:2", 2, term=2))
    assert lease(server) == Lease(1), "this response confirms no round"

    server, _ = receive(server, appended("2:2", 2, term=2, round_=1, source="n9"))
    assert lease(server) == Lease(1), "n9 is not a voter"
    server, _ = receive(server, appended("2:2", 2, term=2, round_=1))
    assert lease(server) == Lease(1, held=True)


def test_w16_later_heartbeat_rounds_do_not_restart_the_lease_timer() -> None:
    server, effects = take(holding(), ReadRequested((1,)))
    assert timers(effects) == []
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))
    assert timers(effects) == []
    assert lease(server) == Lease(1, held=True)


def test_w16_after_a_lease_expires_the_next_read_sends_heartbeats_to_acquire_a_new_one() -> None:
    server, effects = take(holding(), TimerExpired(Timer.LEASE))
    assert (lease(server), effects) == (None, ())

    server, effects = take(server, reading(1))
    assert ReadReady(1) not in effects
    assert timers(effects) == [ResetTimer(Timer.LEASE)]
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))
    assert ReadReady(1) in effects
    assert lease(server) == Lease(2, held=True)


def test_w16_a_configuration_change_cancels_the_lease() -> None:
    wanted = ConfigurationRequested(1, addressed(["n1", "n2", "n3"]), addressed(["n4"]))

    server, effects = take(holding(), wanted)

    assert lease(server) is None
    assert timers(effects) == [CancelTimer(Timer.LEASE)]
    server, effects = take(server, reading(2))
    assert ReadReady(2) not in effects


def test_w16_a_leader_that_leaves_an_only_voter_holds_no_lease() -> None:
    server, _ = take(holding(), ConfigurationRequested(1, addressed(["n2"]), ()))
    server, _ = receive(durable(server), appended("2:2", 3, term=2, round_=1))
    assert server.configuration.electors == ("n2",)

    server, _ = take(server, reading(2))
    server, effects = receive(server, appended("3:2", 4, term=2, round_=2))
    assert ReadReady(2) in effects

    _, effects = take(server, reading(3))
    assert ReadReady(3) not in effects, "n2 may have elected itself by now"


def test_w16_sending_timeout_now_disables_leases_for_the_rest_of_the_term() -> None:
    server, effects = take(holding(), TransferRequested(1, "n2"))
    assert TimeoutNow("n1", 2) in sent(effects)
    assert timers(effects) == [CancelTimer(Timer.LEASE)]

    server, _ = take(server, TimerExpired(Timer.TRANSFER))
    server, effects = take(server, reading(2))
    assert timers(effects) == []
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))
    assert ReadReady(2) in effects
    assert lease(server) is None


def test_w16_no_lease_read_is_served_before_an_entry_of_this_term_is_committed() -> None:
    server, _ = take(leader("1:1", "2:1", term=1, limits=LEASES), reading(1))
    server, effects = receive(server, refused("2:1", "1:1", term=2, round_=1))
    assert lease(server) == Lease(1, held=True)

    server, effects = take(server, reading(2))
    assert ReadReady(2) not in effects
    _, effects = receive(server, appended("1:1", 3, term=2))
    assert effects[-2:] == (ReadReady(1), ReadReady(2))


def test_w16_stepping_down_cancels_the_lease_timer() -> None:
    server, effects = receive(holding(), append("2:2", term=3, source="n3"))
    assert timers(effects) == [CancelTimer(Timer.LEASE)]
    assert take(server, TimerExpired(Timer.LEASE)) == (server, ())


def test_w16_no_lease_is_acquired_if_leases_are_disabled() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, effects = take(server, reading(1))
    assert timers(effects) == []
    server, effects = receive(server, appended("2:2", 2, term=2, round_=1))
    assert ReadReady(1) in effects
    assert ReadReady(2) not in take(server, reading(2))[1]


def test_w16_and_o5_a_restarted_server_starts_with_leader_stickiness() -> None:
    log = follower("1:1", "2:1", term=2).log
    entries = log.between(1, 2)
    server, effects = recover("n1", 2, LEASES, follower(term=2).vote, None, log.base, entries, 0)

    assert server.is_sticky
    assert ResetTimer(Timer.STICKINESS) in effects


def test_o5_a_single_voter_acquires_its_lease_immediately() -> None:
    """No other server can be elected, so the lease is safe without a round of heartbeats."""
    only, _ = take(holding(), ConfigurationRequested(1, addressed(["n1"]), force=True))
    server = durable(only)
    for prev, match in (("2:2", 3), ("3:2", 4)):
        server, _ = receive(server, appended(prev, match, term=2))
        server, _ = receive(server, appended(prev, match, term=2, source="n3"))
        server = durable(server)
    server, effects = take(server, reading(5))
    assert ReadReady(5) in effects
    assert lease(server) == Lease(2, held=True)
