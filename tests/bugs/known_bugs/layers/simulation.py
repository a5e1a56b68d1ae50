"""Searches for a bug with the core simulator and its invariant checks, seed after seed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge
from tests.verification.core_simulator.running import Finding, Judge, Tally, run

FIRST_SEED = 1


def look(row: str, budget: Budget) -> Outcome:
    """Simulate until an invariant is violated, or a cluster does not recover."""
    steps = 0
    try:
        for seed, found, taken in simulated(Judge.INVARIANTS, budget.seeds(FIRST_SEED)):
            steps += taken
            if found is not None:
                return Outcome(Verdict.KILLED, found.broken, steps, budget.spent(), seed)
            if budget.is_empty(steps):
                break
    except Exception as error:  # noqa: BLE001 - whatever it is, it is judged
        return Outcome(*judge(error), steps, budget.spent())
    return Outcome(Verdict.SURVIVED, "", steps, budget.spent())


def simulated(judge: Judge, seeds: Iterable[int]) -> Iterator[tuple[int, Finding | None, int]]:
    """Run one simulation per seed. Yield the seed, any violation, and the number of steps."""
    for seed in seeds:
        tally = Tally()
        found = run(seed, 0, judge, tally=tally)
        yield seed, found, tally.steps
