"""Nodes survive each mistake of an operator, and the checks catch nodes that do not."""

import re

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Operators
from tests.support.planted import first_in_ci
from tests.verification.search.testing import search

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]


def test_nodes_survive_every_kind_of_mistake():
    ran = search("operators", "--seed=0", "--count=8")

    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.parametrize(
    "bug, check",
    first_in_ci(select(Operators), name=lambda bug, _: bug.name),
)
def test_a_planted_bug_is_caught(bug, check):
    # These seeds start with the same mistake. Some bugs show only if its victim is a follower.
    seeds = range(check.seed, 48, 8)
    runs = (search("operators", f"--seed={one}", "--count=1", f"--bug={bug.name}") for one in seeds)

    assert any(ran.returncode == 1 and re.search(check.name, ran.stdout) for ran in runs)
