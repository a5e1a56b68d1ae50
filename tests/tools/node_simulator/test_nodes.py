"""Simulated nodes pass all checks, and a seed gives the same run in any process."""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import fields

import pytest

from tests.tools.node_simulator.limits import NOT_SIMULATED, SETTINGS
from tests.tools.node_simulator.progress import run_progress

pytestmark = pytest.mark.timeout(300)  # seconds of computing, beside other tests


def run(*options: str, hash_seed: int = 0) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "tests.tools.node_simulator", *options],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed)},
    )


@pytest.mark.deep
def test_a_run_passes_and_does_not_depend_on_the_hash_seed_or_earlier_runs() -> None:
    some, one = run("--seed=3", "--count=3"), run("--seed=5", hash_seed=1)

    assert some.returncode == 0, some.stdout
    assert len(some.stdout.splitlines()) == 3
    assert _without_time(some.stdout.splitlines()[-1]) == _without_time(one.stdout.strip())


@pytest.mark.deep
def test_a_failure_is_printed_with_the_command_that_reproduces_it() -> None:
    told = run("--seed=7", "--bug=N06")

    assert told.returncode == 1
    assert "OnlyRunningTimersFire" in told.stdout
    assert "to reproduce: python -m tests.tools.node_simulator --seed 7 --bug N06\n" in told.stdout


@pytest.mark.deep
@pytest.mark.parametrize("kind", [(), ("--alone",)], ids=["cluster", "alone"])
def test_the_simulations_reach_every_configured_limit(kind: tuple[str, ...]) -> None:
    told = run("--limits", "--count=40", *kind)

    assert told.returncode == 0, told.stdout


@pytest.mark.deep
def test_a_simulation_fails_if_a_configured_limit_is_never_reached() -> None:
    told = run("--limits", "--count=0", "--alone")

    assert told.returncode == 1
    assert "never reached: kv." in told.stdout


def test_a_healed_quorum_makes_progress() -> None:
    assert run_progress(7), "the run left no fault in place; choose another seed"


def test_every_integer_setting_is_listed_as_simulated_or_as_not_simulated() -> None:
    limits = {one.name for kind in SETTINGS for one in fields(kind) if one.type == "int"}

    assert limits == set(NOT_SIMULATED).union(*SETTINGS.values())


def _without_time(line: str) -> str:
    return line.rpartition(" in ")[0]
