"""What a run does: one cell of the table of changes, or a random sequence of changes."""

from dataclasses import dataclass, replace
from random import Random
from typing import NamedTuple


class Step(NamedTuple):
    """A method of `Changes`, for the member *of*, requested through the member *via*.

    Members are numbered when the step begins: 0 is the leader, and 1 the follower that started
    last. A *via* of None is a client. A step therefore keeps a meaning if earlier ones are dropped.
    """

    change: str
    of: int = 0
    via: int | None = 1

    def __str__(self):
        return f"{self.change}({self.of}, via {'a client' if self.via is None else self.via})"


@dataclass(frozen=True)
class Plan:
    seed: int
    steps: tuple[Step, ...]
    size: int = 3
    has_class: bool = False
    """Whether the nodes are `RaftMachine`s instead of `RaftStore`s."""
    has_all_calls: bool = True
    """Whether each caller makes every kind of call, instead of one write and one other kind."""
    level: int | None = None
    """The cluster version at the start, if it is not the newest."""
    disk_seconds: float = 0.004
    slow_link_seconds: float = 0.01
    """The latency that is added to about a third of the links."""
    has_short_log: bool = False
    forward: bool = False
    lease_reads: bool = False

    def __str__(self):
        kind = "RaftMachine" if self.has_class else "RaftStore"
        return f"{self.size} of {kind}: {', '.join(map(str, self.steps))}"


ROWS = {
    "remove the leader": [Step("remove"), Step("remove", via=0)],
    "replace the leader": [Step("replace", via=None)],
    "remove a follower": [Step("remove", 1, via=None)],
    "add a voter": [Step("add")],
    "add and promote a learner": [Step("add_learner"), Step("promote")],
    "replace a follower and add a voter": [Step("replace", 1, via=0), Step("add")],
    "swap the leader": [Step("swap", via=0)],
    "swap a follower": [Step("swap", 1, via=0)],
    "restart the leader": [Step("add_learner"), Step("restart"), Step("restart")],
    "restart a follower": [Step("restart", 1)],
    "restart a new leader": [Step("transfer_to", 1, via=1), Step("restart")] * 2,
    "transfer": [Step("transfer")],
    "transfer beside a stopped node": [
        Step("idle"),
        Step("stop", 2),
        Step("idle"),
        Step("transfer"),
        Step("start"),
    ],
    "snapshot": [Step("snapshot"), Step("snapshot", 1)],
    "backup": [Step("backup"), Step("backup", 1)],
    "upgrade": [Step("upgrade")],
}
CHANGES = sorted({step.change for steps in ROWS.values() for step in steps})
CELLS = [(row, has_class) for has_class in (False, True) for row in ROWS]


def cell(seed):
    """Return a cell of the table. Any `len(CELLS)` consecutive seeds cover all of it."""
    row, has_class = CELLS[seed % len(CELLS)]
    return Plan(seed, tuple(ROWS[row]), has_class=has_class, level=4 if row == "upgrade" else None)


def sequence(seed):
    """Return random changes to a random cluster."""
    rng = Random(f"plan {seed}")
    changes = rng.choices([*CHANGES, "remove", "replace", "restart", "restart", "stop"], k=5)
    return Plan(
        seed,
        tuple(Step(one, rng.choice([0, 0, 1, 2]), rng.choice([0, 1, 2, None])) for one in changes),
        size=rng.choice([3, 3, 3, 4, 5]),
        has_class=rng.random() < 0.25,
        has_all_calls=False,
        level=rng.choice([4, 5, 6]) if "upgrade" in changes else None,
        disk_seconds=rng.choice([0.001, 0.01, 0.03]),
        slow_link_seconds=rng.choice([0, 0.01, 0.03]),
        has_short_log=rng.random() < 0.3,
        forward=rng.random() < 0.3,
        lease_reads=rng.random() < 0.3,
    )


def shrink(plan, fails):
    """Drop steps from *plan*, until dropping any further one makes `fails(plan)` false."""
    for at in reversed(range(len(plan.steps))):
        shorter = replace(plan, steps=plan.steps[:at] + plan.steps[at + 1 :])
        if fails(shorter):
            return shrink(shorter, fails)
    return plan
