"""Injects random faults into a simulation."""

from __future__ import annotations

from functools import partial
from random import Random
from typing import Final

from huffleraft.core import ConfigurationRequested, Leader, NodeId, TransferRequested
from huffleraft.scripts.cluster import addressed
from tests.verification.core_simulator.cluster import SimulatedCluster
from tests.verification.timeline import Timeline

DISKS: Final = 0.3
"""The fraction of simulations in which disks also fill up or fail."""
ADMINISTERED: Final = 0.5
"""The fraction of simulations that have an `Administrator`."""


class DiskFaults:
    """Fills and breaks disks in some simulations, while ``at_work`` is true.

    It has its own random generator, so that it does not change the other simulations.
    """

    def __init__(self, cluster: SimulatedCluster, timeline: Timeline, dice: Random) -> None:
        self.cluster, self.timeline, self.dice = cluster, timeline, dice
        self.at_work = dice.random() < DISKS
        self._next()

    def _next(self) -> None:
        if self.at_work:
            wait = self.dice.randint(1, 4 * self.cluster.conditions.faults)
            self.timeline.after(wait, self._strike)

    def _strike(self) -> None:
        cluster, wait = self.cluster, self.dice.randint(20, 1000)
        node = self.dice.choice(sorted(cluster.nodes))
        if self.at_work and node in cluster.running:
            if self.dice.random() < 0.7:
                cluster.fill_disk(node, wait)
            else:
                cluster.break_disk(node)
                self.timeline.after(wait, partial(cluster.power_on, node))
        self._next()


class Faults:
    """Injects random faults while ``at_work`` is true. Each fault heals on its own."""

    def __init__(self, cluster: SimulatedCluster, timeline: Timeline, dice: Random) -> None:
        self.cluster, self.timeline, self.dice = cluster, timeline, dice
        conditions = cluster.conditions
        self.kinds = [
            *[self.crash] * 3,
            *[self.crash_in_a_step] * 3,
            self.crash_many,
            *[self.pause] * 2,
            *[self.isolate] * 4,
            *[self.split] * 2,
            self.snapshot,
            *[self.change_members] * conditions.changes,
            *[self.transfer] * conditions.transfers,
        ]
        self.at_work = True
        self._next()

    def _next(self) -> None:
        wait = self.dice.randint(1, 2 * self.cluster.conditions.faults)
        self.timeline.after(wait, self._strike)

    def _strike(self) -> None:
        if self.at_work:
            self.dice.choice(self.kinds)()
            self._next()

    # The victim of a fault is a leader at least half of the time.

    def _somebody(self) -> NodeId:
        leaders = self._leaders()
        nodes = sorted(self.cluster.nodes)
        return self.dice.choice(leaders if leaders and self.dice.random() < 0.5 else nodes)

    def _leaders(self) -> list[NodeId]:
        cluster = self.cluster
        return [node for node in cluster.running if isinstance(cluster[node].role, Leader)]

    # Crashes and pauses.

    def crash(self) -> None:
        """Cut the power of a node."""
        self._fail(self._somebody())

    def _fail(self, node: NodeId) -> None:
        if node in self.cluster.running:
            self.cluster.fail_power(node)
            wait = self.dice.randint(1, 600)
            self.timeline.after(wait, partial(self.cluster.power_on, node))

    def crash_in_a_step(self) -> None:
        """Cut the power of a node partway through the effects of its next step."""
        self.cluster.fuses[self._somebody()] = self.dice.randint(0, 5)

    def crash_many(self) -> None:
        """Cut the power of half of the nodes, or of all."""
        nodes = sorted(self.cluster.nodes)
        count = self.dice.choice([(len(nodes) + 1) // 2, len(nodes)])
        for node in self.dice.sample(nodes, count):
            self._fail(node)

    def pause(self) -> None:
        """Pause a node."""
        self.cluster.pause(self._somebody(), self.dice.randint(20, 500))

    # The network.

    def isolate(self) -> None:
        """Drop a node's outgoing messages, its incoming messages, or both."""
        node = self._somebody()
        others = [other for other in sorted(self.cluster.nodes) if other != node]
        outward = [(node, other) for other in others]
        inward = [(other, node) for other in others]
        self._cut(self.dice.choice([outward, inward, outward + inward, outward + inward]))

    def split(self) -> None:
        """Partition the cluster in two, in one direction or in both."""
        nodes = sorted(self.cluster.nodes)
        self.dice.shuffle(nodes)
        half = self.dice.randint(0, len(nodes))
        cut = [(one, other) for one in nodes[:half] for other in nodes[half:]]
        both = self.dice.random() < 0.7
        self._cut(cut + [(other, one) for one, other in cut] if both else cut)

    def _cut(self, links: list[tuple[NodeId, NodeId]]) -> None:
        self.cluster.cut.update(links)
        wait = self.dice.randint(50, 1000)
        self.timeline.after(wait, partial(self.cluster.cut.difference_update, links))

    # Administrative requests at bad moments.

    def snapshot(self) -> None:
        """Make a node take a snapshot."""
        self.cluster.copy_machine(self._somebody())

    def transfer(self) -> None:
        """Ask a node, which may not be the leader, to transfer leadership."""
        node = self._somebody()
        to = self.dice.choice([None, *sorted(self.cluster.nodes)])
        ref = self.cluster.new_ref()
        if not self._is_paused(node):
            self.cluster.ask(node, [ref], TransferRequested(ref, to))

    def change_members(self) -> None:
        """Ask a node, which may not be the leader, to change the membership."""
        node = self._somebody()
        if node not in self.cluster.running or self._is_paused(node):
            return
        voters, learners = self._changed(node)
        ref = self.cluster.new_ref()
        force = self.dice.random() < 0.7
        wanted = ConfigurationRequested(ref, addressed(voters), addressed(learners), force=force)
        self.cluster.ask(node, [ref], wanted)

    def _changed(self, node: NodeId) -> tuple[set[NodeId], set[NodeId]]:
        """Return the voters and learners of *node*'s configuration, after a random change."""
        configuration = self.cluster[node].configuration
        voters, learners = set(configuration.voters), set(configuration.learners)
        other = self.dice.choice(sorted(self.cluster.nodes))
        match self.dice.choice(["learn", "learn", "promote", "promote", "remove", "demote", "all"]):
            case "learn":
                return voters, (learners | {other}) - voters
            case "promote":
                return voters | learners, set()
            case "remove":
                return voters - {other}, learners - {other}
            case "demote":
                return voters - {other}, learners | ({other} & voters)
            case _:
                return set(self.cluster.nodes) - voters, set()

    def _is_paused(self, node: NodeId) -> bool:
        return self.cluster.paused.get(node, 0) > self.timeline.now


class Administrator(Faults):
    """In some simulations, keeps asking the leader for membership changes and transfers.

    Those of `Faults` are few, and nearly all of them are rejected.
    """

    def __init__(self, cluster: SimulatedCluster, timeline: Timeline, dice: Random) -> None:
        is_present = dice.random() < ADMINISTERED
        super().__init__(cluster, timeline, dice)
        self.kinds = [self.change_members, self.transfer]
        self.at_work = is_present

    def _next(self) -> None:
        self.timeline.after(self.dice.randint(1, 100), self._strike)

    def _somebody(self) -> NodeId:
        return self.dice.choice(self._leaders() or sorted(self.cluster.nodes))
