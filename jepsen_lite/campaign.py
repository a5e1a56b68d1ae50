"""Many simulated runs, one seed after another: what failed, and what never happened in any of them.

    async with Campaign(folder, 1, jobs=2, make_plan=plan_of) as campaign:
        await campaign.go_on(seconds=600)
    print(*summary(campaign.runs).lines)

Its folder has a line for each run, so that a campaign goes on where it was left, and the run
folder of the first failure of each kind.
"""

from __future__ import annotations

import asyncio
import multiprocessing
import shutil
import signal
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.folders import new_temporary_folder
from jepsen_lite.jsonl import Lines, read_lines
from jepsen_lite.nemeses import read_faults
from jepsen_lite.nemeses.journal import FILE as FAULTS
from jepsen_lite.plan import Plan, command
from jepsen_lite.randomness import dice
from jepsen_lite.simulation.apart import SimulationFailed, Simulations
from jepsen_lite.simulation.figures import Figures
from jepsen_lite.simulation.rare_events import EXPECTED_HOURS
from jepsen_lite.verdict import Verdict, listed
from jepsen_lite.verdicts import check_run
from jepsen_lite.verdicts.run_data import HISTORY

FILE: Final = "campaign.jsonl"

SIZES: Final = (3, 3, 5)
"""Nodes of a cluster, drawn by the seed: most that can happen to five can happen to three."""
RATES: Final = (5.0, 10.0, 20.0)
"""Operations a second, drawn likewise.  Few, since it is the faults that differ between runs; and a
quiet cluster comes to other states than a busy one."""

HARNESS: Final = "harness"
"""What has failed where a run has no verdict: a mistake of ours."""
SAID_MAX: Final = 300


class FinishedRun(msgspec.Struct, frozen=True, kw_only=True):
    """What is known of one run.  `failed` and `unknown` have the messages of such checks."""

    seed: int
    command: str
    """What does it once more."""
    operations: int = 0
    faults: int = 0
    figures: Figures = Figures()
    failed: dict[str, str] = {}
    unknown: dict[str, str] = {}


def plan_of(
    seed: int, faults_seconds: float = 50.0, plant: str | None = None, *, values: bool = False
) -> Plan:
    """The run of a campaign that has this *seed*."""
    return Plan(
        seed=seed,
        nodes=dice(seed, "size").choice(SIZES),
        faults_seconds=faults_seconds,
        rate=dice(seed, "rate").choice(RATES),
        plant=plant,
        simulated=True,
        values=values,
    )


class Campaign(AbstractAsyncContextManager["Campaign"]):
    """One that goes on in *folder*, or begins there with *first_seed*; *jobs* runs at a time.

    All plans that *make_plan* makes of seeds have the same bug planted, or none, and the same
    `values`.
    """

    def __init__(
        self, folder: Path, first_seed: int, jobs: int, make_plan: Callable[[int], Plan]
    ) -> None:
        self.runs = list(read_lines(folder / FILE, FinishedRun))
        self._next = max((run.seed for run in self.runs), default=first_seed - 1) + 1
        self._folder = folder
        self._jobs = jobs
        self._make_plan = make_plan
        self._lines = Lines(folder / FILE)
        plan = make_plan(self._next)
        self._simulations = Simulations(plan.plant, values=plan.values)
        self._judges = ProcessPoolExecutor(
            jobs,
            multiprocessing.get_context("spawn"),
            initializer=signal.signal,
            initargs=(signal.SIGINT, signal.SIG_IGN),  # this process tells them when to end
        )

    async def __aexit__(self, *_: object) -> None:
        await self._simulations.close()
        self._judges.shutdown()
        self._lines.close()

    async def go_on(self, seconds: float, tell: Callable[[str], None] = lambda _: None) -> None:
        """Do one run after another; none begins after so many *seconds*.  *tell* hears of each."""
        end = time.monotonic() + seconds

        async def work() -> None:
            while time.monotonic() < end:
                seed, self._next = self._next, self._next + 1
                run = await self._run(self._make_plan(seed))
                self.runs.append(run)
                self._lines.append(run)
                tell(summary(self.runs).lines[0])

        async with asyncio.TaskGroup() as tasks:
            for _ in range(self._jobs):
                tasks.create_task(work())

    def kept(self, seed: int) -> Path:
        """Where the folder of that run is, if it was kept."""
        return self._folder / str(seed)

    async def _run(self, plan: Plan) -> FinishedRun:
        folder = new_temporary_folder("campaign")
        try:
            await self._simulations.run(plan, folder)
            loop = asyncio.get_running_loop()
            run = await loop.run_in_executor(self._judges, judge, plan, folder)
            if run.failed.keys() - {check for one in self.runs for check in one.failed}:
                shutil.copytree(folder, self.kept(plan.seed))
        except (SimulationFailed, OSError, ValueError) as failure:  # the next may do better
            said = str(failure).strip()[-SAID_MAX:]
            return FinishedRun(seed=plan.seed, command=command(plan), failed={HARNESS: said})
        finally:
            shutil.rmtree(folder, ignore_errors=True)
        return run


def judge(plan: Plan, folder: Path) -> FinishedRun:
    """What the run in *folder* has shown."""
    checks = check_run(folder).checks
    return FinishedRun(
        seed=plan.seed,
        command=command(plan),
        operations=(folder / HISTORY).read_bytes().count(b'"type":"invoke"'),
        faults=len(read_faults(folder / FAULTS)),
        figures=Figures.read(folder),
        failed={one.name: one.message for one in checks if one.valid is Verdict.FALSE},
        unknown={one.name: one.message for one in checks if one.valid is Verdict.UNKNOWN},
    )


@dataclass(frozen=True, slots=True)
class Summary:
    """What a campaign has shown, in lines, and its verdict."""

    valid: Verdict
    lines: tuple[str, ...]


def summary(runs: Sequence[FinishedRun]) -> Summary:
    """One line for all, for each kind of failure, and for what never happened."""
    hours = sum(run.figures.seconds for run in runs) / 3600
    cpu = sum(run.figures.cpu_seconds for run in runs) / 60
    done = (
        f"{len(runs)} runs, {hours:.2f} simulated hours in {cpu:.1f} minutes of CPU; "
        f"{sum(run.operations for run in runs):,} operations, "
        f"{sum(run.faults for run in runs):,} faults"
    )
    lines = [done]
    valid = Verdict.TRUE if runs else Verdict.UNKNOWN
    for verdict, of in ((Verdict.FALSE, "failed"), (Verdict.UNKNOWN, "unknown")):
        kinds = Counter(check for run in runs for check in getattr(run, of))
        for check, count in kinds.most_common():
            first = min((run for run in runs if check in getattr(run, of)), key=_seed)
            said = " ".join(getattr(first, of)[check].split())
            lines += [
                f"{check} {verdict.value} in {count} of {len(runs)} runs: {said}",
                f"    once more: {first.command}",
            ]
            valid = Verdict.worst((valid, verdict))
    happened = Counter(event for run in runs for event in run.figures.rare_events)
    never = [event for event in EXPECTED_HOURS if not happened[event]]
    if never:
        lines.append(f"never happened: {listed(never, len(never))}")
    if late := [event for event in never if hours >= EXPECTED_HOURS[event]]:
        lines.append(f"expected in so many hours, and missing: {listed(late, len(late))}")
        valid = Verdict.worst((valid, Verdict.UNKNOWN))
    return Summary(valid, tuple(lines))


def _seed(run: FinishedRun) -> int:
    return run.seed
