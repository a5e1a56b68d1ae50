"""Searches for a bug with only the monitor, which checks runs against a model of Raft.

Simulator runs and Hypothesis runs alternate. Only a `ProtocolViolation` counts as catching the bug:
any other failed assertion merely ends its run.
"""

from collections.abc import Iterator
from itertools import count, cycle

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.schedules import (
    MACHINES,
    HistoryOnly,
    look_away,
    machines_for,
    nobody_looks,
    tell,
)
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge
from tests.verification.core_simulator.cluster import TooManySteps
from tests.verification.core_simulator.simulation import Simulation
from tests.verification.monitor.violation import ProtocolViolation

_LOOKS_AT = {
    "monitored": True,
    "check_steps": False,
    "damage_check": HistoryOnly,
    "cluster_is_safe": nobody_looks,
    "reads_see_what_was_acknowledged": look_away,
    "teardown": look_away,
}


def look(row: str, budget: Budget) -> Outcome:
    """Run until the monitor finds a violation, or the budget is spent."""
    steps, verdict = 0, (Verdict.SURVIVED, "")
    for error, taken in _runs(row):
        steps += taken
        if isinstance(error, ProtocolViolation):
            return Outcome(Verdict.KILLED, error.name, steps, budget.spent())
        if error is not None and not isinstance(error, AssertionError | TooManySteps):
            verdict = judge(error)
        if budget.is_empty(steps):
            break
    return Outcome(*verdict, steps, budget.spent())


def _runs(row: str) -> Iterator[tuple[Exception | None, int]]:
    """Yield the exception that ended each run, if any, and the run's number of steps."""
    seeds, turns, machines = count(1), count(), cycle(machines_for(row))
    lead = 0  # simulations get as many steps as schedules
    while True:
        if lead <= 0:
            error, steps = _simulate(next(seeds))
            lead += steps + 1
        else:
            error, steps = tell(MACHINES[next(machines)], next(turns), _LOOKS_AT)
            lead -= steps + 1
        yield error, steps


def _simulate(seed: int) -> tuple[Exception | None, int]:
    simulation = Simulation(seed, check=False, monitor=True)
    try:
        simulation.run()
    except Exception as error:  # noqa: BLE001 - the caller judges it
        return error, simulation.cluster.steps
    return None, simulation.cluster.steps
