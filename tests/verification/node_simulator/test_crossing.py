"""Some cases of the search `crossing`, and the bugs that its checks catch."""

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Crossing
from tests.support.planted import first_in_ci
from tests.verification.search.testing import search

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]


@pytest.mark.parametrize(
    "seed, situation",
    [
        pytest.param(447, "exit 13", id="all are restored"),
        pytest.param(1172, "exit 26", id="a witness meets a snapshot"),
        pytest.param(5101, "exit 26", id="a learner calls old copies before they contradict it"),
    ],
)
def test_a_loss_or_a_split_is_reported_across_restarts(seed, situation):
    ran = search("crossing", f"--seed={seed}", "--count=1")

    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert situation in ran.stdout


@pytest.mark.parametrize("bug, check", first_in_ci(select(Crossing), name=lambda bug, _: bug.name))
def test_a_planted_bug_is_caught(bug, check):
    ran = search("crossing", f"--seed={check.seed}", "--count=1", f"--bug={bug.name}")

    assert (ran.returncode, check.name in ran.stdout) == (1, True), ran.stdout + ran.stderr
