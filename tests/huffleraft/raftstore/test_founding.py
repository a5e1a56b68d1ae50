"""An empty data directory does not stand in for a member."""

import logging

import anyio
import pytest

from huffleraft import Client, RaftStore
from huffleraft.errors import DataDirEmpty, EntriesLost, FounderDiskGone, NoLeader
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.lifecycle import bootstrap, founders
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, Stores, free_addresses

pytestmark = pytest.mark.anyio


@pytest.fixture
async def cluster():
    members = dict(zip(("n1", "n2", "n3"), free_addresses(3), strict=True))
    async with anyio.create_task_group() as tasks:
        cluster = Stores(tasks, FAST, bootstrap=members, nodes_may_fail=True)
        yield cluster
        cluster.close_all()


async def test_a_node_that_listens_creates_a_cluster_only_if_it_is_told_to(tmp_path):
    with pytest.raises(DataDirEmpty, match="--create"):
        async with RaftStore.open(tmp_path / "n1", listen="127.0.0.1:0"):
            pass
    assert not list(tmp_path.iterdir())

    async with RaftStore.open(tmp_path / "n1", listen="127.0.0.1:0", create=True) as store:
        await store.set("key", b"value")
    async with RaftStore.open(tmp_path / "n1", listen="127.0.0.1:0") as store:
        assert (await store.get("key")).value == b"value"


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
async def test_directories_of_an_earlier_release_need_only_a_quorum(cluster, monkeypatch):
    monkeypatch.setattr(bootstrap, "NEWEST", 7)
    with anyio.fail_after(TIMEOUT):
        first, _ = await cluster.open("n1"), await cluster.open("n2")
        await first.set("key", b"")
