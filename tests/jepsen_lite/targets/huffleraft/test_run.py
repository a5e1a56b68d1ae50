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

from huffleraft.node.runtime.peers.handshake import VERSIONS, Hello, opening
from jepsen_lite.cli import main
from jepsen_lite.history import read_history
from jepsen_lite.history.models import KV
from jepsen_lite.machine.cluster.leftovers import clean_all, left_behind
from jepsen_lite.machine.cluster.process_events import ProcessEvent
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.support.folders import START_ERROR, TRACEBACK
from jepsen_lite.support.jsonl import read_lines
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.nemeses.inject import injected
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run import RaftFaults, perform
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule
from tests.bugs.canaries.context import CanaryRun

pytestmark = pytest.mark.anyio

PROCESSES_PER_NODE = 3
NEED_LOAD = {"load", "transactions", "watches", "leases"}
"""Checks that are unknown if there are few operations, as on a busy machine."""


@pytest.mark.long
def test_a_short_run_writes_all_its_files_and_finds_no_violation(tmp_path: Path) -> None:
    runs = tmp_path / "runs"
    options = ("--nodes", "3", "--time-limit", "4", "--seed", "8", "--runs", str(runs), "--keep")
    command = [sys.executable, "-m", "jepsen_lite", "run", *options]

    done = subprocess.run(command, capture_output=True, text=True, check=False)

    output = f"{' '.join(command)}\n{done.stdout}{done.stderr}"
    folder = runs / "latest"
    results = json.loads((folder / "results.json").read_text())
    verdicts = {name: check["valid"] for name, check in results["checks"].items()}
    assert False not in verdicts.values(), output
    assert {name for name, valid in verdicts.items() if valid is not True} <= NEED_LOAD, output
    assert done.returncode == {True: 0, "unknown": 2}[results["valid"]], output
    assert "report: file://" in done.stdout
    assert set(verdicts) == NEED_LOAD | {
        *("linearizable", "once", "leaders", "alive", "progress", "agreement", "members"),
        "proxied",
    }
    plan = tomllib.loads((folder / "run.toml").read_text())
    assert (plan["seed"], plan["nodes"], plan["clients"]) == (8, 3, 25)
    assert plan["demands"]["ok_a_second"] == round(plan["operations_a_second"] / 6, 1)
    is_usual = (plan["slowness"], plan["operations_a_second"]) == (1, 300)
    assert ("The host is slow or busy" in done.stdout) != is_usual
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


@pytest.mark.full
@pytest.mark.timeout(400)
def test_a_bug_is_found_with_tls_and_no_secret_is_left_in_the_folder(tmp_path, monkeypatch, capsys):
    options = ("--nodes", "3", "--time-limit", "1", "--seed", "8", "--runs", str(tmp_path))
    folder = tmp_path / "latest"

    def has_served_the_token() -> bool:
        with_token = PROCESSES_PER_NODE * 4  # the first client not pinned to one of four nodes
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

    output = "".join(capsys.readouterr())
    checks = json.loads((folder / "results.json").read_text())["checks"]
    not_true = {name for name, check in checks.items() if check["valid"] is not True}
    assert not_true - NEED_LOAD == {"leaders"}, output
    assert "it voted again" in checks["leaders"]["message"]
    assert has_served_the_token(), output
    left = b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())
    assert not re.search(rb"PRIVATE KEY|\bone\.[\w-]{43}", left)


@pytest.mark.long
def test_a_node_that_fails_to_start_is_reported_with_its_own_error(tmp_path: Path) -> None:
    runs = tmp_path / ("a" * 250) / ("b" * 250)  # too long a path for SQLite
    command = [sys.executable, "-m", "jepsen_lite", "run", "--nodes", "1", "--runs", str(runs)]

    done = subprocess.run(command, capture_output=True, text=True, check=False)

    assert done.returncode == 2, done.stderr
    assert done.stderr.startswith("jepsen-lite: the cluster failed to start: n1 exited with code ")
    assert "huffleraft: " in done.stderr
    assert "n1 exited with code " in (runs / "latest" / START_ERROR).read_text()
    assert len(done.stderr.splitlines()) == 1


def wait_until(condition: Callable[[], bool], running: subprocess.Popen[str]) -> None:
    """Wait for *condition* without using the CPU, because the harness is measuring the machine."""
    while not condition():
        with suppress(subprocess.TimeoutExpired):
            running.wait(0.02)
            pytest.fail(f"it ended too early: {running.communicate()}")


@pytest.mark.full
def test_the_history_is_checked_even_if_the_harness_fails(tmp_path: Path) -> None:
    """The test kills the proxy, which otherwise exits only because of a bug in the harness."""
    command = [sys.executable, "-m", "jepsen_lite", "run", "--nodes", "1", "--runs", str(tmp_path)]
    folder = tmp_path / "latest"
    command += ["--verbose", "--seed=1"]
    with subprocess.Popen(command, stdout=PIPE, stderr=PIPE, text=True) as running:
        wait_until((folder / "ending.json").exists, running)
        *_, proxy = read_lines(folder / "harness.jsonl", ProcessEvent)
        os.kill(proxy.pid, signal.SIGKILL)
        output, errors = running.communicate()

    assert running.returncode == 2, output + errors
    assert "a bug in jepsen-lite: ProxyFailed: the proxy's process has ended" in errors
    assert "load          unknown  the test harness stopped before the run finished" in output
    assert "Traceback" in (folder / TRACEBACK).read_text()
    assert left_behind(folder) == ()


@pytest.mark.long
def test_a_run_that_is_interrupted_before_it_began_leaves_nothing_running(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "jepsen_lite", "run", "--runs", str(tmp_path)]
    started = tmp_path / "latest" / "processes.jsonl"
    with subprocess.Popen(command, stdout=PIPE, stderr=PIPE, text=True) as running:
        wait_until(lambda: started.exists() and started.stat().st_size > 0, running)
        running.send_signal(signal.SIGINT)
        _, errors = running.communicate()

    assert (running.returncode, errors) == (130, "jepsen-lite: interrupted\n")
    assert left_behind(tmp_path / "latest") == ()


@pytest.mark.full
async def test_a_stopped_run_undoes_its_faults_and_checks_the_history_so_far(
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
        expected = Verdict.UNKNOWN if check.name in NEED_LOAD else Verdict.TRUE
        assert check.valid is expected, check


async def _harm(context: RunContext) -> None:
    """Bypass the proxy to reach one node, corrupt another, and then wait for the cluster."""
    cluster = context.cluster
    async with CanaryRun.of(context) as run:
        await run.write_once(run.nodes, 0.3)
        await _bypass_the_proxy(context)
        kill = Kill(("n1",))
        async with injected(kill, cluster, context.journal, kind="kill-one", dice=derive_rng(1)):
            (cluster.nodes["n1"].data_dir / "huffleraft.db").write_bytes(b"no database" * 1000)
        await cluster.ready(within=1.0)


async def _bypass_the_proxy(context: RunContext) -> None:
    """Connect directly to n3's own port, and claim to be an unknown node."""
    n2, n3 = (context.cluster.nodes[node] for node in ("n2", "n3"))
    cluster_id = json.loads((n2.data_dir / "identity.json").read_text())["cluster_id"]
    reader, writer = await asyncio.open_connection("127.0.0.1", n3.port)
    writer.write(opening(Hello(VERSIONS, cluster_id, "n9", 1)))
    assert await reader.read(1), "n3 answers"
    writer.close()
    await writer.wait_closed()


@pytest.mark.full
async def test_a_run_with_a_corrupt_node_and_a_bypassed_proxy_is_checked(tmp_path: Path) -> None:
    """These checks share one test, because each xdist worker would repeat a shared fixture."""
    folder = tmp_path
    plan = Plan(seed=4, nodes=3, settle_timeouts=3, final_read_seconds=8.0)
    progress = Progress()
    running = asyncio.create_task(perform(plan, folder, progress, Schedule(6, _harm)))
    while not (progress.phase == "double vote" and left_behind(folder)):
        assert not running.done(), running
        await asyncio.wait((running,), timeout=0.02)
    cleaned = clean_all([folder])
    await running
    results = check_run(folder)

    # A node that cannot restart is reported, and the run continues.
    assert results.check("alive").valid is Verdict.FALSE
    assert "n1 exited unexpectedly with code 11" in results.check("alive").message
    assert results.check("progress").valid is Verdict.FALSE
    assert results.check("load").valid is Verdict.UNKNOWN
    assert "n1 is down" in results.check("load").message

    # The data on the remaining nodes is still read and checked.
    for name in ("once", "linearizable"):
        assert results.check(name).valid is Verdict.TRUE, results.check(name)

    # The double-vote test uses a node that has not crashed.
    assert results.check("leaders").valid is Verdict.TRUE, results.check("leaders")
    assert "; n2 refused to vote twice" in results.check("leaders").message

    # During the double-vote test, `clean` does not mistake the run for an abandoned one.
    assert cleaned == {}, results.check("leaders")

    # A peer that bypassed the proxy makes the check inconclusive.
    check = results.check("proxied")

    assert check.valid is Verdict.UNKNOWN
    assert check.message.startswith("n9 (boot 1) connected to n3 from port ")
