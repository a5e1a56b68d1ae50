"""The action that cuts the power of nodes."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import ClassVar, Final, Self

from jepsen_lite.machine.cluster.process_events import SIGKILL
from jepsen_lite.machine.disks.values import DiskCounts
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line
from jepsen_lite.nemeses.faults.processes import Kill
from jepsen_lite.nemeses.names import Names

HOLD_SECONDS: Final = 0.4
"""How long syncs are held before the power goes off. A write that is acknowledged without waiting
for its sync is then lost, and a careful system has something to tear."""

START_SECONDS: Final = 10.0
"""How long a power loss during a restart waits for the nodes to write to their disks."""

ELECTION_SECONDS: Final = 3.0
"""How long a power loss waits for the next sync while all nodes start."""

POLL_SECONDS: Final = 0.02


class PowerLoss(Action, frozen=True):
    """Cut the power of all *nodes* at once. They are restarted when the fault ends.

    If *syncs* is a number, each disk completes that many more syncs, and the later ones are still
    waiting when the power goes off. *seed* decides which unsynced changes survive.
    """

    nodes: tuple[str, ...]
    seed: int = 0
    syncs: int | None = None

    verbs = ("power-loss",)
    similar_kinds: ClassVar[Mapping[str, str]] = {"power-loss": "power-loss-all"}
    options = ("keep", "seed", "syncs")
    needs_length = False
    uses_disks = True
    state = "off"

    @property
    def stopped_nodes(self) -> tuple[str, ...]:
        return self.nodes

    async def apply(self, injection: Injection) -> None:
        async with injection.cluster.losing_power:
            await self._lose_power(injection)

    async def undo(self, injection: Injection) -> None:
        restarted = [node for node in self.nodes if node not in injection.keep_down]
        await injection.cluster.restart(restarted)
        injection.cluster.expect_back(restarted, injection.id)

    def describe_undo(self) -> str:
        return f"restart {', '.join(self.nodes)}"

    def had_effect(self, effect: FaultEffect) -> bool:
        """A careful system may have nothing to lose, but it must use its disk."""
        has_stopped = effect.gone == dict.fromkeys(effect.losses or (), -SIGKILL)
        return has_stopped and any((effect.disk_writes or {}).values())

    @classmethod
    def parse(cls, line: Line) -> Self:
        syncs = line.integer("syncs", 0) if "syncs" in line.options else None
        return cls(line.nodes(), line.integer("seed", line.seed), syncs)

    def format(self, names: Names, target: Sequence[str]) -> str:
        syncs = "" if self.syncs is None else f" syncs={self.syncs}"
        return f"power-loss {names.of_nodes(self.nodes)} seed={self.seed}{syncs}"

    def in_simulation(self) -> Action | None:
        return Kill(self.nodes)  # A simulated disk has no unsynced data.

    async def _lose_power(self, injection: Injection) -> None:
        """Cut the power. Nodes that are still down are started first, and hit as they recover."""
        cluster, disks = injection.cluster, injection.disks
        nodes = [node for node in self.nodes if node in cluster.nodes]
        starting = None
        before: dict[str, DiskCounts] = {}
        try:
            if self.syncs is not None:
                before = await disks.counts()
                for node in nodes:
                    await disks.hold_syncs(node, self.syncs)
                if down := [node for node in nodes if node in injection.still_down]:
                    # A cluster may wait for a node to listen, which a held sync can prevent.
                    starting = asyncio.create_task(cluster.restart(down))
                    await _await_use(injection, down, before)
                await asyncio.sleep(HOLD_SECONDS)
                if self.syncs:
                    is_cold = len(down) == len(cluster.nodes)
                    await _await_hold(injection, nodes, before, ELECTION_SECONDS * is_cold)
        finally:  # Even if cancelled, because only this ends the held syncs.
            off_ns, losses = await cluster.lose_power(nodes, self.seed, f"fault-{injection.id}")
            if starting is not None:
                await starting
            counts, injection.gone = await disks.counts(), cluster.exit_codes(nodes)
            injection.note(gone=injection.gone, off_ns=off_ns, losses=losses)
            injection.note(disk_writes={node: counts[node].writes for node in losses})
            injection.note(interrupted=_holding(before, counts) or None)


async def _await_hold(
    injection: Injection, nodes: Collection[str], before: dict[str, DiskCounts], pause: float
) -> None:
    """Wait until a sync is held, as long as *nodes* keep syncing, with gaps up to *pause*."""
    cluster, syncs = injection.cluster, sum(before[node].syncs for node in nodes)
    deadline_ns = cluster.now() + cluster.slowed(START_SECONDS) * 1e9
    quiet_ns = cluster.now() + pause * 1e9
    while cluster.now() < deadline_ns and not cluster.exit_codes(nodes):
        counts = await injection.disks.counts()
        if (latest := sum(counts[node].syncs for node in nodes)) > syncs:
            syncs, quiet_ns = latest, cluster.now() + max(pause, HOLD_SECONDS) * 1e9
        if _holding(before, counts) or cluster.now() >= quiet_ns:
            return
        await asyncio.sleep(POLL_SECONDS)


async def _await_use(
    injection: Injection, nodes: Collection[str], before: dict[str, DiskCounts]
) -> None:
    """Wait until each of the starting *nodes* has written or synced, or has exited."""
    cluster = injection.cluster
    deadline_ns = cluster.now() + cluster.slowed(START_SECONDS) * 1e9
    ends = len(cluster.unexpected_ends)
    while cluster.now() < deadline_ns and len(cluster.unexpected_ends) == ends:
        await asyncio.sleep(POLL_SECONDS)
        counts = await injection.disks.counts()
        if all(counts[node] != before[node] for node in nodes):
            return


def _holding(before: dict[str, DiskCounts], after: dict[str, DiskCounts]) -> tuple[str, ...]:
    return tuple(node for node in before if after[node].held_syncs > before[node].held_syncs)
