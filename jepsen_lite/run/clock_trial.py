"""Try a target under libfaketime with unchanged clocks, before a run changes them.

libfaketime breaks some programs. Whatever goes wrong in the trial is therefore blamed on it: the
run continues without the library, and reports that clocks were not tested.
"""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final

from jepsen_lite.errors import TargetError
from jepsen_lite.history import MalformedHistory
from jepsen_lite.machine.clocks.node_clocks import Clocks, open_clocks
from jepsen_lite.machine.clocks.self_test import why_broken
from jepsen_lite.machine.clocks.servers import has_loaded
from jepsen_lite.machine.cluster import ClusterNotReady, NodeNotStarted, clean, left_behind
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stages import Run, unless_stopped
from jepsen_lite.run_checks import check_run
from jepsen_lite.run_checks.record import STOPPED
from jepsen_lite.support.folders import CLOCK_TRIAL

TRIAL_SECONDS: Final = 2.0
POLL_SECONDS: Final = 0.2


@asynccontextmanager
async def tried_clocks(
    plan: RunPlan,
    new_run: Callable[[RunPlan, Clocks], Run[Any]],
    run_folder: Path,
    progress: Progress,
) -> AsyncIterator[Clocks]:
    """Yield the clocks for a run of *plan*, after a trial that *new_run* creates.

    If the trial fails, the clocks have a `problem`, and the trial's folder is kept.
    """
    short = replace(plan, faults=("none",), time_limit=TRIAL_SECONDS, crash_model=None, replay=None)
    with open_clocks() as clocks:
        progress.phase = "trying libfaketime with unchanged clocks"
        problem = await asyncio.to_thread(why_broken, clocks)
        if problem is None:
            trying = _try_target(clocks, partial(new_run, short, clocks), run_folder / CLOCK_TRIAL)
            problem = await unless_stopped(trying, progress.stop)
        else:
            clocks.problem_code = GapCode.MACHINE_CANNOT
        clocks.problem = STOPPED if problem is None else problem or clocks.problem
        progress.phase = "starting"
        yield clocks


def announce_problem(clocks: Clocks | None, progress: Progress) -> None:
    """Print why the *clocks* will not be tested, if they have a problem."""
    if clocks and clocks.problem and not progress.stop.is_set():
        progress.say(f"clocks will not be tested, because {clocks.problem}")


async def _try_target(clocks: Clocks, new_trial: Callable[[], Run[Any]], folder: Path) -> str:
    """Return why the target does not work under libfaketime, or ""."""
    found = asyncio.Event()
    watching = asyncio.create_task(_watch_for_jemalloc(folder, found))
    try:
        failure = await unless_stopped(_perform(new_trial, folder), found)
    finally:
        watching.cancel()
    if failure is None:
        shutil.rmtree(folder, ignore_errors=True)
        clocks.replaces_malloc = True
        failure = await _perform(new_trial, folder)
    if not failure:
        shutil.rmtree(folder, ignore_errors=True)
        return ""
    return (
        f"the target failed under libfaketime with unchanged clocks ({failure.rstrip('.')}); "
        f"the logs are in the run's folder, in {CLOCK_TRIAL}/nodes"
    )


async def _perform(new_trial: Callable[[], Run[Any]], folder: Path) -> str:
    """Perform and check a trial. Return what went wrong, or ""."""
    folder.mkdir(exist_ok=True)  # noqa: ASYNC240
    try:
        await new_trial().perform(folder, Progress())
        results = await asyncio.to_thread(check_run, folder)
    except (TargetError, ClusterNotReady, NodeNotStarted, MalformedHistory) as error:
        return str(error).partition("\n")[0]
    finally:
        clean(folder)
    return next((check.message for check in results.checks if _shows_failure(check)), "")


def _shows_failure(check: Check) -> bool:
    """Return whether *check* failed for another reason than that the trial is short."""
    if check.name == "load":
        return not check.details["handled"]
    is_vital = check.name in {"alive", "recovery", "final"}
    return check.valid is Verdict.FALSE or (is_vital and check.valid is Verdict.UNKNOWN)


async def _watch_for_jemalloc(folder: Path, found: asyncio.Event) -> None:
    """Set *found* once a node has loaded jemalloc.

    jemalloc reads the clock while it starts, and libfaketime then allocates memory. They deadlock.
    """
    while not found.is_set():
        await asyncio.sleep(POLL_SECONDS)
        if any(has_loaded(one.pid, "/libjemalloc") for one in left_behind(folder)):
            found.set()
