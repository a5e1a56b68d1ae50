"""Searches for a bug by checking only the clients' history for linearizability.

The work is split evenly between the core simulator and Hypothesis. For a bug in reads, most of it
goes to Hypothesis runs with many reads.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import count, cycle

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.schedules import FIRST, MACHINES, look_away, nobody_looks, tell
from tests.bugs.known_bugs.layers.simulation import FIRST_SEED, simulated
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge
from tests.verification.core_simulator.running import Judge
from tests.verification.properties.any_schedule import AnySchedule
from tests.verification.properties.healing import heal
from tests.verification.properties.recorded import LINEARIZABLE


def _judged(self: AnySchedule) -> None:
    """Heal the cluster if possible, and check that the clients' history is linearizable."""
    leader = None
    if sys.exception() is None:
        with suppress(AssertionError):
            leader = heal(self.cluster)
    self.cluster.judge(leader)


_LOOKS_AT = {
    "check_steps": False,
    "cluster_is_safe": nobody_looks,
    "reads_see_what_was_acknowledged": look_away,
    "teardown": _judged,
}


def look(row: str, budget: Budget) -> Outcome:
    """Run until a history is not linearizable, or the budget is spent."""
    steps = 0
    try:
        for by, taken in _noticed(row):
            steps += taken
            if by is not None:
                return Outcome(Verdict.KILLED, by, steps, budget.spent())
            if budget.is_empty(steps):
                break
    except Exception as error:  # noqa: BLE001 - whatever it is, it is judged
        return Outcome(*judge(error), steps, budget.spent())
    return Outcome(Verdict.SURVIVED, "", steps, budget.spent())


def _noticed(row: str) -> Iterator[tuple[str | None, int]]:
    """Alternate between simulator runs and Hypothesis runs.

    For each run, yield the name of the violated check (or None) and the number of steps.
    """
    family = MACHINES[FIRST.get(row[0], ("plain",))[0]]
    machines = cycle((family, family, MACHINES["any size"]))
    share = 5 if row.startswith("Q") else 1
    turn, simulated_for, told_for = 0, 0, 0
    for _, found, steps in simulated(Judge.HISTORY, count(FIRST_SEED)):
        yield (found.broken if found else None), steps
        simulated_for += steps
        while told_for < share * simulated_for:
            error, steps = tell(next(machines), turn, _LOOKS_AT)  # noqa: PLW2901 - likewise
            turn, told_for = turn + 1, told_for + steps
            if error is not None and not isinstance(error, AssertionError):
                raise error
            # Other violations do not count in this layer.
            is_history = getattr(error, "name", "") == LINEARIZABLE
            yield (LINEARIZABLE if is_history else None), steps
