"""A canary counts as caught only by its own check, and an error in the harness is reported."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.machine.cluster.process_events import read_processes
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.run_checks.results import Results
from jepsen_lite.support.folders import TRACEBACK
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.bugs.canaries.__main__ import run_one
from tests.bugs.canaries.run import problem_with, why_skipped
from tests.bugs.canaries.schedules import SCHEDULES

NAMES = ("linearizable", "once", "leaders", "alive", "agreement")


def results(**found: Verdict) -> Results:
    """Return results in which every check is true, except for those in *found*."""
    checks = (Check(name, found.get(name, Verdict.TRUE), f"message of {name}") for name in NAMES)
    return Results(tuple(checks), None)


def test_every_planted_bug_has_a_schedule() -> None:
    assert set(SCHEDULES) == set(PLANTED_BUGS)


@pytest.mark.parametrize(
    "name,check",
    [
        ("stale-reads", "linearizable"),
        ("lost-write", "once"),
        ("early-durable", "once"),
        ("forgotten-vote", "leaders"),
        ("snapshot-without-sessions", "agreement"),
        ("forgotten-configuration", "once"),
    ],
)
def test_a_bug_is_caught_by_its_own_check_and_by_no_other(name: str, check: str) -> None:
    assert problem_with(name, results(**{check: Verdict.FALSE, "alive": Verdict.FALSE})) is None

    others = {each: Verdict.FALSE for each in NAMES if each != check}
    assert (
        problem_with(name, results(**others)) == f"{check} is true, not false: message of {check}"
    )
    unknown = results(**{check: Verdict.UNKNOWN})
    assert problem_with(name, unknown) == f"{check} is unknown, not false: message of {check}"


@pytest.mark.parametrize("verdict", [Verdict.FALSE, Verdict.UNKNOWN])
def test_the_control_must_pass_every_check(verdict: Verdict) -> None:
    assert problem_with("none", results()) is None
    assert (
        problem_with("none", results(alive=verdict)) == f"alive {verdict.value}: message of alive"
    )


def test_an_error_in_the_harness_gives_one_sentence_and_a_traceback_file(tmp_path: Path) -> None:
    (tmp_path / "run.toml").mkdir()  # This makes writing the plan fail.

    is_expected, summary = run_one("none", 1, tmp_path)

    assert not is_expected
    assert summary.startswith("a bug in jepsen-lite: IsADirectoryError: ")
    assert "\n" not in summary
    assert "IsADirectoryError" in (tmp_path / TRACEBACK).read_text()


@pytest.mark.long
def test_an_unknown_canary_is_refused_by_name() -> None:
    command = [sys.executable, "-m", "tests.bugs.canaries", "--only", "robin"]

    refused = subprocess.run(command, capture_output=True, text=True, check=False)

    assert refused.returncode == 2
    assert "robin" in refused.stderr
    assert "Traceback" not in refused.stderr


@pytest.mark.full
def test_a_simulated_canary_is_caught_and_its_log_shows_that_the_bug_acted(
    tmp_path: Path,
) -> None:
    is_expected, summary = run_one("forgotten-vote", 1, tmp_path, simulated=True)

    assert is_expected, summary
    assert summary.startswith("caught by leaders: a node voted twice in one term: ")
    times = [event.time_ns for event in read_processes(tmp_path)]
    assert times == sorted(times), "the harness uses one clock, whatever the nodes' clocks say"
    log = (tmp_path / "act" / "log").read_text()
    assert "planted bug forgotten-vote acted once" in log


FIRST_CANARIES = {
    bug.check: bug.name
    for bug in reversed(PLANTED_BUGS.values())
    if bug.check not in {None, "leaders"} and not why_skipped(bug.name, simulated=True)
}
"""One bug for each check that the test above does not cover. The stage `canaries` runs all."""


@pytest.mark.full
@pytest.mark.timeout(300)
@pytest.mark.parametrize("check, name", FIRST_CANARIES.items())
def test_each_check_catches_a_canary(check: str, name: str, tmp_path: Path) -> None:
    _, summary = run_one(name, 1, tmp_path, simulated=True)

    assert summary.startswith(f"caught by {check}: "), summary
