"""The ways in which a planted bug must be caught. Each test program runs one kind of check."""

from dataclasses import dataclass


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
class UnitTest(Check):
    """A test with *words* in its name must fail. *file* is its path under `tests/huffleraft`."""

    file: str
    words: str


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


@dataclass(frozen=True)
class Harmless(Check):
    """The search `core` must pass, because this *control* is no bug. *why* gives the reason."""

    why: str
    judge: str = "both"
