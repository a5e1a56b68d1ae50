"""Campaigns resume where they stopped, and report each kind of failure once."""

from __future__ import annotations

import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.campaign import plan_for_seed, summary
from jepsen_lite.campaign.coordinator import FILE
from jepsen_lite.campaign.results import FinishedRun
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.jsonl import read_lines
from jepsen_lite.targets.huffleraft.plan import command
from jepsen_lite.targets.huffleraft.simulation.figures import Figures
from jepsen_lite.targets.huffleraft.simulation.rare_events import EXPECTED_HOURS, TRUNCATION

ALL = dict.fromkeys(EXPECTED_HOURS, 1)


def finished_run(seed: int, *, hours: float = 1.0, **fields: object) -> FinishedRun:
    figures = Figures(seconds=3600 * hours, cpu_seconds=60, rare_events=ALL)
    repeat = command(plan_for_seed(seed, 20, "lost-write"))
    return FinishedRun(seed=seed, command=repeat, **({"figures": figures} | fields))


def campaign(folder: Path, *options: str) -> subprocess.CompletedProcess[str]:
    command = ["campaign", "--simulated", "--time-limit=1", "--folder", str(folder), *options]
    return subprocess.run(
        [sys.executable, "-m", "jepsen_lite", *command], capture_output=True, text=True, check=False
    )


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_campaign_resumes_after_its_last_seed(tmp_path: Path) -> None:
    for seed in (5, 6):
        done = campaign(tmp_path, "--for=0.1s", "--seed=5")

        assert done.returncode in {0, 2}, done.stdout + done.stderr  # It may be unknown.
        assert [run.seed for run in read_lines(tmp_path / FILE, FinishedRun)][-1] == seed
    assert done.stdout.splitlines()[1].startswith("2 runs, ")


def test_each_kind_of_failure_is_reported_once_with_a_command_that_repeats_it() -> None:
    runs = [
        finished_run(7),
        finished_run(9, failed={"once": "one key is gone"}),
        finished_run(8, failed={"once": "two keys are gone", "leaders": "two"}),
    ]
    result = summary(runs)

    assert result.valid is Verdict.FALSE
    assert "once false in 2 of 3 runs: two keys are gone" in result.lines
    assert result.lines.count(f"    to reproduce: {runs[2].command}") == 2
    repeat = shlex.split(runs[2].command)
    assert repeat[:5] == ["jepsen-lite", "run", "--simulated", "--seed", "8"]
    assert repeat[-2:] == ["--plant", "lost-write"]


def test_a_campaign_is_unknown_if_an_expected_rare_event_never_occurred() -> None:
    rare = {event: 1 for event in EXPECTED_HOURS if event != TRUNCATION}
    hours = EXPECTED_HOURS[TRUNCATION]
    for lasted, valid in ((hours / 2, Verdict.TRUE), (hours, Verdict.UNKNOWN)):
        result = summary(
            [finished_run(1, figures=Figures(seconds=3600 * lasted, rare_events=rare))]
        )
        assert result.valid is valid
        assert f"rare events that never occurred: {TRUNCATION}" in result.lines[-2]
    assert summary([]).valid is Verdict.UNKNOWN


@pytest.mark.long
def test_a_campaign_needs_a_target_or_simulated_time(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "jepsen_lite", "campaign", "--folder", str(tmp_path / "c")],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 254
    assert "add --simulated" in done.stderr
    assert not list(tmp_path.iterdir())
