"""The ways in which a planted bug must be caught. Each test program runs one kind of check."""

from dataclasses import dataclass
from enum import Enum

from tests.bugs.known_bugs.layers import OF_CORE


class Check:
    """A check that must catch a bug."""


@dataclass(frozen=True)
class RuleTest(Check):
    """A test named ``test_{tests}...`` in `tests/huffleraft/core/test_{file}.py` must fail.

    The bug breaks *rule*. `tests.huffleraft.core.patches` runs this check.
    """

    rule: str
    file: str
    tests: str


@dataclass(frozen=True)
class Script(Check):
    """The output of the scripted scenario called *name* must change.

    `tests.huffleraft.core.patches` runs this check.
    """

    rule: str
    name: str


@dataclass(frozen=True)
class Schedules(Check):
    """The Hypothesis state machine *machine* must report a violation of *invariant*.

    If the first seed misses the bug, also store the script of a run that catches it, in
    `tests/verification/properties/counterexamples`.
    """

    machine: str
    invariant: str


@dataclass(frozen=True)
class Reigns(Check):
    """The search `reigns` must find damage. Seeds are tried in order, starting at *seed*."""

    seed: int = 1


@dataclass(frozen=True)
class Damage(Check):
    """A stored script must end in the damage *name*, and only with the bug.

    The script is `damage/BUG.txt`, unless *golden* names a golden script.
    """

    name: str
    golden: str | None = None


@dataclass(frozen=True)
class World(Check):
    """The state explorer must find a violation of *invariant* in the cluster model called *name*.

    It checks the cluster-wide invariants. If *by_steps* is true, it also checks the invariants of
    each step of a single server.
    """

    name: str
    invariant: str
    by_steps: bool = False


@dataclass(frozen=True)
class History(Check):
    """The core simulator must catch the bug from the clients' history alone.

    Seeds are tried in order, starting at *seed*, because a change to the core may alter which seed
    catches the bug.
    """

    seed: int


@dataclass(frozen=True)
class Progress(Check):
    """The progress check of *simulator* must fail with a first line that contains *message*.

    Seeds are tried in order, starting at *seed*. The one that fails must pass without the bug.
    """

    simulator: str
    message: str
    seed: int = 1
    search: str = "progress"
    """The value "overlap" selects the runs with overlapping events."""


@dataclass(frozen=True)
class Hosts(Check):
    """The simulator of `Replica` hosts must fail with a first line that contains *message*.

    Seeds are tried in order, starting at *seed*. The one that fails must pass without the bug.
    """

    message: str
    seed: int = 1


@dataclass(frozen=True)
class Leases(Check):
    """The search `leases` must fail with a first line that contains *message*.

    Seeds are tried in order, starting at *seed*. The one that fails must pass without the bug.
    """

    message: str
    seed: int = 1


@dataclass(frozen=True)
class Searched(Check):
    """The *search* of that name must fail, with *message* in the first line of the failure.

    Seeds are tried in order, starting at *seed*. The one that fails must pass without the bug.
    """

    search: str
    message: str
    seed: int = 1


@dataclass(frozen=True)
class Spec(Check):
    """The bug breaks *rule*, and the comparison with the TLA+ specification must detect it."""

    rule: str


@dataclass(frozen=True)
class Clients(Check):
    """The search `clients` must report a failure of the check called *name*.

    It runs with the given *workload* and *faults*. Seeds are tried in order, starting at *seed*.
    """

    name: str
    workload: str
    faults: str
    seed: int = 1


@dataclass(frozen=True)
class Operators(Check):
    """The search `operators` must fail a check that matches *name*, at *seed* or a later one."""

    name: str
    seed: int


@dataclass(frozen=True)
class Crossing(Check):
    """The search `crossing` must fail the check *name* at *seed*."""

    name: str
    seed: int


@dataclass(frozen=True)
class Maintenance(Check):
    """The search `changes` must fail the check *name*, with one of the first seeds of *row*.

    Without a row, the search `maintenance` must fail it.
    """

    name: str
    row: str | None = None


@dataclass(frozen=True)
class Meeting(Check):
    """The service simulator must fail the check *name* in *scene*, which passes without the bug."""

    name: str
    scene: str


@dataclass(frozen=True)
class Processes(Check):
    """A test with real processes must report a failure of the check called *name*.

    *test* is the path of the test file.
    """

    name: str
    test: str


class Breaks(Enum):
    """The kind of property that a bug violates. This decides which tests must catch it."""

    SAFETY = "safety"
    LIVENESS = "liveness"
    ANSWERS = "answers"
    PROMISES = "promises"
    NOTHING = "nothing"


@dataclass(frozen=True)
class Matrix(Check):
    """`make mutants` runs the bug against each kind of test in *layers*.

    *source* names the system or paper in which the bug was seen. For a harmless change (see
    `control`), it explains why the change is harmless. Two fields apply only to such changes:

    - *steps_may_flag*: `check_step` may flag the change, because it demands more than safety does.
    - *rules_notice*: the change is a bug in other designs, and a rule test must still notice it.

    *monitor* explains why the monitor misses a safety bug, or why it flags a harmless change.
    """

    breaks: Breaks
    source: str
    layers: tuple[str, ...] = OF_CORE
    steps_may_flag: bool = False
    rules_notice: bool = False
    monitor: str = ""


def safety(source: str, **options) -> Matrix:
    """Return the check for a bug that lets servers disagree or lose acknowledged data."""
    return Matrix(Breaks.SAFETY, source, **options)


def liveness(source: str) -> Matrix:
    """Return the check for a bug that stops a cluster from making progress."""
    # These layers check only safety, which allows clients to wait forever.
    layers = tuple(name for name in OF_CORE if name not in {"worlds", "history", "monitor"})
    return Matrix(Breaks.LIVENESS, source, layers)


def answers(source: str) -> Matrix:
    """Return the check for a bug that omits a message or sends a needless one, but is safe."""
    return Matrix(Breaks.ANSWERS, source, tuple(name for name in OF_CORE if name != "monitor"))


def promise(*layers: str, source: str = "") -> Matrix:
    """Return the check for a bug outside the Raft core, which a test in *layers* must catch."""
    return Matrix(Breaks.PROMISES, source, layers)


def control(why: str, **options) -> Matrix:
    """Return the check for a harmless change, which must not violate any invariant."""
    return Matrix(Breaks.NOTHING, why, **options)
