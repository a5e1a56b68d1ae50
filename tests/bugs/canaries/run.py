"""Run one canary, and decide whether the expected check caught its planted bug."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.disks.client import why_unavailable
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.results import Results
from jepsen_lite.targets.huffleraft.cluster.config import RATE_MAX
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import NONE, PLANTED_BUGS
from jepsen_lite.targets.huffleraft.run import perform
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule
from jepsen_lite.targets.huffleraft.simulation.subprocesses import simulate_in_subprocess
from jepsen_lite.targets.huffleraft.workload.places import shared_count
from tests.bugs.canaries.context import PROCESSES_PER_NODE, CanaryRun
from tests.bugs.canaries.schedules import SCHEDULES

NODES: Final = 5
SCHEDULE_SECONDS: Final = 170.0
"""The time limit for a schedule. After this time, the cluster is assumed to be stuck."""

FINISH_SECONDS: Final = 8.0
FINAL_READ_SECONDS: Final = 8.0


async def run_canary(name: str, seed: int, folder: Path, *, simulated: bool = False) -> Results:
    """Run the canary *name* in *folder*, and return the results of the checks.

    The nodes are real processes unless *simulated* is true. Exceptions from `perform`,
    `simulate_in_subprocess` and `check_run` propagate.
    """
    plan = canary_plan(name, seed, simulated=simulated)
    if simulated:
        await simulate_in_subprocess(
            plan, folder, lambda _: None, schedule=f"{__name__}:build_schedule"
        )
    else:
        await perform(plan, folder, Progress(), build_schedule(plan, folder))
    return check_run(folder)


def why_skipped(name: str, *, simulated: bool) -> str | None:
    """Return why the canary *name* cannot be run here, or None if it can."""
    if not PLANTED_BUGS[name].needs_power_loss:
        return None
    return "simulated nodes cannot lose power" if simulated else why_unavailable()


def canary_plan(name: str | None, seed: int, *, simulated: bool) -> Plan:
    """Return the plan for a run of the canary *name*."""
    bug = PLANTED_BUGS.get(name or NONE.name, NONE)
    return Plan(
        seed=seed,
        nodes=NODES,
        plant=name,
        simulated=simulated,
        power_loss=bug.needs_power_loss or name == NONE.name,
        # A lower rate would shorten the snapshot interval. Use the maximum rate, so that nodes take
        # snapshots no more often than in an ordinary run.
        rate=RATE_MAX,
        faults_seconds=0,
        # Do not poll for state hashes. Computing a hash flushes the state machine to disk. With a
        # planted bug that delays log writes, the stored state would then be ahead of the stored
        # log, and the node would correctly refuse to restart. If that happened on three of the five
        # nodes, the final reads would have no quorum.
        hash_every=None,
        finish_seconds=FINISH_SECONDS,
        final_read_seconds=FINAL_READ_SECONDS,
    )


def build_schedule(plan: Plan, _folder: Path) -> Schedule:
    """Return the schedule that triggers the planted bug named in *plan*."""
    assert plan.plant is not None, "a canary plants a bug, or `none` for the control"
    repeat = f"python -m {__package__} --simulated --only {plan.plant} --seed {plan.seed}"
    schedule = canary_schedule(SCHEDULES[plan.plant])
    return replace(schedule, repeat=repeat) if plan.simulated else schedule


def canary_schedule(play: Callable[[CanaryRun], Awaitable[None]]) -> Schedule:
    """Wrap the scenario *play* in a `Schedule` that creates its clients and limits its duration."""

    async def schedule(context: RunContext) -> None:
        limit = context.cluster.slowed(SCHEDULE_SECONDS)
        try:
            async with asyncio.timeout(limit), CanaryRun.of(context) as run:
                await play(run)
        except TimeoutError:
            raise ClusterNotReady(f"the schedule did not finish within {limit:g} s") from None

    return Schedule(PROCESSES_PER_NODE * NODES + shared_count(NODES), schedule)


def problem_with(name: str, results: Results) -> str | None:
    """Explain why the canary *name* failed, given its *results*. Return None if it passed."""
    bug = PLANTED_BUGS[name]
    if bug.check is None:
        failed = [one for one in results.checks if one.valid is not Verdict.TRUE]
        return "; ".join(f"{one.name} {one.valid.value}: {one.message}" for one in failed) or None
    if all(one.name != bug.check for one in results.checks):  # It appears only if it fails.
        return f"{bug.check} is not false: {results.headline}"
    check = results.check(bug.check)
    if check.valid is Verdict.FALSE:
        return None
    return f"{bug.check} is {check.valid.value}, not false: {check.message}"
