"""Searches for a bug with the checked reigns, which the README's Hypothesis command runs first."""

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.schedules import search
from tests.bugs.known_bugs.outcome import Outcome


def look(row: str, budget: Budget) -> Outcome:
    """Run short reigns until any check fails, or the budget is spent."""
    return search(["reigns"], budget, {"monitored": True})
