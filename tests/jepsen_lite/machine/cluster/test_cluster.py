"""Start, kill, pause and poll real processes, which are fake nodes."""

from __future__ import annotations

import asyncio
import dataclasses
import os
import signal
import socket
import sys
import time
from pathlib import Path

import httpx2
import pytest

from jepsen_lite.cli.clean import clean as clean_command
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.cluster.leftovers import clean_all, left_behind
from jepsen_lite.machine.cluster.process import NodeNotStarted
from jepsen_lite.machine.cluster.process_events import Phase, read_processes
from jepsen_lite.machine.cluster.process_state import birth_of, by_ps, is_gone, is_stopped
from jepsen_lite.machine.proxy.links import Fate
from jepsen_lite.nemeses.faults import isolation, links_between
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig, founding
from jepsen_lite.targets.huffleraft.cluster.status import read_statuses
from tests.jepsen_lite.machine.cluster.three import TIMEOUT, all_agree, fake_nodes

pytestmark = pytest.mark.anyio


@pytest.mark.long
async def test_a_cluster_starts_elects_a_leader_and_stops_cleanly(tmp_path: Path) -> None:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        assert cluster.leader() in cluster.nodes
        assert cluster.running() == ("n1", "n2", "n3")
        pids = [process.pid for process in cluster.nodes.values()]
        assert [process.boot for process in cluster.nodes.values()] == [1, 1, 1]
    assert all(is_gone(pid) for pid in pids)
    assert cluster.unexpected_ends == []
    assert (tmp_path / "proxy.json").exists()


@pytest.mark.long
async def test_clients_reach_a_node_through_the_proxys_address(tmp_path: Path) -> None:
    async with Cluster.start(fake_nodes(1), tmp_path) as cluster, httpx2.AsyncClient() as client:
        assert str(cluster.nodes["n1"].port) not in cluster.addresses["n1"]
        response = await client.get(f"http://{cluster.addresses['n1']}/v1/status")
    assert response.json()["id"] == "n1"


@pytest.mark.long
async def test_killed_nodes_refuse_connections_and_restart_with_the_next_boot_number(
    tmp_path: Path,
) -> None:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        pids = [cluster.nodes[node].pid for node in ("n1", "n2")]
        assert await cluster.kill(["n1", "n2"]) == {"n1": -signal.SIGKILL, "n2": -signal.SIGKILL}
        assert all(is_gone(pid) for pid in pids)
        assert cluster.running() == ("n3",)
        assert cluster.leader() != "n1"
        host, port = cluster.addresses["n1"].split(":")
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((host, int(port)))
        assert await cluster.restart(cluster.nodes) == ()
        assert [process.boot for process in cluster.nodes.values()] == [2, 2, 1]
        await cluster.ready(within=TIMEOUT)
    assert cluster.unexpected_ends == []


@pytest.mark.long
async def test_a_paused_node_is_stopped_and_does_not_count_as_the_leader(tmp_path: Path) -> None:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        assert await cluster.pause(["n1"]) == {"n1": True}
        assert is_stopped(cluster.nodes["n1"].pid)
        assert cluster.running() == ("n2", "n3")
        assert cluster.leader() != "n1"
        assert await cluster.has_leader(TIMEOUT)
        cluster.resume(["n1"])
        assert cluster.running() == ("n1", "n2", "n3")
        assert await cluster.settled(TIMEOUT) is not None


@pytest.mark.long
async def test_a_paused_node_can_be_killed(tmp_path: Path) -> None:
    async with Cluster.start(fake_nodes(1), tmp_path) as cluster:
        await cluster.pause(["n1"])
        assert await cluster.kill(["n1"]) == {"n1": -signal.SIGKILL}


@pytest.mark.long
async def test_an_isolated_leader_is_replaced_in_a_higher_term(tmp_path: Path) -> None:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        await all_agree(cluster)
        term = cluster.term()
        leader = cluster.leader()
        assert leader is not None
        links = isolation(leader, cluster.nodes)
        await cluster.proxy.cut(links)
        assert await cluster.until(lambda: cluster.term() > term, TIMEOUT)
        assert cluster.leader() not in {leader, None}
        await cluster.proxy.heal(dict.fromkeys(links, Fate.RESET))
        await cluster.ready(within=TIMEOUT)


@pytest.mark.long
async def test_an_unexpected_exit_is_reported_with_the_last_lines_of_the_log(
    tmp_path: Path,
) -> None:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        os.killpg(cluster.nodes["n2"].pid, signal.SIGABRT)
        await cluster.nodes["n2"].gone()
        (end,) = cluster.unexpected_ends
        assert (end.node, end.returncode) == ("n2", -signal.SIGABRT)
        assert "exited unexpectedly" in end.why
        assert "ready id=n2" in end.last_lines
        with pytest.raises(ClusterNotReady, match=r"n2 is down"):
            await cluster.ready(within=0.1)


@pytest.mark.long
async def test_a_failed_start_is_reported_with_the_last_lines_of_the_log(tmp_path: Path) -> None:
    config = fake_nodes(1, "--die=the disk is on fire")
    with pytest.raises(NodeNotStarted, match=r"n1 exited with code 17.*\nthe disk is on fire"):
        async with Cluster.start(config, tmp_path):
            pass
    assert [event.event for event in read_processes(tmp_path)] == [
        Phase.STARTED,
        Phase.ENDED,
    ]


@pytest.mark.long
async def test_a_node_that_never_becomes_ready_is_not_left_running(tmp_path: Path) -> None:
    config = ClusterConfig(
        size=1, program=("sh", "-c", "echo hello; exec sleep 60"), start_seconds=0.5
    )
    with pytest.raises(NodeNotStarted, match=r"n1 was not ready after 0.5 s.*\nhello"):
        async with Cluster.start(config, tmp_path):
            pass
    (started, ended) = read_processes(tmp_path)
    assert ended.by_harness
    assert is_gone(started.pid)


@pytest.mark.long
async def test_the_run_folder_records_every_process_and_every_poll(tmp_path: Path) -> None:
    async with Cluster.start(fake_nodes(2), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        await cluster.kill(["n2"])
        await cluster.restart(["n2"])
        final = await cluster.final_statuses()
        samples = tuple(cluster.samples)
    assert [sample.status is not None and sample.status.hash for sample in final] == ["same"] * 2
    assert read_statuses(tmp_path)[: len(samples)] == samples
    events_of_n2 = [event for event in read_processes(tmp_path) if event.name == "n2"]
    assert [event.event for event in events_of_n2] == [
        *(Phase.STARTED, Phase.READY, Phase.ENDED),
        *(Phase.STARTED, Phase.READY, Phase.ENDED),
    ]
    assert [event.returncode for event in events_of_n2 if event.event is Phase.ENDED] == [
        -signal.SIGKILL,
        0,
    ]
    assert all(event.by_harness for event in events_of_n2 if event.event is Phase.ENDED)


@pytest.mark.long
async def test_the_peer_connections_that_nodes_see_are_those_the_proxy_made(
    tmp_path: Path,
) -> None:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        links = links_between(cluster.nodes)
        async with asyncio.timeout(TIMEOUT):
            while len((report := await cluster.proxy.report()).peer_connections) < len(links):
                pass
    assert {(peer.source, peer.target) for peer in report.peer_connections} == {
        (link.source, link.target) for link in links
    }
    assert {peer.boot for peer in report.peer_connections} == {1}


@pytest.mark.long
async def test_clean_kills_the_processes_of_a_killed_harness_but_not_of_a_live_one(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = tmp_path / "20260101T120000Z-7"
    harness = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "tests.jepsen_lite.machine.cluster.doomed",
        str(run),
        stdout=asyncio.subprocess.PIPE,
    )
    assert harness.stdout is not None
    proxy = int(await asyncio.wait_for(harness.stdout.readline(), TIMEOUT))
    left = {event.name: event.pid for event in left_behind(run)}
    assert left == {"n1": left["n1"], "n2": left["n2"], "proxy": proxy}
    assert clean_all([run]) == {}
    os.killpg(left["n1"], signal.SIGSTOP)  # as a pause fault does
    harness.kill()
    await harness.wait()

    assert clean_command.callback(runs=tmp_path) == 0

    async with asyncio.timeout(TIMEOUT):
        # They are not our children, so we have to poll for their exit.
        while not all(is_gone(pid) for pid in left.values()):  # noqa: ASYNC110
            await asyncio.sleep(0)
    output = capsys.readouterr().out
    assert f"in {run}: n1 (process {left['n1']}), n2 (process {left['n2']})" in output
    assert list(run.glob("nodes/*/data"))  # The run may have failed.
    assert clean_command.callback(runs=tmp_path) == 0
    assert capsys.readouterr().out.startswith("found no leftover processes")


@pytest.mark.long
async def test_a_paused_process_counts_as_left_behind_and_an_exited_one_does_not(
    tmp_path: Path,
) -> None:
    async with Cluster.start(fake_nodes(2), tmp_path) as cluster:
        await cluster.kill(["n2"])
        await cluster.pause(["n1"])
        # If the harness were killed now, it would leave the folder in this state.
        pids = [event.pid for event in left_behind(tmp_path)]
        assert pids == [cluster.nodes["n1"].pid, cluster.proxy.pid]
    assert left_behind(tmp_path) == ()


async def test_a_process_with_a_reused_pid_is_left_alone(tmp_path: Path) -> None:
    own = os.getpid()
    birth = birth_of(own)
    assert birth is not None
    line = '{"time_ns":1,"name":"n1","event":"started","pid":%d,"birth":%d}\n'
    (tmp_path / "processes.jsonl").write_text(line % (own, birth - 1))
    assert left_behind(tmp_path) == ()
    (tmp_path / "processes.jsonl").write_text(line % (own, birth))
    assert [event.pid for event in left_behind(tmp_path)] == [own]


@pytest.mark.long
async def test_ps_gives_the_state_and_the_start_time_of_a_process(tmp_path: Path) -> None:
    """The harness uses ps where there is no /proc, as on macOS."""
    async with Cluster.start(fake_nodes(1), tmp_path) as cluster:
        pid = cluster.nodes["n1"].pid
        state, birth = by_ps(pid)
        assert state in {"S", "R"}
        assert birth is not None
        assert abs(birth - time.time()) < 3600
        await cluster.pause(["n1"])
        assert by_ps(pid) == ("T", birth)
        await cluster.kill(["n1"])
    assert by_ps(pid) == ("", None)


def test_an_invalid_configuration_is_refused_with_a_reason() -> None:
    with pytest.raises(ValueError, match="a cluster must have 1 to 9 nodes, not 0"):
        ClusterConfig(size=0)
    with pytest.raises(
        ValueError, match="heartbeat of 500 ms or election timeout of 400 to 800 ms"
    ):
        ClusterConfig(heartbeat_ms=500)
    with pytest.raises(ValueError, match="a planted bug cannot be combined with a custom program"):
        ClusterConfig(plant="none", program=("true",))


def test_a_planted_bug_is_named_before_the_serve_command(tmp_path: Path) -> None:
    addresses = {"n1": "127.0.0.1:1", "n2": "127.0.0.1:2"}
    config = ClusterConfig(size=2, plant="stale-reads")
    command = config.command("n2", addresses["n2"], tmp_path, founding(addresses))
    assert command[1:6] == (
        "-m",
        "jepsen_lite.targets.huffleraft.planted_bugs",
        "stale-reads",
        "--",
        "serve",
    )
    assert "--advertise=127.0.0.1:2" in command
    assert "--bootstrap=n1=127.0.0.1:1,n2=127.0.0.1:2" in command
    assert {"--snapshot-entries=500", "--trailing-entries=50"} <= set(command)


def test_the_trace_file_is_next_to_the_data_directory(tmp_path: Path) -> None:
    config = ClusterConfig(size=1, trace=True)
    command = config.command(
        "n1", "127.0.0.1:1", tmp_path / "data", founding({"n1": "127.0.0.1:1"})
    )
    assert f"--trace={tmp_path / 'trace.jsonl'}" in command


@pytest.mark.long
@pytest.mark.parametrize("hash_every,has_hash", [(1, True), (None, False)])
async def test_polls_request_the_hash_only_if_configured_to(
    tmp_path: Path, hash_every: int | None, has_hash: bool
) -> None:
    config = dataclasses.replace(fake_nodes(), hash_every=hash_every)
    async with Cluster.start(config, tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        polls = [sample.status for sample in cluster.samples if sample.status is not None]
        assert polls
        assert {status.hash is not None for status in polls} == {has_hash}
        final = await cluster.final_statuses()
        assert {sample.status.hash for sample in final if sample.status} == {"same"}
