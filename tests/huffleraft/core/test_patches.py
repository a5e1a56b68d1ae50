"""Each Raft rule has a test that fails when a bug is planted in that rule alone."""

from __future__ import annotations

import subprocess
import sys

import pytest


@pytest.mark.full
@pytest.mark.timeout(600)
def test_every_planted_bug_is_caught_by_the_test_for_the_rule_that_it_breaks() -> None:
    command = [sys.executable, "-m", "tests.huffleraft.core.patches"]

    run = subprocess.run(command, capture_output=True, text=True, check=False)

    assert run.returncode == 0, f"{' '.join(command)}\n{run.stdout}{run.stderr}"


@pytest.mark.parametrize(
    "old,new",
    [
        ("return last_log_id >= server.log.last_id", "return unheard_of"),
        ("return last_log_id >= server.log.last_id", "return ("),
        ("no such text", ""),
        ("return last_log_id >= server.log.last_id", "return server.log.last_id <= last_log_id"),
    ],
    ids=["breaks-the-program", "does-not-parse", "is-out-of-date", "breaks-nothing"],
)
@pytest.mark.long
def test_an_invalid_or_harmless_patch_is_not_reported_as_a_caught_bug(old: str, new: str) -> None:
    patch = f"Patch('huffleraft.core.election', {old!r}, {new!r})"
    program = (
        "from tests.huffleraft.core.patches import *; "
        f"print(verdict('figure_3_1', 'rv_2', ({patch},)))"
    )

    run = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )

    assert run.stdout.splitlines()[-1] == "SURVIVED", run.stdout


@pytest.mark.long
def test_the_test_of_a_rule_and_a_script_each_catch_a_planted_bug() -> None:
    program = (
        "from tests.huffleraft.core.patches import *; "
        "bug, check = select(RuleTest)[0]; print(verdict(check.file, check.tests, bug.patches)); "
        "bug, check = select(Script)[0]; print(verdict(SCRIPTS, check.name, bug.patches))"
    )

    assert subprocess.check_output([sys.executable, "-c", program]) == b"killed by\n" * 2
