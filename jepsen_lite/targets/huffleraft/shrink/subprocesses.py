"""Replay recorded steps in a simulation subprocess, and check the resulting run."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.results import Results
from jepsen_lite.support.platforms import refuse_on_windows
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run_checks.run_data import STEPS
from jepsen_lite.targets.huffleraft.shrink.schedule import recorded
from jepsen_lite.targets.huffleraft.shrink.steps import Steps
from jepsen_lite.targets.huffleraft.simulation.subprocesses import (
    Simulations,
    simulate_in_subprocess,
)

SCHEDULE: Final = f"{recorded.__module__}:{recorded.__name__}"


def replay(plan: Plan, steps: Steps, folder: Path) -> Results:
    """Replay *steps*, record the run in *folder*, and return the results of its checks.

    Raise SimulationFailed if the simulation crashes.
    """
    refuse_on_windows("a replay")
    (folder / STEPS).write_bytes(msgspec.json.encode(steps))
    asyncio.run(simulate_in_subprocess(plan, folder, lambda _line: None, schedule=SCHEDULE))
    return check_run(folder)


class Replays:
    """Runs many replays of one *plan*.

    It is faster than `replay`, because it reuses subprocesses.
    """

    def __init__(self, plan: Plan) -> None:
        refuse_on_windows("a replay")
        self._plan = plan
        self._simulations = Simulations(plan.plant, SCHEDULE, values=plan.values)

    async def replay(self, steps: Steps, folder: Path) -> Results:
        """Replay *steps*, record the run in *folder*, and return the results of its checks.

        Raise SimulationFailed if the simulation crashes.
        """
        (folder / STEPS).write_bytes(msgspec.json.encode(steps))
        await self._simulations.run(self._plan, folder)
        return check_run(folder)

    async def close(self) -> None:
        """Stop the subprocesses. No more replays can be run afterwards."""
        await self._simulations.close()
