"""The deadlines and the durations of the core's timers.

A prefix in a test's name cites the rule that it checks: `test_o4_` is obligation O4 of a program
that embeds the Raft core. docs/generated/rules.md states each rule.
"""

import pytest

from huffleraft.core import Leader, Timer
from huffleraft.driver import DiskImage, Driver, Timing
from huffleraft.driver.timers import NEVER, Timers


def running():
    timers = Timers()
    timers.set(Timer.ELECTION, 10.9)
    timers.set(Timer.STICKINESS, 10.6)
    timers.set(Timer.HEARTBEAT, 10.1)
    return timers


def test_timers_expire_in_the_order_of_their_deadlines():
    timers = running()
    expired = [(timers.earliest, timers.pop_earliest()) for _ in range(3)]
    assert expired == [(10.1, Timer.HEARTBEAT), (10.6, Timer.STICKINESS), (10.9, Timer.ELECTION)]
    assert timers.earliest == NEVER


def test_o4_a_timer_that_is_reset_or_cancelled_loses_its_old_deadline():
    timers = running()
    timers.set(Timer.HEARTBEAT, 20.4)
    assert timers.earliest == 10.6
    timers.cancel(Timer.STICKINESS)
    assert (timers.earliest, timers.pop_earliest()) == (10.9, Timer.ELECTION)
    assert timers.earliest == 20.4


def test_o5_election_timeouts_are_random_and_leader_stickiness_lasts_for_their_minimum():
    timing = Timing(election_min=0.5, election_max=0.7, clock_drift=0.2)
    assert {one: timing.duration(one, lambda low, high: (low + high) / 2) for one in Timer} == {
        Timer.ELECTION: 0.6,
        Timer.STICKINESS: 0.5,
        Timer.TRANSFER: 0.5,
        Timer.LEASE: 0.4,
        Timer.CHECK_QUORUM: 0.7,
        Timer.HEARTBEAT: 0.1,
    }


@pytest.mark.parametrize("wrong", [{"heartbeat": 1}, {"election_max": 0.5}, {"clock_drift": 0}])
def test_o5_invalid_timing_settings_are_rejected(wrong):
    with pytest.raises(ValueError, match="O5"):
        Timing(**wrong)


def test_the_only_voter_campaigns_at_once_and_keeps_the_usual_heartbeat():
    driver = Driver(DiskImage.new("n1", {"n1": "a"}).next_boot(), 0)
    driver.tick(0)
    driver.written(driver.next_batch())
    driver.tick(0)
    assert isinstance(driver.server.role, Leader)
    assert driver.deadline == 0.1
