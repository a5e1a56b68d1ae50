"""Heals just a quorum of a cluster, and gives the other nodes faults that never end."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from itertools import combinations
from random import Random

from huffleraft.core import Configuration
from tests.verification.node_simulator.disks import QUICK
from tests.verification.node_simulator.members import ChangingCluster
from tests.verification.node_simulator.tcp import both_ways
from tests.verification.progress.excuses import Excuse

STALLING = 5.0
SLOW_DISKS = (0.02, 0.3, STALLING)
"""The longest delays of a disk that stays slow, in seconds."""


class Healing:
    """Keeps a smallest quorum running, with working disks, and linked in both directions.

    A change of the members that is in flight may still take effect. The healed nodes are therefore
    a quorum of the committed configuration and of each later one in any log, and more are healed if
    a new configuration needs them.
    """

    def __init__(self, cluster: ChangingCluster, chance: Random) -> None:
        self._cluster, self._chance = cluster, chance
        self.healed: list[str] = []
        self.since = cluster.loop.now
        """When a node was last healed, given the others' addresses, or stopped for being slow."""

    def __str__(self) -> str:
        hub = self._cluster.hub
        nodes = [
            f"{name}: runs {node.runs}, disk delay {node.disk.slowness}, room {node.disk.room}"
            for name, node in self._cluster.nodes.items()
        ]
        return "; ".join(
            [f"healed {self.healed}, cut {sorted(hub.cuts)}, slow {hub.delays}", *nodes]
        )

    def begin(self) -> None:
        """Heal a quorum, and add faults to those that the other nodes have already."""
        self._cluster.dies_of_rare_writes = False
        self._extend()
        for name in self._cluster.nodes:
            if name not in self.healed:
                self._harm(name)

    async def go_on(self) -> None:
        """Keep the quorum healed, until cancelled."""
        cluster = self._cluster
        while True:
            self._extend()
            for name in self.healed:
                await cluster.start(name)  # it may have been stopping when it was healed
            for one, other in combinations(self.healed, 2):
                if not cluster.can_meet(one, other):
                    cluster.watcher.excuse(Excuse.LOST_ADDRESS)
                    await cluster.introduce(one, set(self.healed) - {one})
                    self.since = cluster.loop.now
            await asyncio.sleep(0.1)

    def has_slow_leader(self) -> bool:
        """Return whether the leader was not healed, and has a slow disk or slow links.

        A disk that stalls for seconds does not count, because a pending write ends the term.
        """
        cluster, leader = self._cluster, self._cluster.leader()
        if leader is None or leader in self.healed:
            return False
        slowness = cluster.nodes[leader].disk.slowness
        is_slow = slowness > QUICK or any(source == leader for source, _ in cluster.hub.delays)
        return is_slow and slowness < STALLING

    def has_slow_sender(self) -> bool:
        """Return whether the quorum waits while an unhealed leader reads a snapshot slowly."""
        cluster, leader = self._cluster, self._cluster.leader()
        if leader is None or leader in self.healed or cluster.nodes[leader].disk.slowness == QUICK:
            return False
        server = cluster.records.nodes[leader].server
        leadership = cluster.watcher.leaderships[leader, server.current_term]
        return leadership.awaits_an_advancing_snapshot(server)

    def stop_leader(self) -> None:
        """Kill the leader, and give the others a new period to recover."""
        self._cluster.watcher.excuse(Excuse.OUTSIDE_LEADER)
        self._cluster.kill(self._cluster.leader())
        self.since = self._cluster.loop.now

    def is_well(self, name: str) -> bool:
        """Return whether a node is running, and its disk works."""
        node = self._cluster.nodes[name]
        disk = node.disk
        works = disk.slowness == QUICK and disk.room > 1_000 and not (disk.is_broken or disk.fuse)
        return node.runs and not node.stop.is_set() and works

    def _configurations(self) -> Iterator[Configuration]:
        cluster = self._cluster
        yield cluster.committed
        for record in cluster.records.nodes.values():
            log = (record.server or record.disk).log
            for entry in log.between(
                max(cluster.committed_at + 1, log.first_index), log.last_index
            ):
                if isinstance(entry.payload, Configuration):
                    yield entry.payload

    def _extend(self) -> None:
        cluster, configurations = self._cluster, list(self._configurations())
        self.healed = [name for name in self.healed if name not in cluster.removed]

        def suffice(names: set[str]) -> bool:
            return all(one.is_quorum({*self.healed, *names}) for one in configurations)

        if suffice(set()):
            return
        if self.healed:
            cluster.watcher.excuse(Excuse.LARGER_QUORUM)
        others = [name for name in cluster.nodes if name not in (*self.healed, *cluster.removed)]
        needed = set(others)
        for name in self._chance.sample(others, len(others)):
            if suffice(needed - {name}):
                needed.remove(name)
        for name in sorted(needed):
            self._heal(name)

    def _heal(self, name: str) -> None:
        cluster, node = self._cluster, self._cluster.nodes[name]
        for other in self.healed:
            for link in both_ways(name, other):
                cluster.hub.delays.pop(link, None)
                cluster.hub.mend(link)
        if node.disk.is_broken:
            cluster.kill(name)
        elif node.life is not None and not node.runs:
            node.life.resume()
            cluster.records.woke(name)
        node.disk.slowness, node.disk.fuse, node.disk.is_full = QUICK, 0, False
        self.healed.append(name)
        self.since = cluster.loop.now

    def _harm(self, name: str) -> None:
        cluster, chance, disk = self._cluster, self._chance, self._cluster.nodes[name].disk
        others = [other for other in cluster.nodes if other != name]
        match chance.choice(
            ["none", "none", "kill", "slow", "slow", "full", "deaf", "mute", "cuts"]
        ):
            case "kill":
                cluster.kill(name)
            case "slow":
                disk.slowness = chance.choice(SLOW_DISKS)
            case "full":
                disk.is_full = True
            case "deaf":
                cluster.hub.cuts.update((other, name) for other in others)
            case "mute":
                cluster.hub.cuts.update((name, other) for other in others)
            case "cuts":
                links = [link for other in others for link in both_ways(name, other)]
                cluster.hub.cuts.update(chance.sample(links, chance.randint(1, len(others))))
