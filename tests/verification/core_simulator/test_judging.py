"""The history check alone catches the bugs that clients can observe.

Each case runs in its own process, because a bug must be planted before the core is imported.
"""

from __future__ import annotations

import pytest

from jepsen_lite.history import Event, EventType
from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Harmless, History
from tests.support.planted import first_in_ci
from tests.verification.core_simulator.judging import LINEARIZABLE, ONCE, judge
from tests.verification.search.testing import search

SEEDS = {bug.name: check.seed for bug, check in select(History)}

pytestmark = pytest.mark.timeout(300)  # seconds of computing, beside other tests


def simulate(bug: str, count: int, seed: int = 1, judge: str = "history") -> str:
    """Simulate a core with *bug*, and return the program's output."""
    run = search("core", f"--seed={seed}", f"--judge={judge}", f"--count={count}", f"--bug={bug}")
    assert run.returncode in {0, 1}, run.stderr
    return run.stdout


@pytest.mark.long
@pytest.mark.parametrize("bug", first_in_ci(sorted(SEEDS, key=SEEDS.get)))
def test_a_bug_is_caught_from_the_clients_history_alone(bug: str) -> None:
    said = simulate(bug, 200, SEEDS[bug])

    assert "core: history: " in said, said


@pytest.mark.long
def test_a_node_that_keeps_running_on_a_failed_disk_is_caught() -> None:
    said = simulate("D08", 200, judge="invariants")

    assert "core: BrokenDisksEndNodes" in said, said


@pytest.mark.full
@pytest.mark.parametrize(
    "bug, check", [pytest.param(bug, check, id=bug.name) for bug, check in select(Harmless)]
)
def test_a_harmless_change_is_not_flagged(bug, check) -> None:
    said = simulate(bug.name, 10, judge=check.judge)

    assert "passed after" in said, said


def told(process: int, f: str, key: str, value: object, **extra: object) -> list[Event]:
    """Return the invocation and the completion of an operation that succeeded."""
    asked = None if f == "read" else value
    return [
        Event(process=process, type=EventType.INVOKE, f=f, key=key, value=asked, time=0),
        Event(process=process, type=EventType.OK, f=f, key=key, value=value, time=0, extra=extra),
    ]


def test_a_read_of_a_value_that_was_never_written_is_caught() -> None:
    assert judge([*told(1, "write", "a", "x"), *told(2, "read", "a", "y")]).broken == LINEARIZABLE


def test_a_write_that_is_applied_twice_in_a_row_is_caught() -> None:
    events = [*told(1, "write", "once/1", "x", version=1), *told(2, "read", "once/1", "x")]
    assert judge(events).broken is None

    again = [*events, *told(3, "read", "once/1", "x", version=2)]

    assert judge(again).broken == ONCE
