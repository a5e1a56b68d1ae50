"""Clocks may drift as far as is promised; one that drifts farther breaks leases, which is seen."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.schedule import Schedule
from jepsen_lite.targets.huffleraft.simulation.node import SimulatedNode
from jepsen_lite.targets.huffleraft.simulation.subprocesses import simulate_in_subprocess
from tests.bugs.canaries.context import CanaryRun
from tests.bugs.canaries.run import canary_plan, canary_schedule
from tests.bugs.canaries.schedules import (
    Play,
    lease_drift,
    sharing,
    silent_holder,
)


def with_clock(rate: float, play: Play) -> Callable[[Plan, Path], Schedule]:
    """*play*, where the clock of whoever leads first counts *rate* seconds in each."""

    async def drifting(run: CanaryRun) -> None:
        leader = run.cluster.nodes[await run.leader()]
        assert isinstance(leader, SimulatedNode)
        leader.clock.set_rate(rate, asyncio.get_running_loop().time())
        await play(run)

    return lambda _plan, _folder: canary_schedule(drifting)


reads_by_a_slow_clock = with_clock(0.3, lease_drift)
locks_by_a_quick_clock = with_clock(1.1, sharing(silent_holder))
locks_by_a_wrong_clock = with_clock(1.6, sharing(silent_holder))


@pytest.mark.long
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "schedule,accused",
    [
        ("reads_by_a_slow_clock", ["linearizable"]),
        ("locks_by_a_quick_clock", []),
        ("locks_by_a_wrong_clock", ["leases"]),
    ],
)
def test_leases_last_as_long_as_the_clock_of_the_leader_is_as_good_as_promised(
    tmp_path: Path, schedule: str, accused: list[str]
) -> None:
    plan = canary_plan(None, 1, simulated=True)

    asyncio.run(simulate_in_subprocess(plan, tmp_path, print, schedule=f"{__name__}:{schedule}"))

    results = check_run(tmp_path)
    wrong = [check.name for check in results.checks if check.valid is Verdict.FALSE]
    assert wrong == accused, results.checks
