"""Nodes on older directories halt no current quorum, and overwrite no witness."""

import shutil
from dataclasses import replace

import pytest

from huffleraft import RaftStore
from huffleraft.core import EntryId, Limits
from huffleraft.driver.history import Presence
from huffleraft.driver.loss import Dispute
from huffleraft.driver.timers import NEVER
from huffleraft.errors import Contradicted, StorageCorrupt
from huffleraft.node.store import metadata
from huffleraft.raftstore.lifecycle.dispute_file import DisputeFile
from tests.huffleraft.raftstore.stores import FAST, stores, write_keys

pytestmark = pytest.mark.anyio

SETTINGS = replace(FAST, limits=Limits(trailing_entries=0))


async def restart(cluster, *names):
    """Stop all nodes, and start only those with these *names*."""
    running = list(cluster.running)
    cluster.close_all()
    for name in running:
        await cluster.ended(name)
    return [await cluster.open(name) for name in names]


def put_back(root, name):
    shutil.rmtree(root / name)
    (root / f"{name}.older").rename(root / name)


@pytest.mark.full
async def test_the_first_node_stops_on_a_copy_from_before_the_others_joined(tmp_path):
    async with stores(tmp_path, count=1) as cluster:
        cluster._nodes_may_fail = True
        await cluster.running["n1"].set("old", b"")
        await restart(cluster)
        shutil.copytree(tmp_path / "n1", tmp_path / "n1.older")
        first = await cluster.open("n1")
        others = [await cluster.open(name, join=cluster.addresses["n1"]) for name in ("n2", "n3")]
        await cluster.until(lambda: len(first.server.configuration.voters) == 3)
        for store in others:
            await store.set("paid", b"")
        await restart(cluster)
        put_back(tmp_path, "n1")

        _, *others = await restart(cluster, "n1", "n2", "n3")

        assert isinstance(await cluster.ended("n1"), Contradicted)
        for store in others:
            assert await store.get("paid", timeout=20)


@pytest.mark.full
async def test_a_witness_that_met_one_older_node_keeps_its_write_after_all_have_restarted(tmp_path):
    async with stores(tmp_path, settings=SETTINGS) as cluster:
        await cluster.running["n1"].set("old", b"")
        for name in ("n1", "n2"):
            assert await cluster.running[name].get("old")
            shutil.copytree(tmp_path / name, tmp_path / f"{name}.older")
        await cluster.running["n3"].set("paid", b"")
        assert await cluster.running["n3"].get("paid")
        await restart(cluster)
        for name in ("n1", "n2"):
            put_back(tmp_path, name)
        first, _ = await restart(cluster, "n1", "n2")
        assert not await first.get("paid", timeout=20)
        await restart(cluster, "n1", "n3")
        await cluster.until((tmp_path / "n3" / "disputed.json").exists)

        older = await restart(cluster, "n1", "n2")
        await write_keys(await cluster.leader(), 20)
        for store in older:
            await store.get("old")
            await store._node.take_snapshot()
        cluster._nodes_may_fail = True
        await restart(cluster, "n1", "n2", "n3")

        assert isinstance(await cluster.ended("n3"), Contradicted)
        assert b"paid" in (tmp_path / "n3" / "huffleraft.db").read_bytes()


@pytest.mark.long
async def test_an_idle_node_stores_its_history_without_waiting_for_a_flush(tmp_path):
    async with stores(tmp_path, count=1, settings=replace(FAST, flush_interval=600)) as cluster:
        store = cluster.running["n1"]
        await store.set("paid", b"")
        history, database = store._node.history, store._opened.store

        def stored():
            return database._read(lambda connection: metadata.read_history(connection, 0))

        await cluster.until(lambda: store._node._gate.keeper.due == NEVER)

        assert await database._run(stored) == history
        assert history.judge(history.position_at(store._node.applied)) is Presence.PRESENT


def test_a_stored_dispute_is_read_and_removed(tmp_path):
    text = '{"held":{"term":2,"index":6},"rivals":[["n1",{"term":3,"index":5}]]}\n'
    (tmp_path / "disputed.json").write_text(text)
    file = DisputeFile(tmp_path)
    assert file.saved == Dispute(EntryId(2, 6), (("n1", EntryId(3, 5)),))
    file.save(None)
    assert not list(tmp_path.iterdir())


def test_a_dispute_that_could_not_be_stored_is_stored_at_the_next_attempt(tmp_path):
    file, dispute = DisputeFile(tmp_path), Dispute(EntryId(2, 6))
    (tmp_path / "disputed.json.draft").mkdir()
    file.save(dispute)
    (tmp_path / "disputed.json.draft").rmdir()
    file.save(dispute)
    assert DisputeFile(tmp_path).saved == dispute


async def test_a_damaged_dispute_is_not_mistaken_for_a_missing_one(tmp_path):
    (tmp_path / "disputed.json").write_text('{"held":')
    with pytest.raises(StorageCorrupt, match=r"disputed\.json"):
        async with RaftStore.open(tmp_path, listen="127.0.0.1:0", create=True):
            pass
