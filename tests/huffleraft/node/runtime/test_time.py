"""Deadlines, the alarm, the clock, and the settings that govern them."""

from __future__ import annotations

from dataclasses import dataclass

import anyio
import pytest

from huffleraft.core import Limits
from huffleraft.driver.timers import NEVER
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.runtime.clock import Alarm, BoottimeClock
from huffleraft.node.runtime.requests.deadlines import Deadlines
from huffleraft.node.runtime.requests.pending import Answer, LocalRequest
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.settings import NodeSettings
from huffleraft.raftstore.lifecycle.opening import check_clock
from tests.huffleraft.node.runtime.harness import (
    TIMEOUT,
)


@pytest.mark.parametrize("drift", [0.0, 1.0, -0.1, float("nan")])
def test_a_clock_drift_outside_0_to_1_is_refused(drift: float) -> None:
    with pytest.raises(ValueError, match="clock_drift"):
        NodeSettings(clock_drift=drift)


def test_leases_can_only_be_enabled_through_lease_reads() -> None:
    with pytest.raises(ValueError, match="set lease_reads alone"):
        NodeSettings(limits=Limits(lease=True))


def test_leases_are_refused_without_a_clock_that_runs_during_suspend() -> None:
    check_clock(NodeSettings(lease_reads=True), runs_in_sleep=True)
    check_clock(NodeSettings(lease_reads=False), runs_in_sleep=False)
    with pytest.raises(ConfigurationInvalid, match="lease_reads is set, but this system has no"):
        check_clock(NodeSettings(lease_reads=True), runs_in_sleep=False)


@dataclass
class Wait:
    finished: bool = False


def test_deadlines_expire_late_by_one_bucket_at_most_and_never_early() -> None:
    deadlines: Deadlines[Wait] = Deadlines()
    waits = [Wait() for _ in range(100)]
    for number, wait in enumerate(waits):
        deadlines.add(5.0 + number / 1000, wait)

    assert list(deadlines.take_due(4.999)) == []
    expired = {id(wait) for wait in deadlines.take_due(5.05)}
    assert expired <= {id(wait) for wait in waits[:51]}
    assert expired >= {id(wait) for wait in waits[:30]}
    expired |= {id(wait) for wait in deadlines.take_due(5.12)}
    assert len(expired) == 100
    assert deadlines.next_due == NEVER


def test_a_finished_request_does_not_expire() -> None:
    deadlines: Deadlines[Wait] = Deadlines()
    answered, waiting = Wait(finished=True), Wait()
    deadlines.add(1.0, answered)
    deadlines.add(1.0, waiting)

    assert list(deadlines.take_due(2.0)) == [waiting]


@pytest.mark.long
def test_a_finished_request_is_not_kept_until_a_distant_deadline() -> None:
    deadlines: Deadlines[Wait] = Deadlines()
    waiting = [Wait() for _ in range(10)]
    for wait in waiting:
        deadlines.add(300.0, wait)
    for number in range(100_000):
        deadlines.add(200.0 + number / 1000, Wait(finished=True))
        assert len(deadlines) <= 10_000

    assert list(deadlines.take_due(301.0)) == waiting
    assert (len(deadlines), deadlines.next_due) == (0, NEVER)


@pytest.mark.anyio
async def test_the_alarm_follows_an_earlier_deadline_and_fires_once() -> None:
    clock, wakeup = BoottimeClock(), Wakeup()
    alarm = Alarm(clock, wakeup, lambda: due)
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(alarm.run)
            alarm.set(clock.now() + 3600)
            await anyio.lowlevel.checkpoint()
            due = clock.now() + 0.02
            alarm.set(due)
            await wakeup.wait()
            assert clock.now() >= due
            assert not wakeup._set
            tasks.cancel_scope.cancel()


@pytest.mark.anyio
async def test_wakeups_before_a_wait_are_remembered_as_one() -> None:
    wakeup = Wakeup()
    wakeup.set()
    wakeup.set()
    with anyio.fail_after(TIMEOUT):
        await wakeup.wait()
    with anyio.move_on_after(0) as scope:
        await wakeup.wait()
    assert scope.cancelled_caught


def test_the_clock_does_not_go_back() -> None:
    clock = BoottimeClock()
    times = [clock.now() for _ in range(1000)]
    assert times == sorted(times)


@pytest.mark.parametrize(
    "wrong, message",
    [
        ({"heartbeat": 0}, "heartbeat is 0; it must be a number above 0"),
        ({"election_min": float("nan")}, "election_min is nan"),
        ({"heartbeat": 0.6}, "must be shorter than the minimum election timeout"),
        ({"election_min": 2.0}, "give the lower one first"),
        ({"redial_min": 9.0}, "reconnect delay's bounds"),
        ({"link_idle": 15.0}, "idle connections will be closed"),
    ],
)
def test_invalid_settings_are_refused_with_a_reason(wrong: dict[str, float], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        NodeSettings(**wrong)  # type: ignore[arg-type]


# Futures.


@pytest.mark.anyio
async def test_a_result_is_returned_whether_it_is_set_before_or_after_the_wait() -> None:
    early, late = LocalRequest(b"", Kind.WRITE, 0), LocalRequest(b"", Kind.WRITE, 0)
    first, second, third = (Answer(b"", index, 1) for index in (1, 2, 3))
    waited = []

    async def wait() -> None:
        waited.append(await late.outcome)

    early.conclude(first)
    with anyio.fail_after(TIMEOUT):
        assert await early.outcome == first
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(wait)
            await anyio.lowlevel.checkpoint()
            late.conclude(second)
            late.conclude(third)
    assert waited == [second]


@pytest.mark.anyio
async def test_a_result_may_come_after_its_waiter_was_cancelled() -> None:
    request = LocalRequest(b"", Kind.READ, 0)
    with anyio.move_on_after(0) as scope:
        await request.outcome
    assert scope.cancelled_caught
    request.ready()
    request.conclude(Answer(b"", 1, 1))
