"""Clusters of which some nodes can only come back by a snapshot, with a network to intercept."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import anyio

from huffleraft.codec.peer_messages import PeerMessage, SnapshotChunk
from huffleraft.core import Limits
from huffleraft.runtime.peers.message_frames import CHUNK_BYTES
from huffleraft.settings import NodeSettings
from huffleraft.store.memory import MemoryDisk
from tests.huffleraft.raftstore.intercepting import InterceptingHub, SnapshotOrders
from tests.huffleraft.raftstore.stores import (
    SWIFT,
    Stores,
    agreement,
    stores,
    until_applied,
    write_keys,
)

SMALL = replace(
    SWIFT,
    snapshot_entries=100,
    limits=Limits(trailing_entries=10),
    link_idle=0.2,
    link_dead=0.5,
)
STEADY = replace(SMALL, link_dead=30.0, election_min=1.0, election_max=1.5)
"""For tests that count streams: a pause of a busy machine does not make the sender give up."""
KEYS = 300
VALUE_BYTES = 2_000
"""Together some ten chunks."""


class LaggingCluster:
    """A cluster of which some nodes are down and need a snapshot to come back."""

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
        """Return once all agree, by one install for each node that was down."""
        for node_id in self.down:
            await until_applied(self.cluster.running[node_id], KEYS)
        assert len(await agreement(self.cluster)) == 1
        for node_id in self.down:
            await self.orders.settled(node_id)
        assert [self.installs(node_id) for node_id in self.down] == [1] * len(self.down)

    @property
    def ends(self) -> list[bool]:
        """How the orders for the first node that was down ended."""
        return self.orders.ends.get(self.down[0], []) if self.down[0] in self.orders._up else []

    def installs(self, node_id: str) -> int:
        return self.cluster.running[node_id]._node.installs

    def disk(self, node_id: str) -> MemoryDisk:
        disk = self.cluster.disk(node_id)
        assert isinstance(disk, MemoryDisk)
        return disk


@asynccontextmanager
async def lagging_cluster(
    *, count: int = 3, down: int = 1, settings: NodeSettings = SMALL
) -> AsyncIterator[LaggingCluster]:
    """*down* of *count* nodes miss what the others' logs hold no more."""
    orders = SnapshotOrders()
    hub = InterceptingHub(orders)
    async with stores(None, count, settings=settings, hub=hub, observe=orders.of) as cluster:
        missing = [store.node_id for store in (await cluster.followers())[:down]]
        for node_id in missing:
            await cluster.close(node_id)
        await write_keys(await cluster.leader(), KEYS, size=VALUE_BYTES)
        yield LaggingCluster(cluster, hub, orders, missing, (await cluster.leader()).node_id)


def hold_chunks(lagging: LaggingCluster, *peers: str) -> anyio.Event:
    """Let chunks beyond the third reach none of *peers*; set once each has lost one."""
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
    """Let everything through again."""
    lagging.hub.intercept = lambda _source, _to, message: message
