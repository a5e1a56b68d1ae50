"""Searches for a bug by simulating complete nodes, seed after seed."""

from __future__ import annotations

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.outcome import Outcome, Verdict
from tests.verification.node_simulator.system import install


def look(_row: str, budget: Budget, *, alone: bool = False) -> Outcome:
    """Run until a check fails. This switches the process to simulated time permanently."""
    clock = install()
    from tests.verification.node_simulator.apart import run_apart  # noqa: PLC0415 - once time is replaced

    steps, seconds = 0, 0.0
    for seed in budget.seeds(1):
        told = run_apart(seed, clock, alone=alone)
        steps, seconds = steps + told.steps, seconds + told.seconds
        if told.verdict is not Verdict.SURVIVED:
            return Outcome(told.verdict, told.by, steps, seconds, seed)
        if steps >= budget.steps or seconds >= budget.seconds:
            break
    return Outcome(Verdict.SURVIVED, "", steps, seconds)
