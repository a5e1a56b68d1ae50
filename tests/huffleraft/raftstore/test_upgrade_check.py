"""The cluster version is raised only after all members' states have been found equal."""

from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from huffleraft.client import Client, OperationFailed
from huffleraft.errors import ChangePending, MemberRefused
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.service.members import MemberOperations
from huffleraft.node.wire import MemberChange
from huffleraft.raftstore.lifecycle import bootstrap
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, growing_cluster, write_keys
from tests.huffleraft.raftstore.test_state_check import damage, small_slices  # noqa: F401

pytestmark = pytest.mark.anyio


@pytest.fixture
def anyio_backend():
    return "asyncio"


@asynccontextmanager
async def previous_version(monkeypatch):
    """Run three nodes that never compare their states by themselves, with keys in four slices."""
    monkeypatch.setattr(bootstrap, "NEWEST", NEWEST - 1)
    async with growing_cluster(replace(FAST, verify_interval=None), size=3) as cluster:
        await write_keys(cluster.running["n1"], 60)
        for node in cluster.running.values():
            await node.get("k000059", timeout=TIMEOUT)
            await node.take_snapshot()
        yield cluster


@pytest.mark.parametrize("damaged, key", [("n1", "k000000"), ("n3", "k000059")])
async def test_a_difference_stops_every_way_of_upgrading_until_it_is_repaired(
    damaged, key, monkeypatch
):
    async with previous_version(monkeypatch) as cluster:
        damage(cluster.disks[damaged], key)
        why = f"not raised, because the state of {damaged} differs"
        for node in cluster.running.values():
            with pytest.raises(MemberRefused, match=why):
                await node.upgrade(timeout=TIMEOUT)
        async with Client(cluster.addresses["n2"]) as client:
            with pytest.raises(OperationFailed, match=why):
                await client.upgrade()
            assert (await client.members()).level == NEWEST - 1
            await client.delete(key)
            assert (await client.upgrade()).level == NEWEST


async def test_an_upgrade_waits_for_a_member_that_cannot_hash_its_state(monkeypatch):
    async with previous_version(monkeypatch) as cluster:
        node, hasher = cluster.running["n1"], cluster.running["n3"]._node._loop.state_check._hasher
        once = MemberOperations(node._opened, forward=True, retry=False)
        with monkeypatch.context() as patch:
            patch.setattr(hasher, "take", lambda _, respond: respond(None))
            with pytest.raises(ChangePending, match="still comparing"):
                await once.change_members(MemberChange(upgrade=True), timeout=1)
            assert node.server.configuration.level == NEWEST - 1
        await node.upgrade(timeout=TIMEOUT)
        assert (await node.status())["state_check"]["compared"] == ["n1", "n2", "n3"]
