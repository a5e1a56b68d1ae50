"""Searches for a bug with Hypothesis, checking cluster-wide invariants and final progress."""

from __future__ import annotations

from collections.abc import Mapping

from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis.stateful import RuleBasedStateMachine, invariant, run_state_machine_as_test

from huffleraft.core import Server
from huffleraft.scripts.damage import DamageCheck
from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge
from tests.verification.properties.any_bad_luck import AnyBadLuck, AnyBadLuckOfBatches
from tests.verification.properties.any_membership import AnyMembership
from tests.verification.properties.any_reads import AnyReads
from tests.verification.properties.any_reigns import AnyCheckedReigns, reign_settings
from tests.verification.properties.any_schedule import AnySchedule, AnyScheduleOfBatches
from tests.verification.properties.any_size import AnySize
from tests.verification.properties.any_snapshots import AnySnapshots
from tests.verification.properties.any_transfers import AnyTransfers

MACHINES = {
    "plain": AnySchedule,
    "bad luck": AnyBadLuck,
    "reads": AnyReads,
    "members": AnyMembership,
    "snapshots": AnySnapshots,
    "transfers": AnyTransfers,
    "batches": AnyScheduleOfBatches,
    "bad luck in batches": AnyBadLuckOfBatches,
    "any size": AnySize,
    "reigns": AnyCheckedReigns,
}
FIRST = {
    "C": ("members", "plain"),
    "D": ("bad luck",),
    "E": ("bad luck", "reigns"),
    "M": ("members",),
    "Q": ("reads", "reigns"),
    "R": ("bad luck in batches", "reigns"),
    "S": ("snapshots", "reigns"),
    "T": ("transfers",),
}
"""The machines that suit each family of bugs, by its letter. The others also get turns."""
EXAMPLES = 40
"""The number of schedules that a machine generates in one turn."""
_SETTINGS = settings(
    max_examples=EXAMPLES,
    stateful_step_count=40,
    deadline=None,
    database=None,
    phases=[Phase.generate],
    report_multiple_bugs=False,
    suppress_health_check=list(HealthCheck),
)


def look(row: str, budget: Budget) -> Outcome:
    """Run generated event sequences until an invariant fails or a cluster does not recover."""
    return search(machines_for(row), budget, {"check_steps": False})


def look_away(self: AnySchedule) -> None:
    """Do nothing. This replaces a check that is switched off."""


@invariant()
def nobody_looks(self: AnySchedule) -> None:
    """Switch off the checks of cluster-wide invariants."""
    self.cluster.check = lambda: None  # type: ignore[method-assign]


class HistoryOnly(DamageCheck):
    """Switches off the check for damage, but notes the commits, by which the reigns steer."""

    def stepped(self, old: Server, event: object, new: Server, effects: object) -> None:
        self.history.learn(new)

    changed = applied = served = replied = lambda *_: None


def machines_for(row: str) -> list[str]:
    """Return the names of the Hypothesis state machines, in the order in which to run them.

    Every second entry is a machine that specializes in the topic of the bug whose id is *row*.
    """
    first = FIRST.get(row[0], ("plain",))
    return [
        name
        for place, other in enumerate(name for name in MACHINES if name not in first)
        for name in (first[place % len(first)], other)
    ]


def search(names: list[str], budget: Budget, looks_at: Mapping[str, object]) -> Outcome:
    """Run the Hypothesis state machines *names* in turn, until one fails or the budget is spent.

    *looks_at* overrides class attributes of each machine, to switch checks on or off.
    """
    looks_at = {**looks_at, "describe": lambda *_: ""}  # a shrunk script would only cost time
    steps = 0
    for turn in budget.seeds(0):
        found, taken = tell(MACHINES[names[turn % len(names)]], turn, looks_at)
        steps += taken
        if found is not None:
            return Outcome(*judge(found), steps, budget.spent(), turn)
        if budget.is_empty(steps):
            break
    return Outcome(Verdict.SURVIVED, "", steps, budget.spent())


def tell(
    base: type[RuleBasedStateMachine], turn: int, looks_at: Mapping[str, object]
) -> tuple[Exception | None, int]:
    """Run a Hypothesis state machine of the class *base*, with *turn* as the seed.

    Return the exception that it raised (or None) and the number of steps.
    """
    made: list[AnySchedule] = []

    def counted(self: AnySchedule) -> None:
        type(self).__mro__[1].__init__(self)  # type: ignore[misc]
        made.append(self)

    machine = type("Machine", (base,), {"monitored": False, **looks_at, "__init__": counted})
    chosen = reign_settings(_SETTINGS) if base is AnyCheckedReigns else _SETTINGS
    found = None
    try:
        run_state_machine_as_test(seed(turn)(machine), settings=chosen)
    except Exception as error:  # noqa: BLE001 - whatever it is, it is judged
        found = error
    return found, sum(len(one.cluster.effects) for one in made if one.cluster)
