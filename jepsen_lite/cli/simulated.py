"""The parts of `jepsen-lite run` that only `--simulated` needs."""

import shutil
import sys
from pathlib import Path

from rich.console import Console

from jepsen_lite.cli.status import live_status
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run_checks.record import read_ending, write_ending
from jepsen_lite.support.folders import new_temporary_folder
from jepsen_lite.targets.huffleraft.plan import Plan, to_stored
from jepsen_lite.targets.huffleraft.run import RaftSystem
from jepsen_lite.targets.huffleraft.run_checks.run_data import Ending
from jepsen_lite.targets.huffleraft.simulation.subprocesses import (
    first_difference,
    simulate_in_subprocess,
)


def plan_of(run: object) -> Plan:
    """Return the stored form of *run*, which was chosen for a simulation."""
    system = run.system if isinstance(run, PlannedRun) else None
    assert isinstance(system, RaftSystem), "no other system can be simulated"
    return to_stored(system.mixed)


async def simulate(plan: Plan, folder: Path, console: Console) -> None:
    """Simulate *plan* while showing a live status line."""
    with live_status(console, "simulating") as show:
        await simulate_in_subprocess(plan, folder, show)


async def is_reproducible(plan: Plan, folder: Path, console: Console) -> bool:
    """Simulate *plan* again, and return whether every event matches the run in *folder*.

    If the two runs differ, print the first difference, and add a gap to the run.
    """
    again = new_temporary_folder("twice")
    try:
        with live_status(console, "simulating again") as show:
            await simulate_in_subprocess(plan, again, show, hash_seed=1)
        difference = first_difference(folder, again)
    finally:
        shutil.rmtree(again)
    if difference is not None:
        print(f"jepsen-lite: the second run diverged at {difference}", file=sys.stderr)
        gap = Gap(GapCode.UNDECIDED, "--twice", "the second run diverged", "report this as a bug")
        write_ending(folder, read_ending(folder, Ending).adding([gap]))
        return False
    console.print("the second run was identical, event for event")
    return True
