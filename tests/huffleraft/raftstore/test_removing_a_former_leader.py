"""A deposed leader is removed only once it has had time to reject the writes forwarded to it."""

import anyio
import pytest

from huffleraft.node.codec.peer_messages import Forward
from tests.huffleraft.raftstore.stores import FAST, stores
from tests.huffleraft.raftstore.test_planned_changes import Hub, settled
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio


async def test_a_write_on_its_way_to_the_leader_survives_the_removal_of_that_leader():
    async with stores(None, 5, hub=(hub := Hub()), nodes_may_fail=True) as cluster:
        leader, successor, *_, distant = await settled(cluster)
        hub.holds = lambda _, message: isinstance(message, Forward)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(distant.add, "count")
            await cluster.until(lambda: hub.held)
            await leader.transfer_leadership(successor.node_id)
            tasks.start_soon(hub.release_after, 0.8 * FAST.heartbeat)
            await successor.set("k", b"")  # it can now change the members
            await successor.remove(leader.node_id)

        assert (await distant.get("count")).value == b"1"
