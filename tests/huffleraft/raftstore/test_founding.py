"""An empty data directory does not stand in for a member."""

import logging

import anyio
import pytest

from huffleraft import Client, RaftStore
from huffleraft.core import Vote
from huffleraft.errors import (
    ConfigurationInvalid,
    DataDirEmpty,
    EntriesLost,
    FounderDiskGone,
    NoLeader,
)
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.lifecycle import founders
from tests.huffleraft.raftstore.old_logs import old_disks
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, Stores
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio


@pytest.fixture
async def cluster():
    members = dict(zip(("n1", "n2", "n3"), free_addresses(3), strict=True))
    async with anyio.create_task_group() as tasks:
        cluster = Stores(tasks, FAST, bootstrap=members, nodes_may_fail=True)
        yield cluster
        cluster.close_all()


@pytest.mark.parametrize("listed", [None, {"n1": "127.0.0.1:7900"}])
async def test_a_lone_node_that_listens_creates_a_cluster_only_if_it_is_told_to(tmp_path, listed):
    options = {"node_id": "n1", "listen": "127.0.0.1:0", "bootstrap": listed}
    with pytest.raises(DataDirEmpty, match="add --create"):
        async with RaftStore.open(tmp_path / "n1", **options):
            pass
    assert not list(tmp_path.iterdir())

    async with RaftStore.open(tmp_path / "n1", create=True, **options) as store:
        await store.set("key", b"value")
    async with RaftStore.open(tmp_path / "n1", **options) as store:
        assert (await store.get("key")).value == b"value"


async def until_unheard(store, *members):
    while (await store.status())["unheard"] != list(members):  # noqa: ASYNC110
        await anyio.sleep(0.01)


@pytest.mark.parametrize("has_heard_all", [False, pytest.param(True, marks=pytest.mark.long)])
async def test_a_founder_may_lose_its_directory_before_the_first_election(cluster, has_heard_all):
    with anyio.fail_after(TIMEOUT):
        first = await cluster.open("n1")
        for _ in range(3):  # the new directory will have a lower boot number
            await until_unheard(await cluster.open("n2"), "n3")
            await cluster.close("n2")
        if has_heard_all:
            await until_unheard(await cluster.open("n3"), "n2")
            await until_unheard(first)

        cluster.disks["n2"] = MemoryDisk()
        await cluster.open("n2")
        if not has_heard_all:
            await cluster.open("n3")
        await cluster.running["n2"].set("key", b"value")

        await cluster.close("n2")
        await cluster.close("n3")
        assert (await (await cluster.open("n2")).get("key")).value == b"value"
        assert not (await first.status())["refused_peers"]


@pytest.mark.long
@pytest.mark.parametrize("mistake", [{"n3": "127.0.0.1:1"}, {"n4": "127.0.0.1:1"}])
async def test_the_error_for_a_corrected_list_names_a_step_that_works(cluster, mistake):
    right = cluster.bootstrap
    with anyio.fail_after(TIMEOUT):
        cluster.bootstrap = right | mistake
        first = await cluster.open("n1")
        cluster.bootstrap = right
        await cluster.open("n2")
        while not (refused := (await first.status())["refused_peers"]):  # noqa: ASYNC110
            await anyio.sleep(0.01)
        assert "restart whichever is wrong" in refused["n2"]

        await cluster.close("n1")
        with pytest.raises(ConfigurationInvalid, match="delete its data directory"):
            await cluster.open("n1")
        cluster.disks["n1"] = MemoryDisk()
        first, _ = await cluster.open("n1"), await cluster.open("n3")
        await first.set("key", b"value")


@pytest.mark.long
async def test_a_new_cluster_says_whom_it_waits_for(cluster, caplog, monkeypatch):
    monkeypatch.setattr(founders, "_LATER", (0.05, logging.WARNING))
    monkeypatch.setattr(founders, "_AT_FIRST", ())
    with anyio.fail_after(TIMEOUT):
        first, _ = await cluster.open("n1"), await cluster.open("n2")
        with pytest.raises(NoLeader):
            await first.set("key", b"", timeout=2 * FAST.election_max)
        with pytest.raises(NoLeader, match="waiting for n3"):
            await first.get("key", consistency="stale", timeout=0.1)

        async with Client(first.address) as client:
            assert (await client.status())["unheard"] == ["n3"]
        assert (await first.ready()).reason.endswith("waiting for n3")
        assert await first.local_api.ready(noleader=True)
        assert "waiting for n3; if the cluster has run before" in caplog.text

        await cluster.open("n3")
        await first.set("key", b"")
        assert (await first.status())["unheard"] == []


@pytest.mark.long
async def test_a_wiped_majority_serves_nothing_and_the_survivor_keeps_its_data(cluster):
    with anyio.fail_after(TIMEOUT):
        for name in cluster.disks:
            await cluster.open(name)
        await cluster.running["n1"].set("key", b"value")
        await cluster.running["n1"].get("key")
        for name in cluster.disks:
            await cluster.close(name)
        disks = cluster.disks
        cluster.disks = disks | {"n2": MemoryDisk(), "n3": MemoryDisk()}

        wiped, _ = await cluster.open("n2"), await cluster.open("n3")
        with pytest.raises(NoLeader):
            await wiped.get("key", timeout=2 * FAST.election_max)
        survivor = await cluster.open("n1")
        for name in ("n2", "n3"):
            assert isinstance(await cluster.ended(name), EntriesLost | FounderDiskGone)

        cluster.disks = disks
        await cluster.open("n2")
        assert (await survivor.get("key")).value == b"value"


@pytest.mark.long
async def test_directories_of_an_earlier_release_elect_a_leader_with_only_a_quorum(cluster):
    cluster.disks = old_disks(7, members=cluster.bootstrap)
    for disk in cluster.disks.values():
        disk.vote, disk.entries = Vote(1, None), disk.entries[:1]
    with anyio.fail_after(TIMEOUT):
        first, _ = await cluster.open("n1"), await cluster.open("n2")
        assert not await first.get("key")
