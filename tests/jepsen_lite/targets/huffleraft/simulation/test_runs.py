"""Whole runs in simulated time: judged as real ones are, and repeated event for event."""

from __future__ import annotations

import asyncio
import html
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.nemeses.journal import FILE as FAULTS
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.targets.huffleraft.cluster.process import DISK_FAILED
from jepsen_lite.targets.huffleraft.nemeses.kinds import BREAK_DISK
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run import clients_at_work
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule
from jepsen_lite.targets.huffleraft.simulation.subprocesses import (
    Simulations,
    first_difference,
    simulate_in_subprocess,
)
from jepsen_lite.targets.huffleraft.workload.places import process_count
from tests.jepsen_lite.nemeses.running import run_nemesis


def run(*options: str, runs: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "jepsen_lite", "run", "--seed=1", *options, "--runs", str(runs)],
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.full
@pytest.mark.timeout(300)
@pytest.mark.parametrize("how", [(), ("--values",)])
def test_a_seed_repeats_a_run_in_a_process_with_other_hashes(
    tmp_path: Path, how: tuple[str, ...]
) -> None:
    options = ("--simulated", "--seed=7", "--nodes=3", "--time-limit=2", "--twice", *how)
    told = run(*options, runs=tmp_path)

    assert told.returncode == 0, told.stdout + told.stderr
    assert "verdict: true" in told.stdout
    assert "the second run was identical, event for event" in told.stdout


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_forked_run_is_the_one_its_seed_has_alone(tmp_path: Path) -> None:
    async def both() -> str | None:
        simulations = Simulations()
        for seed, name in ((1, "before"), (7, "forked")):
            plan = Plan(seed=seed, nodes=3, faults_seconds=1, simulated=True)
            (tmp_path / name).mkdir()
            await simulations.run(plan, tmp_path / name)
        await simulations.close()
        (tmp_path / "alone").mkdir()
        await simulate_in_subprocess(plan, tmp_path / "alone", print)
        return first_difference(tmp_path / "forked", tmp_path / "alone")

    assert asyncio.run(both()) is None
    assert first_difference(tmp_path / "before", tmp_path / "alone") is not None


@pytest.mark.full
@pytest.mark.timeout(300)
def test_the_command_in_the_report_repeats_the_run(tmp_path: Path) -> None:
    first, second = tmp_path / "first", tmp_path / "second"
    run("--simulated", "--values", "--nodes=3", "--time-limit=1", "--rate=5.1234567", runs=first)

    report = (first / "latest" / "report.html").read_text()
    (options,) = re.findall("<code>jepsen-lite run (.*?)</code>", report)
    run(*shlex.split(html.unescape(options)), runs=second)

    assert (second / "latest" / "history.jsonl").read_text()
    assert first_difference(first / "latest", second / "latest") is None


async def break_disks(context: RunContext) -> None:
    async with clients_at_work(
        context.mixed.plan, context.cluster, context.recorder, activity=None
    ):
        outcome = await run_nemesis(
            context.cluster, context.journal, seed=1, time_limit=2, kinds=(BREAK_DISK,)
        )
        assert outcome.unbitten == ()


def broken_disks(plan: Plan, _folder: Path) -> Schedule:
    return Schedule(process_count(plan.nodes + 1), break_disks)


@pytest.mark.long
def test_a_node_ends_when_its_disk_fails_and_comes_back_with_all_it_acknowledged(
    tmp_path: Path,
) -> None:
    plan = Plan(seed=7, nodes=3, simulated=True, values=True)
    asyncio.run(simulate_in_subprocess(plan, tmp_path, print, schedule=f"{__name__}:broken_disks"))

    results = {check.name: check.valid for check in check_run(tmp_path).checks}
    assert results["alive"] is results["once"] is results["linearizable"] is Verdict.TRUE
    ends = [one for one in read_faults(tmp_path / FAULTS) if one.did_bite]
    assert ends
    assert all(one.bit.gone == dict.fromkeys(one.target, DISK_FAILED) for one in ends)


@pytest.mark.long
def test_what_only_real_processes_can_do_is_refused(tmp_path: Path) -> None:
    for options, words in (
        (("--simulated", "--tls"), "--simulated cannot be combined with --tls or --trace"),
        (("--twice",), "--twice requires --simulated"),
        (("--values",), "--values requires --simulated"),
    ):
        told = run(*options, runs=tmp_path)
        assert told.returncode == 254
        assert words in told.stderr
    assert not list(tmp_path.iterdir())


def test_the_first_event_that_differs_is_named(tmp_path: Path) -> None:
    one, other = tmp_path / "one", tmp_path / "other"
    for folder, index, word in ((one, 1, "a"), (other, 2, "b")):
        log = folder / "nodes" / "n1" / "log"
        log.parent.mkdir(parents=True)
        log.write_text(f"2027-01-15T08:00:02.500Z INFO n1 same\n2027-01-15T08:00:09.000Z {word}\n")
        event = '{{"process":0,"time":{},"index":{}}}\n'.format
        (folder / "history.jsonl").write_text(event(1_000, 1) + event(3_000_000_000, index))

    assert first_difference(one, one) is None
    difference = first_difference(one, other)
    assert difference is not None
    assert difference.startswith("3.000000 s: line 2 of history.jsonl")
    assert '"index":1' in difference
    assert '"index":2' in difference
