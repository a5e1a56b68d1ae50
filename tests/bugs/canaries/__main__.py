"""Run the canaries, and print a one-line result for each.

If a canary fails, its run folder is kept for inspection.
"""

from __future__ import annotations

import argparse
import asyncio
import secrets
import shutil
import sys
import time
import traceback
from pathlib import Path

from rich.console import Console

from jepsen_lite.machine.cleanup import kill_leftovers, watchdog
from jepsen_lite.report.page import write_report
from jepsen_lite.support.exits import INTERRUPTED
from jepsen_lite.support.folders import TRACEBACK, new_temporary_folder
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.bugs.canaries.run import problem_with, run_canary, why_skipped
from tests.bugs.canaries.schedules import SCHEDULES


def run_one(name: str, seed: int, folder: Path, *, simulated: bool = False) -> tuple[bool, str]:
    """Run the canary *name*. Return whether it passed, and a one-line summary."""
    try:
        with watchdog(folder):
            results = asyncio.run(run_canary(name, seed, folder, simulated=simulated))
    except Exception as failure:  # noqa: BLE001  # summarize it, and save the traceback
        (folder / TRACEBACK).write_text(traceback.format_exc())
        summary = " ".join(str(failure).split())
        return False, f"a bug in jepsen-lite: {type(failure).__name__}: {summary}"
    problem = problem_with(name, results)
    if problem is not None:
        return False, f"FAILED: {problem}"
    check = PLANTED_BUGS[name].check
    if check is None:
        return True, "control passed: every check is true"
    return True, f"caught by {check}: {results.check(check).message}"


def _describe_location(folder: Path) -> str:
    """Write the run's report, and return a message that gives the report's path.

    If the harness crashed, the message gives the path of the run folder instead.
    """
    if (folder / TRACEBACK).exists():
        return f"the traceback and logs are in {folder}"
    return f"report: {write_report(folder).as_uri()}"


def main() -> int:
    """Run the canaries. Return 0 if every bug was caught and the run without a bug passed."""
    parser = argparse.ArgumentParser(
        prog="canaries",
        description="Run each planted bug and verify that the expected check catches it.",
    )
    parser.add_argument("--only", choices=list(SCHEDULES), help="run only this canary")
    parser.add_argument("--seed", type=int, help="the random seed (default: a new one)")
    parser.add_argument("--simulated", action="store_true", help="run in simulated time")
    parser.add_argument("--keep", action="store_true", help="keep passing runs and reports too")
    arguments = parser.parse_args()
    seed = secrets.randbits(32) if arguments.seed is None else arguments.seed
    console = Console(highlight=False, soft_wrap=True)
    names = list(SCHEDULES) if arguments.only is None else [arguments.only]
    kill_leftovers(Path("runs"))
    failures = 0
    for name in tuple(names):
        if reason := why_skipped(name, simulated=arguments.simulated):
            if arguments.only is not None:
                parser.error(f"cannot run {name}: {reason}")
            console.print(f"{name:15} skipped: {reason}", markup=False)
            names.remove(name)
    for name in names:
        began = time.monotonic()
        folder = new_temporary_folder(name)
        try:
            passed, summary = run_one(name, seed, folder, simulated=arguments.simulated)
        except KeyboardInterrupt:
            console.print(f"interrupted; the partial run is in {folder}")
            return INTERRUPTED
        console.print(f"{name:15} {time.monotonic() - began:3.0f} s  {summary}", markup=False)
        failures += not passed
        if passed and not arguments.keep:
            shutil.rmtree(folder)
            continue
        simulated = " --simulated" if arguments.simulated else ""
        command = f"python -m tests.bugs.canaries --only {name} --seed {seed}{simulated}"
        console.print(f"{'':15} to repeat: {command}; {_describe_location(folder)}", markup=False)
    console.print(f"seed {seed}: {failures} of {len(names)} canaries failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
