"""Real runs of three nodes, as short as they can be."""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
import tomllib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from subprocess import PIPE

import pytest

from huffleraft.runtime.peers.handshake import VERSIONS, Hello, opening
from jepsen_lite.cli import main
from jepsen_lite.history import read_history
from jepsen_lite.history.models import KV
from jepsen_lite.machine.cluster import ProcessEvent, clean_all, left_behind
from jepsen_lite.nemeses import Kill, read_faults
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks import check_run
from jepsen_lite.support.folders import START_ERROR, TRACEBACK
from jepsen_lite.support.jsonl import read_lines
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.canaries.context import CanaryRun
from jepsen_lite.targets.huffleraft.nemeses import injected
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run import RaftFaults, perform
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule

pytestmark = pytest.mark.anyio

PROCESSES_PER_NODE = 3
WANT_OPERATIONS = {"load", "transactions", "watches", "leases"}
"""Checks that are unknown after few operations, as on a machine busy with other tests."""


@pytest.mark.deep
def test_a_short_run_leaves_its_whole_folder_and_accuses_nobody(tmp_path: Path) -> None:
    runs = tmp_path / "runs"
    options = ("--nodes", "3", "--time-limit", "4", "--seed", "8", "--runs", str(runs), "--keep")
    command = [sys.executable, "-m", "jepsen_lite", "run", *options]

    ran = subprocess.run(command, capture_output=True, text=True, check=False)

    told = f"{' '.join(command)}\n{ran.stdout}{ran.stderr}"
    folder = runs / "latest"
    results = json.loads((folder / "results.json").read_text())
    judged = {name: check["valid"] for name, check in results["checks"].items()}
    assert False not in judged.values(), told
    assert {name for name, valid in judged.items() if valid is not True} <= WANT_OPERATIONS, told
    assert ran.returncode == {True: 0, "unknown": 2}[results["valid"]], told
    assert "report: file://" in ran.stdout
    assert set(judged) == WANT_OPERATIONS | {
        *("linearizable", "once", "leaders", "alive", "progress", "agreement", "members"),
        "proxied",
    }
    plan = tomllib.loads((folder / "run.toml").read_text())
    assert (plan["seed"], plan["nodes"], plan["clients"]) == (8, 3, 25)
    assert plan["demands"]["ok_a_second"] == round(plan["operations_a_second"] / 6, 1)
    is_usual = (plan["slowness"], plan["operations_a_second"]) == (1, 300)
    assert ("The host is slow or busy" in ran.stdout) != is_usual
    assert len(read_history(folder / "history.jsonl", KV).operations) > 100
    faults = read_faults(folder / "faults.jsonl")
    assert faults
    assert all(fault.end_ns is not None for fault in faults)
    assert "<svg" in (folder / "report.html").read_text()
    members = json.loads((folder / "ending.json").read_text())["nodes"]
    assert len(members) == 3
    for node in {"n1", "n2", "n3", *members}:
        assert f"ready id={node} " in (folder / "nodes" / node / "log").read_text()
        assert (folder / "nodes" / node / "data").is_dir() == (node in members)
    (one,) = (path for path in runs.iterdir() if not path.is_symlink())
    assert folder.readlink() == Path(one.name)


@pytest.mark.deep
@pytest.mark.timeout(400)
def test_a_bug_is_found_where_all_speak_tls_and_no_secret_is_left(tmp_path, monkeypatch, capsys):
    options = ("--nodes", "3", "--time-limit", "1", "--seed", "8", "--runs", str(tmp_path))
    folder = tmp_path / "latest"

    def has_served_the_token() -> bool:
        with_token = PROCESSES_PER_NODE * 4  # the first that is pinned to none of four nodes
        events = map(json.loads, (folder / "history.jsonl").read_text().split("\n")[:-1])
        clients = tomllib.loads((folder / "run.toml").read_text())["clients"]
        return any((one["process"] % clients, one["type"]) == (with_token, "ok") for one in events)

    async def after_the_token(_faults, live, _nemesis, proceed):
        """Wait, because this short run kills all nodes at once and may end when they are back."""
        await live.cluster.until(has_served_the_token, 30)
        return await proceed()

    monkeypatch.setattr(RaftFaults, "around_faults", after_the_token)

    with pytest.raises(SystemExit):
        main(["run", *options, "--tls", "--plant", "forgotten-vote"])

    told = "".join(capsys.readouterr())
    checks = json.loads((folder / "results.json").read_text())["checks"]
    not_true = {name for name, check in checks.items() if check["valid"] is not True}
    assert not_true - WANT_OPERATIONS == {"leaders"}, told
    assert "it voted again" in checks["leaders"]["message"]
    assert has_served_the_token(), told
    left = b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())
    assert not re.search(rb"PRIVATE KEY|\bone\.[\w-]{43}", left)


@pytest.mark.deep
def test_a_node_that_never_starts_is_told_with_its_own_words(tmp_path: Path) -> None:
    runs = tmp_path / ("a" * 250) / ("b" * 250)  # longer than SQLite opens
    command = [sys.executable, "-m", "jepsen_lite", "run", "--nodes", "1", "--runs", str(runs)]

    ran = subprocess.run(command, capture_output=True, text=True, check=False)

    assert ran.returncode == 2, ran.stderr
    assert ran.stderr.startswith("jepsen-lite: the cluster failed to start: n1 exited with code ")
    assert "huffleraft: " in ran.stderr
    assert "n1 exited with code " in (runs / "latest" / START_ERROR).read_text()
    assert len(ran.stderr.splitlines()) == 1


def wait_until(true: Callable[[], bool], running: subprocess.Popen[str]) -> None:
    """Wait without computing: the harness measures the machine meanwhile."""
    while not true():
        with suppress(subprocess.TimeoutExpired):
            running.wait(0.02)
            pytest.fail(f"it ended too early: {running.communicate()}")


@pytest.mark.deep
def test_what_was_recorded_before_the_harness_failed_is_judged(tmp_path: Path) -> None:
    """Its proxy is killed, which nothing but a fault of the harness does."""
    command = [sys.executable, "-m", "jepsen_lite", "run", "--nodes", "1", "--runs", str(tmp_path)]
    folder = tmp_path / "latest"
    with subprocess.Popen([*command, "--verbose"], stdout=PIPE, stderr=PIPE, text=True) as running:
        wait_until((folder / "ending.json").exists, running)
        *_, proxy = read_lines(folder / "harness.jsonl", ProcessEvent)
        os.kill(proxy.pid, signal.SIGKILL)
        told, complaint = running.communicate()

    assert running.returncode == 2, told + complaint
    assert "a bug in jepsen-lite: ProxyFailed: the proxy's process has ended" in complaint
    assert "load          unknown  the test harness stopped before the run finished" in told
    assert "Traceback" in (folder / TRACEBACK).read_text()
    assert left_behind(folder) == ()


@pytest.mark.deep
def test_a_run_that_is_interrupted_before_it_began_leaves_nothing_running(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "jepsen_lite", "run", "--runs", str(tmp_path)]
    started = tmp_path / "latest" / "processes.jsonl"
    with subprocess.Popen(command, stdout=PIPE, stderr=PIPE, text=True) as running:
        wait_until(lambda: started.exists() and started.stat().st_size > 0, running)
        running.send_signal(signal.SIGINT)
        _, complaint = running.communicate()

    assert (running.returncode, complaint) == (130, "jepsen-lite: interrupted\n")
    assert left_behind(tmp_path / "latest") == ()


@pytest.mark.deep
async def test_a_run_that_is_stopped_undoes_its_faults_and_judges_what_there_is(
    tmp_path: Path,
) -> None:
    progress = Progress()
    running = asyncio.create_task(perform(Plan(seed=2, nodes=3), tmp_path, progress))
    async with asyncio.timeout(120):
        while progress.journal is None or not progress.journal.active:
            assert not running.done(), running
            await asyncio.wait((running,), timeout=0.02)
    progress.stop.set()
    await running

    faults = read_faults(tmp_path / "faults.jsonl")
    results = check_run(tmp_path)
    assert faults
    assert all(fault.end_ns is not None for fault in faults)
    assert results.check("load").message.startswith("the run was stopped")
    for check in results.checks:
        expected = Verdict.UNKNOWN if check.name in WANT_OPERATIONS else Verdict.TRUE
        assert check.valid is expected, check


async def _harm(context: RunContext) -> None:
    """One node is spoken to past the proxy, one is ruined, and then they are waited for."""
    cluster = context.cluster
    async with CanaryRun.of(context) as run:
        await run.write_once(run.nodes, 0.3)
        await _speak_past_the_proxy(context)
        kill = Kill(("n1",))
        async with injected(kill, cluster, context.journal, kind="kill-one", dice=derive_rng(1)):
            (cluster.nodes["n1"].data_dir / "huffleraft.db").write_bytes(b"no database" * 1000)
        await cluster.ready(within=1.0)


async def _speak_past_the_proxy(context: RunContext) -> None:
    """Say to n3, at its own port, that we are a node that it has not met."""
    n2, n3 = (context.cluster.nodes[node] for node in ("n2", "n3"))
    cluster_id = json.loads((n2.data_dir / "identity.json").read_text())["cluster_id"]
    reader, writer = await asyncio.open_connection("127.0.0.1", n3.port)
    writer.write(opening(Hello(VERSIONS, cluster_id, "n9", 1)))
    assert await reader.read(1), "n3 answers"
    writer.close()
    await writer.wait_closed()


@pytest.mark.deep
async def test_a_run_with_a_ruined_node_and_a_bypass_is_judged(tmp_path: Path) -> None:
    """This is one test, because each worker would repeat the run of a shared fixture."""
    folder = tmp_path
    plan = Plan(seed=4, nodes=3, settle_timeouts=3, final_read_seconds=8.0)
    progress = Progress()
    running = asyncio.create_task(perform(plan, folder, progress, Schedule(6, _harm)))
    while not (progress.phase == "double vote" and left_behind(folder)):
        assert not running.done(), running
        await asyncio.wait((running,), timeout=0.02)
    ended_by_another_run = clean_all([folder])
    await running
    harmed = check_run(folder)

    # A node that will not start again is accused and stops no run.
    assert harmed.check("alive").valid is Verdict.FALSE
    assert "n1 exited unexpectedly with code 11" in harmed.check("alive").message
    assert harmed.check("progress").valid is Verdict.FALSE
    assert harmed.check("load").valid is Verdict.UNKNOWN
    assert "n1 is down" in harmed.check("load").message

    # What the nodes that serve hold is read and judged.
    for name in ("once", "linearizable"):
        assert harmed.check(name).valid is Verdict.TRUE, harmed.check(name)

    # A second vote is asked of a node that did not end by itself.
    assert harmed.check("leaders").valid is Verdict.TRUE, harmed.check("leaders")
    assert "; n2 refused to vote twice" in harmed.check("leaders").message

    # A run that asks for a second vote is not taken for left behind.
    assert ended_by_another_run == {}, harmed.check("leaders")

    # A peer that spoke past the proxy makes the run void.
    check = harmed.check("proxied")

    assert check.valid is Verdict.UNKNOWN
    assert check.message.startswith("n9 (boot 1) connected to n3 from port ")
