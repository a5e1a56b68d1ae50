"""A node that is storing a snapshot shows its leader that it is alive, and acknowledges nothing."""

import anyio
import pytest

from huffleraft.core.policies import retention
from huffleraft.node.store.memory import MemoryStore
from tests.huffleraft.raftstore.lagging import STEADY, lagging_cluster
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio


@pytest.mark.long
async def test_the_leader_keeps_waiting_for_a_node_with_a_slow_disk(monkeypatch):
    monkeypatch.setattr(retention, "SILENT_CHECKS", 3)
    async with lagging_cluster(settings=STEADY) as lagging:
        leader, (slow,) = lagging.cluster.running[lagging.leader], lagging.down
        may_finish, write = anyio.Event(), MemoryStore.write

        async def write_slowly(store, writes, history):
            if store._disk is lagging.disk(slow) and any(one.snapshot for one in writes):
                await may_finish.wait()
            await write(store, writes, history)

        monkeypatch.setattr(MemoryStore, "write", write_slowly)
        await lagging.cluster.open(slow)
        await anyio.sleep(8 * STEADY.election_max)  # in virtual time
        server = leader.server
        may_finish.set()

    progress = dict(server.role.progress)[slow]
    assert progress.retention.silent_checks > retention.SILENT_CHECKS
    assert progress.retention.alive_checks > 0
    assert progress.match_index < server.snapshot.id.index
