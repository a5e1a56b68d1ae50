"""A node that takes long to receive or install a snapshot does not hold up the others."""

from contextlib import asynccontextmanager

import anyio
import pytest

from huffleraft.errors import TransferRefused, TransferUndecided
from huffleraft.node.codec.peer_messages import Restoring
from huffleraft.node.store.memory import MemoryStore
from tests.huffleraft.raftstore.lagging import hold_chunks, lagging_cluster
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = [pytest.mark.anyio, pytest.mark.long]


async def test_a_transfer_fails_if_its_peer_responds_but_takes_no_data():
    async with lagging_cluster() as lagging:
        hold_chunks(lagging, *lagging.down)
        await lagging.cluster.open(lagging.down[0])
        await anyio.sleep(10)
        assert lagging.ends == []
        await lagging.orders.until(lambda: lagging.ends == [False])


@asynccontextmanager
async def installing(monkeypatch, *, lose=()):
    """Yield a cluster, its leader, a slow node, a ready one, and an event to end the install."""
    release, restore = anyio.Event(), MemoryStore.restore

    async def slowly(store, snapshot):
        await release.wait()
        await restore(store, snapshot)

    monkeypatch.setattr(MemoryStore, "restore", slowly)
    async with lagging_cluster() as lagging:
        cluster = lagging.cluster
        lagging.hub.intercept = lambda _source, _to, message: None if message in lose else message
        leader, ready = await cluster.leader(), await cluster.follower()
        slow = await cluster.open(lagging.down[0])
        await anyio.sleep(3)  # in virtual time; longer than one notice lasts
        assert slow.server.commit_index == leader.server.commit_index
        try:
            yield cluster, leader, slow, ready, release
        finally:
            release.set()


@pytest.mark.parametrize("lose, seconds", [((), 0.1), ([Restoring(False)], 1.5)])
async def test_an_installing_node_gets_the_leadership_only_after_the_install(
    monkeypatch, lose, seconds
):
    async with installing(monkeypatch, lose=lose) as (cluster, leader, slow, ready, release):
        with pytest.raises(TransferRefused):
            await leader.transfer_leadership(slow.node_id)
        await leader.transfer_leadership()
        assert await cluster.leader() is ready
        release.set()
        await anyio.sleep(seconds)
        await ready.transfer_leadership(slow.node_id)


async def test_a_node_that_restarts_ready_is_not_held_to_its_earlier_notice(monkeypatch):
    async with installing(monkeypatch, lose=[Restoring(False)]) as (cluster, leader, slow, _, done):
        done.set()
        await cluster.close(slow.node_id)
        again = await cluster.open(slow.node_id)
        await cluster.until(lambda: again.server.leader == leader.node_id)
        await leader.transfer_leadership(again.node_id)


async def test_an_installing_node_ignores_a_transfer_from_a_leader_that_is_unaware_of_the_install(
    monkeypatch,
):
    async with installing(monkeypatch, lose=[Restoring(True)]) as (cluster, leader, slow, _, _):
        with pytest.raises(TransferUndecided):
            await leader.transfer_leadership(slow.node_id)
        assert await cluster.leader() is leader


async def test_an_installing_node_with_the_best_log_wins_the_election_and_hands_over(monkeypatch):
    async with installing(monkeypatch) as (cluster, leader, _, ready, _):
        await cluster.close(ready.node_id)
        await leader.set("late", b"1")
        await cluster.close(leader.node_id)
        again = await cluster.open(ready.node_id)
        await cluster.until(lambda: again.server.leader == again.node_id)
        assert (await again.get("late")).value == b"1"
