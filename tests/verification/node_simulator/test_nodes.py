"""Simulated nodes pass all checks, and a seed gives the same run in any process."""

from __future__ import annotations

import re
from dataclasses import fields
from random import Random

import pytest

from tests.support.small_limits import REACHED
from tests.verification.node_simulator.limits import NOT_SIMULATED, SETTINGS, small_settings
from tests.verification.search.testing import search

pytestmark = pytest.mark.timeout(300)  # seconds of computing, beside other tests


def run(*arguments, name="nodes", hash_seed=0):
    return search(name, "--seed=1", "--count=1", "--verbose", *arguments, hash_seed=hash_seed)


@pytest.mark.full
def test_a_run_passes_and_does_not_depend_on_the_hash_seed_or_earlier_runs() -> None:
    some, one = run("--seed=3", "--count=3"), run("--seed=5", hash_seed=1)

    assert some.returncode == 0, some.stdout
    assert some.stdout.splitlines()[3] == one.stdout.splitlines()[1]
    assert re.search(r"seed 5 passed: \d+ steps", one.stdout)


@pytest.mark.long
def test_a_failure_is_printed_with_the_command_that_reproduces_it() -> None:
    told = run("--seed=7", "--bug=N06")

    assert told.returncode == 1
    assert "OnlyRunningTimersFire" in told.stdout
    assert "python -m tests.verification.search nodes --seed 7 --count 1 --bug N06\n" in told.stdout


@pytest.mark.parametrize("name", ["nodes", "alone"])
@pytest.mark.full
@pytest.mark.timeout(600)  # It needs a CPU minute, and its stage shares the cores.
def test_the_simulations_reach_every_configured_limit(name: str) -> None:
    told = run("--limits", "--count=40", name=name)

    assert told.returncode == 0, told.stdout


@pytest.mark.full
def test_a_simulation_fails_if_a_configured_limit_is_never_reached() -> None:
    told = run("--limits", "--count=1")

    assert told.returncode == 1
    assert "nodes: never reached: " in told.stdout


@pytest.mark.long
def test_a_healed_quorum_makes_progress() -> None:
    ran = search("progress-nodes", "--seed=7", "--count=1", "--verbose", "--keep-going")

    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "seed 7 passed: " in ran.stdout, "the run left no fault in place; choose another seed"


@pytest.mark.long
def test_the_tables_of_a_class_are_dicts() -> None:
    ran = run(name="tables")

    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_the_small_settings_count_when_they_are_reached() -> None:
    settings, before = small_settings(Random(0)), REACHED.copy()

    assert settings.sends_held < 1000
    assert settings.limits.appends_in_flight < 1000
    assert set(REACHED - before) == {"sends_held", "appends_in_flight"}


def test_every_integer_setting_is_listed_as_simulated_or_as_not_simulated() -> None:
    limits = {one.name for kind in SETTINGS for one in fields(kind) if one.type == "int"}

    assert limits == set(NOT_SIMULATED).union(*SETTINGS.values())
