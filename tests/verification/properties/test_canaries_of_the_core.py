"""The Hypothesis state machines catch each planted bug, and report the expected invariant.

Each case runs in its own process, because a bug must be planted before the core is imported.
"""

from __future__ import annotations

import os
import subprocess
import sys
from typing import TypeAlias

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Schedules
from tests.support.planted import first_in_ci
from tests.verification.properties.test_counterexamples import STORED

Arguments: TypeAlias = tuple[str, ...]
"""The arguments of `python -m tests.verification.properties.canary`."""

pytestmark = pytest.mark.timeout(600)  # most need seconds; a missed bug runs many schedules

REPLAYED = {"C01", "a-request-of-any-size", "M11", "T08", "Q06b"}
"""The bugs whose printed counterexample must violate the same invariant when it is replayed."""

CAUGHT_BETWEEN_SERVERS = [
    (
        ("E03b", "--cluster-checks-only"),
        {"ElectionSafety", "VoteOnce", "NobodyHalts"},
    ),
    (
        ("D18b", "--cluster-checks-only"),
        {"AckTruth", "MatchTruth", "VoteOnce", "CommitDurable"},
    ),
    (
        ("E04b", "--cluster-checks-only"),
        {"StateMachineSafety", "LeaderCompleteness", "ElectableComplete", "NobodyHalts"},
    ),
    (("R04", "--cluster-checks-only"), {"LogMatching"}),
]


def name(value: object) -> str | None:
    """Return a pytest id that consists of the bug's name and its command-line options."""
    return " ".join(value).replace("--", "") if isinstance(value, tuple) else None


def run_canary(canary: Arguments) -> str:
    """Run `canary.py`. Return its last line, which names the violated invariant."""
    command = [sys.executable, "-m", "tests.verification.properties.canary", *canary]
    env = {**os.environ, "HYPOTHESIS_NO_PLUGINS": "1"}  # a plugin would import trio
    run = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    output = f"{' '.join(command)}\n{run.stdout[-2000:]}{run.stderr[-2000:]}"
    assert run.returncode == 0, output
    return run.stdout.splitlines()[-1]


@pytest.mark.long
@pytest.mark.parametrize(
    "bug,check",
    first_in_ci(
        sorted(select(Schedules), key=lambda case: case[0].name in STORED),
        per=lambda _, check: check.machine,
        name=lambda bug, _: bug.name,
    ),
)
def test_a_planted_bug_is_caught(bug, check) -> None:
    retell = ["--retell"] if bug.name in REPLAYED else []

    line = run_canary((bug.name, "--machine", check.machine, *retell))

    assert any(f"{bug.name}: {one} " in line for one in check.invariant.split("|")), line


@pytest.mark.long
@pytest.mark.parametrize("canary,broken", first_in_ci(CAUGHT_BETWEEN_SERVERS), ids=name)
def test_a_planted_bug_is_caught_by_the_cluster_invariants_alone(
    canary: Arguments, broken: set[str]
) -> None:
    line = run_canary(canary)

    assert any(f"{canary[0]}: {one} " in line for one in broken), line
