"""Real processes that are started, killed, paused and watched; stand-ins take the nodes' place."""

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
from jepsen_lite.machine.cluster import (
    ClusterNotReady,
    NodeNotStarted,
    Phase,
    clean_all,
    left_behind,
    read_processes,
)
from jepsen_lite.machine.cluster.process_state import birth_of, by_ps, is_gone, is_stopped
from jepsen_lite.machine.proxy import Fate
from jepsen_lite.nemeses.faults import isolation, links_between
from jepsen_lite.targets.huffleraft.cluster import Cluster, ClusterConfig, read_statuses
from jepsen_lite.targets.huffleraft.cluster.config import founding
from tests.jepsen_lite.machine.cluster.three import PATIENCE, all_agree, stand_ins

pytestmark = pytest.mark.anyio


@pytest.mark.deep
async def test_a_cluster_starts_elects_and_stops_in_good_order(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(), tmp_path) as cluster:
        await cluster.ready(within=PATIENCE)
        assert cluster.leader() in cluster.nodes
        assert cluster.running() == ("n1", "n2", "n3")
        pids = [process.pid for process in cluster.nodes.values()]
        assert [process.boot for process in cluster.nodes.values()] == [1, 1, 1]
    assert all(is_gone(pid) for pid in pids)
    assert cluster.unexpected_ends == []
    assert (tmp_path / "proxy.json").exists()


@pytest.mark.long
async def test_clients_reach_a_node_by_the_address_that_the_proxy_owns(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(1), tmp_path) as cluster, httpx2.AsyncClient() as client:
        assert str(cluster.nodes["n1"].port) not in cluster.addresses["n1"]
        answer = await client.get(f"http://{cluster.addresses['n1']}/v1/status")
    assert answer.json()["id"] == "n1"


@pytest.mark.deep
async def test_killed_nodes_are_gone_refused_and_come_back_in_their_next_boot(
    tmp_path: Path,
) -> None:
    async with Cluster.start(stand_ins(), tmp_path) as cluster:
        await cluster.ready(within=PATIENCE)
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
        await cluster.ready(within=PATIENCE)
    assert cluster.unexpected_ends == []


@pytest.mark.deep
async def test_a_paused_node_stands_still_and_leads_nobody(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(), tmp_path) as cluster:
        await cluster.ready(within=PATIENCE)
        assert await cluster.pause(["n1"]) == {"n1": True}
        assert is_stopped(cluster.nodes["n1"].pid)
        assert cluster.running() == ("n2", "n3")
        assert cluster.leader() != "n1"
        assert await cluster.has_leader(PATIENCE)
        cluster.resume(["n1"])
        assert cluster.running() == ("n1", "n2", "n3")
        assert await cluster.settled(PATIENCE) is not None


@pytest.mark.long
async def test_a_paused_node_can_be_killed(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(1), tmp_path) as cluster:
        await cluster.pause(["n1"])
        assert await cluster.kill(["n1"]) == {"n1": -signal.SIGKILL}


@pytest.mark.deep
async def test_an_isolated_leader_is_followed_by_another_in_a_higher_term(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(), tmp_path) as cluster:
        await cluster.ready(within=PATIENCE)
        await all_agree(cluster)
        term = cluster.term()
        leader = cluster.leader()
        assert leader is not None
        links = isolation(leader, cluster.nodes)
        await cluster.proxy.cut(links)
        assert await cluster.until(lambda: cluster.term() > term, PATIENCE)
        assert cluster.leader() not in {leader, None}
        await cluster.proxy.heal(dict.fromkeys(links, Fate.RESET))
        await cluster.ready(within=PATIENCE)


@pytest.mark.deep
async def test_a_node_that_ends_by_itself_is_told_with_its_last_lines(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(), tmp_path) as cluster:
        os.killpg(cluster.nodes["n2"].pid, signal.SIGABRT)
        await cluster.nodes["n2"].gone()
        (end,) = cluster.unexpected_ends
        assert (end.node, end.returncode) == ("n2", -signal.SIGABRT)
        assert "exited unexpectedly" in end.why
        assert "ready id=n2" in end.last_lines
        with pytest.raises(ClusterNotReady, match=r"n2 is down"):
            await cluster.ready(within=0.1)


@pytest.mark.long
async def test_a_node_that_does_not_start_is_told_with_its_last_lines(tmp_path: Path) -> None:
    config = stand_ins(1, "--die=the disk is on fire")
    with pytest.raises(NodeNotStarted, match=r"n1 exited with code 17.*\nthe disk is on fire"):
        async with Cluster.start(config, tmp_path):
            pass
    assert [event.event for event in read_processes(tmp_path)] == [
        Phase.STARTED,
        Phase.ENDED,
    ]


@pytest.mark.long
async def test_a_node_that_never_says_ready_is_not_left_running(tmp_path: Path) -> None:
    config = ClusterConfig(
        size=1, program=("sh", "-c", "echo hello; exec sleep 60"), start_seconds=0.5
    )
    with pytest.raises(NodeNotStarted, match=r"n1 was not ready after 0.5 s.*\nhello"):
        async with Cluster.start(config, tmp_path):
            pass
    (started, ended) = read_processes(tmp_path)
    assert ended.by_harness
    assert is_gone(started.pid)


@pytest.mark.deep
async def test_the_run_folder_records_every_process_and_every_poll(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(2), tmp_path) as cluster:
        await cluster.ready(within=PATIENCE)
        await cluster.kill(["n2"])
        await cluster.restart(["n2"])
        final = await cluster.final_statuses()
        samples = tuple(cluster.samples)
    assert [sample.status is not None and sample.status.hash for sample in final] == ["same"] * 2
    assert read_statuses(tmp_path)[: len(samples)] == samples
    of_n2 = [event for event in read_processes(tmp_path) if event.name == "n2"]
    assert [event.event for event in of_n2] == [
        *(Phase.STARTED, Phase.READY, Phase.ENDED),
        *(Phase.STARTED, Phase.READY, Phase.ENDED),
    ]
    assert [event.returncode for event in of_n2 if event.event is Phase.ENDED] == [
        -signal.SIGKILL,
        0,
    ]
    assert all(event.by_harness for event in of_n2 if event.event is Phase.ENDED)


@pytest.mark.deep
async def test_the_peer_connections_that_nodes_see_are_those_the_proxy_made(
    tmp_path: Path,
) -> None:
    async with Cluster.start(stand_ins(), tmp_path) as cluster:
        links = links_between(cluster.nodes)
        async with asyncio.timeout(PATIENCE):
            while len((report := await cluster.proxy.report()).peer_connections) < len(links):
                pass
    assert {(peer.source, peer.target) for peer in report.peer_connections} == {
        (link.source, link.target) for link in links
    }
    assert {peer.boot for peer in report.peer_connections} == {1}


@pytest.mark.long
async def test_what_a_killed_harness_left_is_ended_by_a_command_and_what_is_at_work_is_not(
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
    proxy = int(await asyncio.wait_for(harness.stdout.readline(), PATIENCE))
    left = {event.name: event.pid for event in left_behind(run)}
    assert left == {"n1": left["n1"], "n2": left["n2"], "proxy": proxy}
    assert clean_all([run]) == {}
    os.killpg(left["n1"], signal.SIGSTOP)  # as a fault does
    harness.kill()
    await harness.wait()

    assert clean_command(tmp_path) == 0

    async with asyncio.timeout(PATIENCE):
        # They are no children of ours, so nothing tells us when they are gone.
        while not all(is_gone(pid) for pid in left.values()):  # noqa: ASYNC110
            await asyncio.sleep(0)
    told = capsys.readouterr().out
    assert f"in {run}: n1 (process {left['n1']}), n2 (process {left['n2']})" in told
    assert not list(run.glob("nodes/*/data"))
    assert clean_command(tmp_path) == 0
    assert capsys.readouterr().out.startswith("found no leftover processes")


@pytest.mark.long
async def test_what_stands_still_is_left_behind_and_what_ended_is_not(tmp_path: Path) -> None:
    async with Cluster.start(stand_ins(2), tmp_path) as cluster:
        await cluster.kill(["n2"])
        await cluster.pause(["n1"])
        # What the folder says at this moment is what a harness that is killed now leaves.
        pids = [event.pid for event in left_behind(tmp_path)]
        assert pids == [cluster.nodes["n1"].pid, cluster.proxy.pid]
    assert left_behind(tmp_path) == ()


async def test_a_process_that_only_has_the_number_of_ours_is_left_alone(tmp_path: Path) -> None:
    own = os.getpid()
    birth = birth_of(own)
    assert birth is not None
    line = '{"time_ns":1,"name":"n1","event":"started","pid":%d,"birth":%d}\n'
    (tmp_path / "processes.jsonl").write_text(line % (own, birth - 1))
    assert left_behind(tmp_path) == ()
    (tmp_path / "processes.jsonl").write_text(line % (own, birth))
    assert [event.pid for event in left_behind(tmp_path)] == [own]


@pytest.mark.long
async def test_where_there_is_no_proc_ps_tells_the_same(tmp_path: Path) -> None:
    """As on macOS."""
    async with Cluster.start(stand_ins(1), tmp_path) as cluster:
        pid = cluster.nodes["n1"].pid
        state, birth = by_ps(pid)
        assert state in {"S", "R"}
        assert birth is not None
        assert abs(birth - time.time()) < 3600
        await cluster.pause(["n1"])
        assert by_ps(pid) == ("T", birth)
        await cluster.kill(["n1"])
    assert by_ps(pid) == ("", None)


def test_a_configuration_that_cannot_work_is_refused_in_a_sentence() -> None:
    with pytest.raises(ValueError, match="a cluster must have 1 to 9 nodes, not 0"):
        ClusterConfig(size=0)
    with pytest.raises(
        ValueError, match="heartbeat of 500 ms or election timeout of 400 to 800 ms"
    ):
        ClusterConfig(heartbeat_ms=500)
    with pytest.raises(ValueError, match="a planted bug cannot be combined with a custom program"):
        ClusterConfig(plant="none", program=("true",))


def test_a_planted_bug_stands_before_the_command_that_it_is_applied_to(tmp_path: Path) -> None:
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


def test_nodes_write_down_their_steps_beside_their_data_if_they_are_to(tmp_path: Path) -> None:
    config = ClusterConfig(size=1, trace=True)
    command = config.command("n1", "127.0.0.1:1", tmp_path / "data", "--bootstrap=n1=127.0.0.1:1")
    assert f"--trace={tmp_path / 'trace.jsonl'}" in command


@pytest.mark.deep
@pytest.mark.parametrize("hash_every,asked_for", [(1, True), (None, False)])
async def test_polls_ask_for_the_hash_as_often_as_they_are_told(
    tmp_path: Path, hash_every: int | None, asked_for: bool
) -> None:
    config = dataclasses.replace(stand_ins(), hash_every=hash_every)
    async with Cluster.start(config, tmp_path) as cluster:
        await cluster.ready(within=PATIENCE)
        polls = [sample.status for sample in cluster.samples if sample.status is not None]
        assert polls
        assert {status.hash is not None for status in polls} == {asked_for}
        final = await cluster.final_statuses()
        assert {sample.status.hash for sample in final if sample.status} == {"same"}
