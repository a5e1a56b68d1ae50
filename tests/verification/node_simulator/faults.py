"""Injects faults into a cluster of simulated nodes, and heals it."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random

from huffleraft.core import RequestVoteRequest
from huffleraft.core.messages import TimeoutNow
from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.peer_messages import Forward, Forwarded, SnapshotAsk, SnapshotChunk
from tests.verification.node_simulator.cluster import Gone, NodeCluster
from tests.verification.node_simulator.disks import QUICK

MOMENTS = (Forward, Forwarded, TimeoutNow, RequestVoteRequest, SnapshotAsk, SnapshotChunk)
"""Messages that would rarely be in flight during a fault if its time were purely random."""


class Faults:
    """Injects a random selection of faults into *cluster*."""

    def __init__(self, cluster: NodeCluster, chance: Random) -> None:
        self._cluster = cluster
        self._chance = chance
        self._kinds = chance.sample(
            [self.kill, self.kill_at_commit, self.stop, self.slow, self.fill, self.fail, self.cut,
             self.transfer, self.delay, self.snapshot, self.pause],
            k=chance.randint(2, 7),
        )  # fmt: skip
        self._kinds += [self.lose_answer, self.lose_copy, self.hinder_copy, self.depose_sender]
        self._kinds += [self.interrupt_receiver, self.fill_at_install]

    async def go_on(self, until: float) -> None:
        """Inject faults until the time *until*."""
        loop = self._cluster.loop
        async with asyncio.TaskGroup() as tasks:
            while loop.now < until:
                await asyncio.sleep(self._chance.uniform(0, 0.3))
                node = await self._victim()
                tasks.create_task(self._chance.choice(self._kinds)(node))

    async def _victim(self) -> str:
        """Choose a node, preferably the sender or the receiver of a message type in `MOMENTS`."""
        kind = self._chance.choice(MOMENTS)
        with suppress(TimeoutError):
            async with asyncio.timeout(0.2):
                pair = await self._cluster.hub.next(kind)
                await asyncio.sleep(self._chance.uniform(0, 0.02))
                return self._chance.choice(pair)
        return self._chance.choice(list(self._cluster.nodes))

    async def _while(self) -> None:
        await asyncio.sleep(self._chance.choice([0.05, 0.3, 1.5]) * self._chance.random())

    async def kill(self, node: str) -> None:
        """Kill *node*, and restart it."""
        self._cluster.kill(node)
        await self._while()
        await self._cluster.start(node)

    async def kill_at_commit(self, _node: str) -> None:
        """Kill the next node that writes a vote, a snapshot or a truncation, during its writes."""
        self._cluster.dies_of_rare_writes = True

    async def fail(self, node: str) -> None:
        """Break the disk of *node*, and restart it later with a working disk."""
        self._cluster.nodes[node].disk.is_broken = True
        await self._while()
        await self.kill(node)

    async def stop(self, node: str) -> None:
        """Stop *node* cleanly, and restart it."""
        await self._cluster.end(node)
        await self._while()
        await self._cluster.start(node)

    async def slow(self, node: str) -> None:
        """Slow down the disk of *node*."""
        disk = self._cluster.nodes[node].disk
        disk.slowness = self._chance.choice([0.02, 0.1, 0.5])
        await self._while()
        disk.slowness = QUICK

    async def fill(self, node: str, rooms: tuple[int, ...] = (0, 0, 1, 2, 3)) -> None:
        """Fill the disk of *node*. *rooms* are the choices of how many transactions still fit."""
        disk = self._cluster.nodes[node].disk
        disk.room = self._chance.choice(rooms)
        await self._while()
        disk.is_full = False

    async def cut(self, node: str) -> None:
        """Drop the incoming messages of *node*, its outgoing messages, or both."""
        hub, how = self._cluster.hub, self._chance.randint(0, 2)
        for other in self._cluster.nodes:
            if other != node and how != 0:
                hub.cut(node, other)
            if other != node and how != 1:
                hub.cut(other, node)
        await self._while()
        hub.heal()

    async def delay(self, node: str) -> None:
        """Delay the messages that *node* sends."""
        links = [(node, other) for other in self._cluster.nodes]
        self._cluster.hub.delays.update(dict.fromkeys(links, self._chance.choice([0.05, 0.5])))
        await self._while()
        for link in links:
            self._cluster.hub.delays.pop(link, None)

    async def lose_answer(self, _node: str) -> None:
        """Break a connection just as it carries the response to a forwarded request."""
        with suppress(TimeoutError):
            async with asyncio.timeout(0.5):
                self._cluster.hub.lose_link(*await self._cluster.hub.next(Forwarded))

    async def lose_copy(self, _node: str) -> None:
        """Break a connection while a slow disk prepares the snapshot to send over it."""
        with suppress(TimeoutError):
            async with asyncio.timeout(0.5):
                pair = await self._cluster.hub.next(SnapshotAsk)
                disk = self._cluster.nodes[pair[0]].disk
                disk.slowness = 0.1
                await asyncio.sleep(self._chance.uniform(0, 0.1))
                disk.slowness = QUICK
                self._cluster.hub.lose_link(*pair)

    async def hinder_copy(self, _node: str) -> None:
        """Fill or slow down the disk of the next node that copies or restores, or kill it."""
        if node := await self._next_to(self._chance.choice(["copy", "restore"])):
            await self._chance.choice([self.fill, self.slow, self.kill])(node)

    async def interrupt_receiver(self, _node: str) -> None:
        """Kill or stop the next node that inserts early rows of a snapshot, or fill its disk."""
        if node := await self._next_to("prepare"):
            await asyncio.sleep(self._chance.uniform(0, 0.05))
            await self._chance.choice([self.kill, self.stop, self.fill])(node)

    async def fill_at_install(self, _node: str) -> None:
        """Leave no room for the next install, which is one transaction if its rows came early."""
        if node := await self._next_to("restore"):
            await self.fill(node, rooms=(0,))

    async def depose_sender(self, _node: str) -> None:
        """Transfer leadership while a slow disk verifies a snapshot from the leader."""
        if node := await self._next_to("verify"):
            await asyncio.gather(self.slow(node), self.transfer(node))

    async def _next_to(self, work: str) -> str | None:
        with suppress(TimeoutError):
            async with asyncio.timeout(1.0):
                return await self._cluster.moments.next(work)
        return None

    async def transfer(self, node: str) -> None:
        """Ask *node* for a leadership transfer."""
        await self._ask(node, lambda store: store.transfer_leadership(timeout=1.0))

    async def snapshot(self, node: str) -> None:
        """Make *node* take a snapshot now."""
        await self._ask(node, lambda store: store._node.take_snapshot())

    async def pause(self, node: str) -> None:
        """Pause *node* for a while."""
        life = self._cluster.nodes[node].life
        if life is None or not life.is_running:
            return
        life.pause()
        await self._while()
        life.resume()
        self._cluster.records.woke(node)

    async def _ask(self, node: str, what: object) -> None:
        with suppress(Gone, HuffleraftError):
            await self._cluster.ask(node, what)


async def heal(cluster: NodeCluster) -> None:
    """End all faults, and start the nodes that are down."""
    cluster.hub.heal()
    cluster.hub.delays.clear()
    cluster.hub.are_late = cluster.dies_of_rare_writes = False
    for name, node in cluster.nodes.items():
        node.disk.slowness, node.disk.fuse = QUICK, 0
        if node.disk.is_broken:
            cluster.kill(name)
        await cluster.start(name)
