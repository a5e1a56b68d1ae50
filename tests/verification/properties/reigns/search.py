"""Searches short reigns for damage and for nothing else, so it can judge a core with other rules.

It uses neither the monitor nor an invariant that restates a rule. Nor does it use Hypothesis, which
has nothing to shrink in a seed, and would repeat about a fifth of the schedules.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from random import Random

from huffleraft.core.invariants import InvariantViolation
from tests.verification.diagram.counterexample import describe
from tests.verification.properties.reigns.comparison import Comparison
from tests.verification.properties.reigns.conclusion import SCHEDULES
from tests.verification.properties.reigns.habits import Habits
from tests.verification.properties.reigns.moves import judged_by_damage
from tests.verification.properties.reigns.reign import REIGNS, first_reign, next_reign
from tests.verification.properties.reigns.shrinking import shrink
from tests.verification.properties.reigns.stage import Stage

COMMITS = "committed entries"


class NotJudged(AssertionError):  # noqa: N818 - named like InvariantViolation
    """The search found no damage, but the core did not run well enough for that to mean much."""

    def __init__(self, message: str, *, mostly_ran: bool = False) -> None:
        super().__init__(message)
        self.mostly_ran = mostly_ran


def search(seed: object, schedules: int, *, shrinks: bool = True) -> Counter[str]:
    """Run that many *schedules*, and return how often they reached each situation.

    Damage raises `InvariantViolation`. If the search *shrinks*, that has a short script as a note.
    If the core raises or halts, the schedule is abandoned. The others still look for damage, and
    `NotJudged` is raised last.
    """
    counts, abandoned, first_error = Counter[str](), 0, None
    for number in range(schedules):
        try:
            counts.update(_run_schedule(Random(f"{seed}/{number}"), shrinks=shrinks))
        except InvariantViolation:
            raise
        except Exception as error:  # noqa: BLE001 - a changed core may raise anything
            abandoned, first_error = abandoned + 1, first_error or error
    if first_error:
        raise NotJudged(
            f"{abandoned:,} of {schedules:,} schedules were abandoned."
            f" The first error was {type(first_error).__name__}: {first_error}",
            mostly_ran=abandoned < schedules / 2,
        ) from first_error
    if not counts[COMMITS]:
        raise NotJudged(f"nothing was committed in {schedules:,} schedules")
    return counts


def _run_schedule(dice: Random, *, shrinks: bool) -> Counter[str]:
    habits = Habits.draw(dice)
    cluster = judged_by_damage(habits.options)
    comparison, stage = Comparison(cluster), Stage(cluster, habits, dice)
    try:
        first_reign(stage)
        for _ in range(REIGNS - 1):
            next_reign(stage)
    except InvariantViolation as violation:
        if not shrinks:
            raise
        new_cluster = partial(judged_by_damage, habits.options)
        shrunk = shrink(new_cluster, stage.player.moves, violation.name)
        violation.add_note(describe(*shrunk) if shrunk else "No script repeats this damage.")
        raise
    for node, reason in cluster.halted.items():
        raise RuntimeError(f"{node} halted: {reason}")
    totals = {"steps": len(cluster.effects), COMMITS: len(stage.committed), SCHEDULES: 1}
    return stage.situations.counts + Counter({**totals, comparison.outcome: 1})
