"""Apply and undo a single power loss, disk trouble or flipped bit, and measure its effect."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.machine.cluster.interface import exit_code
from jepsen_lite.machine.cluster.process import State
from jepsen_lite.machine.disks.client import Disks
from jepsen_lite.machine.disks.values import DiskCounts, Trouble
from jepsen_lite.nemeses.faults import BitFlip, DiskFault, DiskTrouble, PowerLoss, stopped_nodes

HOLD_SECONDS: Final = 0.4
"""How long syncs are held before the power goes off. A write that is acknowledged without waiting
for its sync is then lost, and a careful system has something to tear."""

START_SECONDS: Final = 10.0
"""How long a power loss during a restart waits for the nodes to write to their disks."""

ELECTION_SECONDS: Final = 3.0
"""How long a power loss waits for the next sync while all nodes start."""

POLL_SECONDS: Final = 0.02


@dataclass
class DiskInjector:
    """Injects *fault* once. *image* names the disk images that a power loss leaves."""

    fault: DiskFault
    cluster: BaseCluster
    image: str
    measured: dict[str, object] = field(default_factory=dict, init=False)
    """The fields of `FaultEffect` that are known so far."""
    _calls_before: int | None = field(default=None, init=False)

    @property
    def _disks(self) -> Disks:
        if self.cluster.disks is None:
            raise ValueError(f"this cluster does not support {self.fault}")
        return self.cluster.disks

    async def apply(self, still_down: Collection[str]) -> dict[str, int]:
        """Inject the fault, and return the exit code of each node that is down because of it.

        A power loss first starts the nodes that are *still_down*, and hits them while they recover.
        """
        cluster, disks = self.cluster, self._disks
        match self.fault:
            case PowerLoss() as loss:
                return await self._lose_power(loss, still_down)
            case DiskTrouble(node, trouble):
                if trouble is not Trouble.SLOW:
                    cluster.damaged.add(node)
                self._calls_before = _troubled_calls((await disks.counts())[node])
                await disks.set_trouble(node, trouble)
            case BitFlip(node, seed):
                await cluster.kill([node])
                cluster.damaged.add(node)
                self.measured["flipped"] = await disks.flip_bit(node, seed)
                await cluster.restart([node])
        return {}

    async def undo(self, keep_down: Collection[str]) -> None:
        """End the fault, which may have been applied only in part, and restart its nodes."""
        cluster, disks, nodes = self.cluster, self._disks, stopped_nodes(self.fault)
        if isinstance(self.fault, DiskTrouble):
            await disks.set_trouble(self.fault.node, None)
            if self._calls_before is not None:
                calls = _troubled_calls((await disks.counts())[self.fault.node])
                self.measured["disk_calls"] = calls - self._calls_before
        if not isinstance(self.fault, PowerLoss):
            self.measured["gone"] = self._exit_codes(nodes) or None
        await cluster.restart(node for node in nodes if node not in keep_down)

    async def _lose_power(self, loss: PowerLoss, still_down: Collection[str]) -> dict[str, int]:
        cluster, disks = self.cluster, self._disks
        nodes = [node for node in loss.nodes if node in cluster.nodes]
        starting = None
        before: dict[str, DiskCounts] = {}
        try:
            if loss.syncs is not None:
                before = await disks.counts()
                for node in nodes:
                    await disks.hold_syncs(node, loss.syncs)
                if down := [node for node in nodes if node in still_down]:
                    # A cluster may wait for a node to listen, which a held sync can prevent.
                    starting = asyncio.create_task(cluster.restart(down))
                    await self._await_use(down, before)
                await asyncio.sleep(HOLD_SECONDS)
                if loss.syncs:
                    is_cold = len(down) == len(cluster.nodes)
                    await self._await_hold(nodes, before, ELECTION_SECONDS * is_cold)
        finally:  # Even if cancelled, because only this ends the held syncs.
            off_ns, losses = await cluster.lose_power(nodes, loss.seed, self.image)
            if starting is not None:
                await starting
            counts, gone = await disks.counts(), self._exit_codes(nodes)
            writes = {node: counts[node].writes for node in losses}
            self.measured = {"gone": gone, "off_ns": off_ns, "losses": losses}
            self.measured["disk_writes"] = writes
            self.measured["interrupted"] = _holding(before, counts) or None
        return gone

    async def _await_hold(
        self, nodes: Collection[str], before: dict[str, DiskCounts], pause: float
    ) -> None:
        """Wait until a sync is held, as long as *nodes* keep syncing, with gaps up to *pause*."""
        cluster, syncs = self.cluster, sum(before[node].syncs for node in nodes)
        deadline_ns = cluster.now() + cluster.slowed(START_SECONDS) * 1e9
        quiet_ns = cluster.now() + pause * 1e9
        while cluster.now() < deadline_ns and not self._exit_codes(nodes):
            counts = await self._disks.counts()
            if (latest := sum(counts[node].syncs for node in nodes)) > syncs:
                syncs, quiet_ns = latest, cluster.now() + max(pause, HOLD_SECONDS) * 1e9
            if _holding(before, counts) or cluster.now() >= quiet_ns:
                return
            await asyncio.sleep(POLL_SECONDS)

    async def _await_use(self, nodes: Collection[str], before: dict[str, DiskCounts]) -> None:
        """Wait until each of the starting *nodes* has written or synced, or has exited."""
        cluster = self.cluster
        deadline_ns = cluster.now() + cluster.slowed(START_SECONDS) * 1e9
        ends = len(cluster.unexpected_ends)
        while cluster.now() < deadline_ns and len(cluster.unexpected_ends) == ends:
            await asyncio.sleep(POLL_SECONDS)
            counts = await self._disks.counts()
            if all(counts[node] != before[node] for node in nodes):
                return

    def _exit_codes(self, nodes: Collection[str]) -> dict[str, int]:
        processes = {node: one for node, one in self.cluster.nodes.items() if node in nodes}
        return {node: exit_code(one) for node, one in processes.items() if one.state is State.DOWN}


def _holding(before: dict[str, DiskCounts], after: dict[str, DiskCounts]) -> tuple[str, ...]:
    return tuple(node for node in before if after[node].held_syncs > before[node].held_syncs)


def _troubled_calls(counts: DiskCounts) -> int:
    return counts.refused_writes + counts.failed_syncs + counts.slow_syncs
