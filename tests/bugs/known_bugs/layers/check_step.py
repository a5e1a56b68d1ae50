"""Searches for a bug with Hypothesis, checking only the invariants of single steps."""

from __future__ import annotations

from hypothesis.stateful import invariant

from huffleraft.core.invariants import require
from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.schedules import HistoryOnly, look_away, machines_for, search
from tests.bugs.known_bugs.outcome import Outcome
from tests.verification.properties.any_schedule import AnySchedule


@invariant()
def _nobody_halts(self: AnySchedule) -> None:
    """Fail if a server has halted, which a server does only when it detects an error."""
    require(not self.cluster.halted, "NobodyHalts", "{}", self.cluster.halted)


def look(row: str, budget: Budget) -> Outcome:
    """Run generated event sequences until a step violates an invariant."""
    looks_at = {
        "check_steps": True,
        "damage_check": HistoryOnly,
        "cluster_is_safe": _nobody_halts,
        "reads_see_what_was_acknowledged": look_away,
        "teardown": look_away,
    }
    return search(machines_for(row), budget, looks_at)
