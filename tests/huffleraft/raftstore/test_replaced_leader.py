"""A leader is cut off with one follower. Neither may answer as if it had not been replaced."""

from contextlib import asynccontextmanager
from dataclasses import replace

import anyio
import pytest

from huffleraft import NodeSettings
from huffleraft.core import AppendEntriesRequest, Leader
from huffleraft.errors import NoLeader, TooStale
from huffleraft.node.runtime.memory_network import MemoryHub
from tests.huffleraft.raftstore.stores import stores
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

# The old leader notices its isolation only after four seconds or more.
SETTINGS = NodeSettings(election_min=0.6, election_max=4)


class Hub(MemoryHub):
    starved = None
    """A follower that hears its leader, but gets no entries."""

    def deliver(self, source, to, message):
        if to == self.starved and isinstance(message, AppendEntriesRequest) and message.entries:
            heartbeat = replace(message, entries=())
            self.tasks.start_soon(self._later, source, to, heartbeat)
            return True
        return super().deliver(source, to, message)

    async def _later(self, *packet):
        await anyio.sleep(0.05)
        super().deliver(*packet)


@asynccontextmanager
async def cluster_of(size):
    hub = Hub()
    async with (
        stores(None, size, settings=SETTINGS, hub=hub, nodes_may_fail=True) as cluster,
        anyio.create_task_group() as hub.tasks,
    ):
        leader = await cluster.leader()
        await leader.set("key", b"old")
        await anyio.sleep(2)
        yield cluster, hub, leader, await cluster.followers()
        hub.tasks.cancel_scope.cancel()


async def replace_leader(cluster, hub, minority, majority):
    for one in minority:
        for other in majority:
            hub.cut(one.node_id, other.node_id)
            hub.cut(other.node_id, one.node_id)
    await cluster.until(lambda: any(isinstance(one.server.role, Leader) for one in majority))
    return await cluster.leader()


async def test_its_follower_keeps_to_max_staleness():
    async with cluster_of(5) as (cluster, hub, old, (follower, *others)):
        for _ in range(20):
            assert await follower.get("key", consistency="stale", max_staleness=0.2)
            await anyio.sleep(0.03)

        new = await replace_leader(cluster, hub, [old, follower], others)
        await new.set("key", b"new")
        await anyio.sleep(0.2)

        assert isinstance(old.server.role, Leader)
        with pytest.raises(TooStale):
            await follower.get("key", consistency="stale", max_staleness=0.2)
        assert (await follower.get("key", consistency="stale", max_staleness=60)).value == b"old"


async def test_it_does_not_report_a_removed_node_as_a_voter():
    async with cluster_of(7) as (cluster, hub, old, (follower, first, *others)):
        hub.starved = follower.node_id
        await old.remove(first.node_id)
        new = await replace_leader(cluster, hub, [old, follower], others)
        second = next(one for one in others if one is not new)
        await new.remove(second.node_id)

        assert isinstance(old.server.role, Leader)
        with pytest.raises(NoLeader):
            await follower.change_members(promote=[second.node_id], timeout=1)
