"""Planned changes fail no call, and the searches `changes` and `maintenance` notice if they do."""

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Maintenance
from tests.support.planted import first_in_ci
from tests.verification.maintenance.plans import CELLS, ROWS, Plan, Step, shrink
from tests.verification.search.testing import search

pytestmark = pytest.mark.timeout(600)  # they compute, beside other tests


@pytest.mark.parametrize(
    "name, seed, count",
    [
        pytest.param("changes", 0, 2, id="the first rows"),
        pytest.param("changes", 2, len(CELLS) - 2, id="the other rows", marks=pytest.mark.deep),
        pytest.param("maintenance", 0, 5, id="some sequences", marks=pytest.mark.deep),
        pytest.param("maintenance", 5, 200, id="many sequences", marks=pytest.mark.release),
    ],
)
def test_planned_changes_fail_no_call_and_log_no_warning(name, seed, count):
    ran = search(name, f"--seed={seed}", f"--count={count}")

    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.deep
@pytest.mark.parametrize(
    "bug, check", first_in_ci(select(Maintenance), name=lambda bug, _: bug.name)
)
def test_a_planted_bug_is_caught(bug, check):
    name, seeds = "maintenance", range(100)
    if check.row:
        name, seeds = "changes", range(list(ROWS).index(check.row), 10 * len(ROWS), len(ROWS))
    runs = (search(name, f"--seed={seed}", "--count=1", f"--bug={bug.name}") for seed in seeds)

    assert any(f"\n{check.name}: " in ran.stdout for ran in runs)


def test_shrinking_keeps_only_the_steps_that_a_failure_needs():
    plan = Plan(0, tuple(map(Step, ["add", "stop", "backup", "transfer", "start"])))
    needed = (Step("stop"), Step("transfer"))

    assert shrink(plan, lambda shorter: set(needed) <= set(shorter.steps)).steps == needed
