"""Searches for a bug by exploring every state of small cluster models, most relevant first."""

from __future__ import annotations

from huffleraft.scripts.scenario import ScriptError
from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge
from tests.verification.state_explorer.catalogue import WORLDS
from tests.verification.state_explorer.explore import Report, explore
from tests.verification.state_explorer.initial_state import begin

FIRST = {
    "E": "election", "R": "replication", "C": "figure-8", "D": "durability",
    "M": "membership", "S": "snapshot", "Q": "reads",
}  # fmt: skip


def look(row: str, budget: Budget) -> Outcome:
    """Explore until a cluster-wide invariant fails, no state is left or the budget is spent."""
    steps = 0
    nearest = FIRST.get(row[0], "election")
    names = sorted(WORLDS, key=lambda name: name != nearest)
    for place, name in enumerate(names):
        part = budget.share(len(names) - place if place else 2)

        def on_progress(report: Report, part: Budget = part) -> None:
            if part.is_empty(report.generated):
                raise KeyboardInterrupt

        try:
            report = explore(begin(WORLDS[name].small, check_steps=False), on_progress=on_progress)
        except ScriptError:
            continue  # with this bug, the world's start script cannot run
        except Exception as error:  # noqa: BLE001 - whatever it is, it is judged
            return Outcome(*judge(error), steps, budget.spent())
        steps += report.steps
        if report.broken:
            by = f"{report.broken} in {name}"
            return Outcome(Verdict.KILLED, by, steps, budget.spent())
    return Outcome(Verdict.SURVIVED, "", steps, budget.spent())
