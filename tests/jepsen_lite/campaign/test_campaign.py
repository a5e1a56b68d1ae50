"""Campaigns resume where they stopped, and report each kind of failure once."""

from __future__ import annotations

import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.campaign import FILE, FinishedRun, plan_for_seed, summary
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.jsonl import read_lines
from jepsen_lite.targets.huffleraft.plan import command
from jepsen_lite.targets.huffleraft.simulation.figures import Figures
from jepsen_lite.targets.huffleraft.simulation.rare_events import EXPECTED_HOURS, TRUNCATION

ALL = dict.fromkeys(EXPECTED_HOURS, 1)


def a_run(seed: int, *, hours: float = 1.0, **known: object) -> FinishedRun:
    figures = Figures(seconds=3600 * hours, cpu_seconds=60, rare_events=ALL)
    again = command(plan_for_seed(seed, 20, "lost-write"))
    return FinishedRun(seed=seed, command=again, **({"figures": figures} | known))


def campaign(folder: Path, *options: str) -> subprocess.CompletedProcess[str]:
    command = ["campaign", "--simulated", "--time-limit=1", "--folder", str(folder), *options]
    return subprocess.run(
        [sys.executable, "-m", "jepsen_lite", *command], capture_output=True, text=True, check=False
    )


@pytest.mark.deep
@pytest.mark.timeout(300)
def test_a_campaign_goes_on_after_its_last_seed(tmp_path: Path) -> None:
    for seed in (5, 6):
        told = campaign(tmp_path, "--for=0.1s", "--seed=5")

        assert told.returncode in {0, 2}, told.stdout + told.stderr  # a second may show too little
        assert [run.seed for run in read_lines(tmp_path / FILE, FinishedRun)][-1] == seed
    assert told.stdout.splitlines()[1].startswith("2 runs, ")


def test_a_kind_of_failure_is_one_line_with_the_command_that_shows_it_again() -> None:
    runs = [
        a_run(7),
        a_run(9, failed={"once": "one key is gone"}),
        a_run(8, failed={"once": "two keys are gone", "leaders": "two"}),
    ]
    told = summary(runs)

    assert told.valid is Verdict.FALSE
    assert "once false in 2 of 3 runs: two keys are gone" in told.lines
    assert told.lines.count(f"    to reproduce: {runs[2].command}") == 2
    again = shlex.split(runs[2].command)
    assert again[:5] == ["jepsen-lite", "run", "--simulated", "--seed", "8"]
    assert again[-2:] == ["--plant", "lost-write"]


def test_what_was_expected_and_never_happened_leaves_a_campaign_unknown() -> None:
    rare = {event: 1 for event in EXPECTED_HOURS if event != TRUNCATION}
    hours = EXPECTED_HOURS[TRUNCATION]
    for lasted, valid in ((hours / 2, Verdict.TRUE), (hours, Verdict.UNKNOWN)):
        told = summary([a_run(1, figures=Figures(seconds=3600 * lasted, rare_events=rare))])
        assert told.valid is valid
        assert f"rare events that never occurred: {TRUNCATION}" in told.lines[-2]
    assert summary([]).valid is Verdict.UNKNOWN


@pytest.mark.long
def test_a_campaign_needs_a_target_or_simulated_time(tmp_path: Path) -> None:
    told = subprocess.run(
        [sys.executable, "-m", "jepsen_lite", "campaign", "--folder", str(tmp_path / "c")],
        capture_output=True,
        text=True,
        check=False,
    )
    assert told.returncode == 254
    assert "add --simulated" in told.stderr
    assert not list(tmp_path.iterdir())
