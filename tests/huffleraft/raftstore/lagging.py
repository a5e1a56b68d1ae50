"""Clusters in which some nodes need a snapshot to catch up, with an interceptable network."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import anyio

from huffleraft.core import Limits
from huffleraft.node.codec.peer_messages import PeerMessage, SnapshotChunk
from huffleraft.node.runtime.peers.message_frames import CHUNK_BYTES
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.raftstore.intercepting import InterceptingHub, SnapshotOrders
from tests.huffleraft.raftstore.stores import (
    FAST,
    Stores,
    agreement,
    stores,
    until_applied,
    write_keys,
)

SMALL = replace(
    FAST,
    snapshot_entries=100,
    limits=Limits(trailing_entries=10),
    link_idle=0.2,
    link_dead=0.5,
)
STEADY = replace(SMALL, link_dead=30.0, election_min=1.0, election_max=1.5)
"""Settings for tests that count streams, so that a busy machine does not time a stream out."""
KEYS = 300
VALUE_BYTES = 2_000
"""With `KEYS` keys, the snapshot has about ten chunks."""


class LaggingCluster:
    """A cluster in which some nodes are down, and need a snapshot to catch up."""

    def __init__(
        self,
        cluster: Stores,
        hub: InterceptingHub,
        orders: SnapshotOrders,
        down: list[str],
        leader: str,
    ) -> None:
        self.cluster = cluster
        self.hub = hub
        self.orders = orders
        self.down = down
        self.leader = leader

    async def caught_up(self) -> None:
        """Wait until all nodes agree, and check that each lagging one installed one snapshot."""
        for node_id in self.down:
            await until_applied(self.cluster.running[node_id], KEYS)
        assert len(await agreement(self.cluster)) == 1
        for node_id in self.down:
            await self.orders.settled(node_id)
        assert [self.installs(node_id) for node_id in self.down] == [1] * len(self.down)

    @property
    def ends(self) -> list[bool]:
        """Whether each finished stream to the first lagging node succeeded."""
        return self.orders.ends.get(self.down[0], []) if self.down[0] in self.orders._up else []

    def installs(self, node_id: str) -> int:
        return self.cluster.running[node_id]._node.report.installs

    def disk(self, node_id: str) -> MemoryDisk:
        disk = self.cluster.disk(node_id)
        assert isinstance(disk, MemoryDisk)
        return disk


@asynccontextmanager
async def lagging_cluster(
    *, count: int = 3, down: int = 1, settings: NodeSettings = SMALL
) -> AsyncIterator[LaggingCluster]:
    """Run *count* nodes, of which *down* have missed entries that the others have compacted."""
    orders = SnapshotOrders()
    hub = InterceptingHub(orders)
    async with stores(None, count, settings=settings, hub=hub, observe=orders.of) as cluster:
        missing = [store.node_id for store in (await cluster.followers())[:down]]
        for node_id in missing:
            await cluster.close(node_id)
        await write_keys(await cluster.leader(), KEYS, size=VALUE_BYTES)
        yield LaggingCluster(cluster, hub, orders, missing, (await cluster.leader()).node_id)


def hold_chunks(lagging: LaggingCluster, *peers: str) -> anyio.Event:
    """Drop all chunks to *peers* after the third. The event is set once each has lost one."""
    lost: set[str] = set()
    reached = anyio.Event()

    def intercept(_source: str, to: str, message: PeerMessage) -> PeerMessage | None:
        if to not in peers or not isinstance(message, SnapshotChunk):
            return message
        if message.offset < 3 * CHUNK_BYTES:
            return message
        lost.add(to)
        if lost == set(peers):
            reached.set()
        return None

    lagging.hub.intercept = intercept
    return reached


def deliver_chunks(lagging: LaggingCluster) -> None:
    """Deliver all messages again."""
    lagging.hub.intercept = lambda _source, _to, message: message
