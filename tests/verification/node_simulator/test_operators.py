"""Nodes survive each mistake of an operator, and the checks catch nodes that do not."""

import re

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Operators
from tests.verification.search.testing import search

pytestmark = [pytest.mark.deep, pytest.mark.timeout(300)]


def test_nodes_survive_every_kind_of_mistake():
    ran = search("operators", "--seed=0", "--count=8")

    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.parametrize(
    "bug, check",
    [
        pytest.param(bug, check, id=bug.name, marks=[pytest.mark.repeat] * (number > 0))
        for number, (bug, check) in enumerate(select(Operators))
    ],
)
def test_a_planted_bug_is_caught(bug, check):
    # These seeds start with the same mistake. Some bugs show only if its victim is a follower.
    seeds = range(check.seed, 48, 8)
    runs = (search("operators", f"--seed={one}", "--count=1", f"--bug={bug.name}") for one in seeds)

    assert any(ran.returncode == 1 and re.search(check.name, ran.stdout) for ran in runs)
