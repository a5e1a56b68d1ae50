"""Planned changes fail no call, and the searches `changes` and `maintenance` notice if they do."""

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Maintenance
from tests.support.planted import first_in_ci
from tests.verification.search.testing import search
from tests.verification.service_simulator.presets import CELLS, ROWS

pytestmark = pytest.mark.timeout(600)  # they compute, beside other tests


@pytest.mark.parametrize(
    "name, seed, count",
    [
        pytest.param("changes", 0, len(CELLS), id="the table", marks=pytest.mark.long),
        pytest.param("raises", 0, 4, id="old clusters", marks=pytest.mark.long),
        pytest.param("maintenance", 0, 5, id="some sequences", marks=pytest.mark.long),
        pytest.param("maintenance", 5, 200, id="many sequences", marks=pytest.mark.full),
    ],
)
def test_planned_changes_fail_no_call_and_log_no_warning(name, seed, count):
    ran = search(name, f"--seed={seed}", f"--count={count}")

    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.long
@pytest.mark.parametrize(
    "bug, check", first_in_ci(select(Maintenance), name=lambda bug, _: bug.name)
)
def test_a_planted_bug_is_caught(bug, check):
    name, seeds = "maintenance", range(100)
    if check.row:
        name, seeds = "changes", range(list(ROWS).index(check.row), 10 * len(ROWS), len(ROWS))
    options = "--count=1", f"--bug={bug.name}", f"--check={check.name}"
    runs = (search(name, f"--seed={seed}", *options) for seed in seeds)

    assert any(f"\n{check.name}: " in ran.stdout for ran in runs)
