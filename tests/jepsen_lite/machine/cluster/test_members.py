"""Add, remove and retire the nodes of a cluster of fake nodes."""

from __future__ import annotations

import os
import shutil
import signal
import socket
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from jepsen_lite.machine.cluster.process import State
from jepsen_lite.machine.cluster.process_events import Phase, read_processes
from jepsen_lite.machine.cluster.process_state import is_gone
from jepsen_lite.machine.proxy.ports import first_ephemeral_port
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.node_api import remove_member
from jepsen_lite.targets.huffleraft.cluster.process import LEFT
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from tests.jepsen_lite.machine.cluster.three import TIMEOUT, fake_nodes

pytestmark = [pytest.mark.anyio, pytest.mark.long]


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with Cluster.start(fake_nodes(), tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        yield cluster


async def wait_for_voters(cluster: Cluster, *nodes: str) -> None:
    """Wait until the voters are exactly *nodes*."""
    assert await cluster.until(lambda: set(cluster.voters() or ()) == set(nodes), TIMEOUT)


async def test_a_new_node_gets_a_new_id_and_a_proxy_address_and_becomes_a_voter(
    cluster: Cluster,
) -> None:
    assert await cluster.add() == "n4"
    port = int(cluster.addresses["n4"].split(":")[1])
    assert port < first_ephemeral_port()
    assert port != cluster.nodes["n4"].port
    assert len(set(cluster.addresses.values())) == 4
    await wait_for_voters(cluster, "n1", "n2", "n3", "n4")
    assert await cluster.settled(TIMEOUT) is not None
    report = await cluster.proxy.report()
    assert {("n4", "n1"), ("n1", "n4")} <= {
        (peer.source, peer.target) for peer in report.peer_connections
    }


async def test_a_joining_node_that_was_killed_restarts_and_joins(cluster: Cluster) -> None:
    await cluster.add()
    assert await cluster.kill(["n4"]) == {"n4": -signal.SIGKILL}
    assert await cluster.restart(cluster.nodes) == ()
    assert cluster.nodes["n4"].boot == 2
    await wait_for_voters(cluster, "n1", "n2", "n3", "n4")


async def test_a_permanently_killed_node_is_never_restarted_and_only_its_log_remains(
    cluster: Cluster, tmp_path: Path
) -> None:
    data = tmp_path / "nodes" / "n3" / "data"
    host, port = cluster.addresses["n3"].split(":")
    assert await cluster.condemn("n3") == -signal.SIGKILL
    assert await cluster.restart(cluster.nodes) == ()
    assert cluster.nodes["n3"].state is State.DOWN
    assert data.exists()
    await cluster.retire("n3")
    assert not data.exists()
    assert (tmp_path / "nodes" / "n3" / "log").exists()
    assert set(cluster.nodes) == set(cluster.addresses) == {"n1", "n2"}
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((host, int(port)))
    await cluster.restart(["n3"])  # This is what undoing a fault does.
    cluster.resume(["n3"])
    assert await cluster.pause(["n3"]) == {}
    assert await cluster.kill(["n3"]) == {}
    seen = len([sample for sample in cluster.samples if sample.node == "n3"])
    await cluster.refresh()
    assert len([sample for sample in cluster.samples if sample.node == "n3"]) == seen
    assert await cluster.add() == "n4"  # An ID is never reused.


async def test_a_node_without_a_data_directory_can_be_retired(
    tmp_path: Path,
) -> None:
    async with Cluster.start(fake_nodes(1), tmp_path) as cluster:
        await cluster.condemn("n1")
        shutil.rmtree(cluster.nodes["n1"].data_dir)
        await cluster.retire("n1")
        assert cluster.nodes == {}


async def test_only_the_normal_exit_of_a_removed_node_is_expected(
    cluster: Cluster,
) -> None:
    cluster.let_leave("n2")
    pid = cluster.nodes["n2"].pid
    assert await remove_member(cluster, "n2") == 200
    await cluster.nodes["n2"].gone()
    assert is_gone(pid)
    assert cluster.nodes["n2"].returncode == LEFT
    assert cluster.nodes["n2"].has_left
    assert cluster.unexpected_ends == []
    assert await cluster.restart(cluster.nodes) == ()
    assert cluster.nodes["n2"].state is State.DOWN
    (ended,) = [one for one in read_processes(cluster.run_folder) if one.event is Phase.ENDED]
    assert (ended.returncode, ended.by_harness) == (LEFT, True)

    cluster.let_leave("n3")
    os.killpg(cluster.nodes["n3"].pid, signal.SIGABRT)  # It may leave, but it must not crash.
    await cluster.nodes["n3"].gone()
    assert [end.node for end in cluster.unexpected_ends] == ["n3"]


async def test_an_exit_as_removed_is_unexpected_if_the_harness_did_not_plan_it(
    cluster: Cluster,
) -> None:
    assert await remove_member(cluster, "n2") == 200
    await cluster.nodes["n2"].gone()
    assert [end.returncode for end in cluster.unexpected_ends] == [LEFT]


async def test_a_cluster_is_not_settled_while_a_running_node_is_not_a_voter(
    cluster: Cluster,
) -> None:
    cluster.let_leave("n3")
    await remove_member(cluster, "n3")
    await wait_for_voters(cluster, "n1", "n2")
    assert await cluster.settled(0.3) is None
    await cluster.retire("n3")
    assert await cluster.settled(TIMEOUT) is not None


async def test_the_leader_can_be_removed_and_replaced_by_a_new_node(cluster: Cluster) -> None:
    leader = cluster.leader()
    assert leader is not None
    members = WantedMembers(cluster)
    members.dismiss(leader)
    await members.reach()
    assert members.left == {leader: LEFT}
    assert leader not in cluster.nodes
    assert await members.finish(TIMEOUT) == ("added n4 because the cluster was too small", "")
    await wait_for_voters(cluster, *cluster.nodes)
    assert len(cluster.nodes) == 3
    assert cluster.unexpected_ends == []


async def test_finishing_completes_pending_changes_and_removes_extra_nodes(
    cluster: Cluster,
) -> None:
    members = WantedMembers(cluster)
    await members.admit()
    await cluster.condemn("n3")
    members.dismiss("n3")
    completed, unfinished = await members.finish(TIMEOUT)
    assert (completed, unfinished) == ("completed the membership change of n3", "")
    await members.admit()
    assert await members.finish(TIMEOUT) == ("removed n5 because the cluster was too large", "")
    await wait_for_voters(cluster, "n1", "n2", "n4")


async def test_a_node_from_an_interrupted_change_is_removed(cluster: Cluster) -> None:
    members = WantedMembers(cluster)
    await cluster.add()  # as if a change was interrupted before it recorded the new node
    completed, unfinished = await members.finish(TIMEOUT)
    assert unfinished == ""
    assert completed == "completed the membership change of n4"
    await wait_for_voters(cluster, "n1", "n2", "n3")


async def test_a_joining_node_that_reached_no_member_is_restarted_and_not_reported(
    cluster: Cluster,
) -> None:
    """This happens if all other nodes are down for longer than it keeps trying."""
    members, others = WantedMembers(cluster), list(cluster.nodes.values())
    for other in others:  # Otherwise, the new node could become a voter before it exits.
        await other.pause()
    node = await members.admit()
    os.killpg(cluster.nodes[node].pid, signal.SIGUSR1)  # It exits as if no member responded.
    await cluster.nodes[node].gone()
    for other in others:
        other.resume()
    await members.reach()
    assert cluster.nodes[node].boot == 2
    assert cluster.unexpected_ends == []


async def test_a_change_that_cannot_be_completed_is_reported(cluster: Cluster) -> None:
    members = WantedMembers(cluster)
    await cluster.kill(["n1", "n2"])
    members.dismiss("n3")
    completed, unfinished = await members.finish(within=0.5)
    assert completed == ""
    assert unfinished.startswith("after 0.5 s the voters are ")
    assert unfinished.endswith("the nodes are n1, n2, n3, but both should be n1, n2")
