"""Searches for a bug with the checked reigns, which the README's Hypothesis command runs first."""

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.schedules import SETTINGS, tell
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge
from tests.verification.properties.any_reigns import AnyCheckedReigns, reign_settings


def look(row: str, budget: Budget) -> Outcome:
    """Run short reigns until any check fails, or the budget is spent."""
    steps = 0
    for turn in budget.seeds(0):
        found, taken = tell(AnyCheckedReigns, turn, {}, reign_settings(SETTINGS))
        steps += taken
        if found is not None:
            return Outcome(*judge(found), steps, budget.spent(), turn)
        if budget.is_empty(steps):
            break
    return Outcome(Verdict.SURVIVED, "", steps, budget.spent())
