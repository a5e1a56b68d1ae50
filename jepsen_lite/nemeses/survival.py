"""Wait until a system has survived a fault.

It has once writes succeed about as often as before, without reaching the nodes that were hit. One
successful write proves nothing, because it may belong to another shard, or its client may have
been redirected to an isolated node. The clients of the nodes that were hit do not count.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.nemeses.write_samples import Sample
from jepsen_lite.support.shares import CERTAIN, Share
from jepsen_lite.workload.activity import Activity

WRITES: Final = 5
"""How many writes show that a system is serving requests.

A sample has as many for each node, so that it includes every shard. Under a low load, it has as
many in all, and lasts as long as a fault.
"""

SAMPLE_SHARE: Final = 1 / 6
"""The shortest sample, as a share of the duration of a fault."""

HOLD_FACTOR: Final = 3
"""A node's responses are held back for at most this multiple of the time that a sample took."""

FAILOVER_SHARE: Final = 1 / 20
"""A failover holds the writes up for at least this share of the duration of a fault."""


class Survival(Enum):
    """How a wait has ended. The values are clauses for the user."""

    SURVIVED = "writes succeeded as before"
    STOPPED = "no write succeeded at another node"
    FAILING = "more writes failed than before"
    DEPENDENT = "writes succeeded, but may have reached the node that was hit"
    UNCLEAR = "the writes did not show whether they succeed as often as before"


@dataclass
class SurvivalWait:
    """The wait during *fault*. *usual* has the writes before the faults, which last *seconds*.

    It ends early once *is_proven* returns true.
    """

    cluster: BaseCluster
    activity: Activity
    journal: Journal
    fault: FaultRecord
    usual: Sample
    seconds: float
    is_proven: Callable[[], bool]
    resumed_ns: int = 0
    """When the writes that showed the survival began, or else when the wait ended."""
    last: Sample = field(default_factory=Sample)
    """The writes in the second half of a wait that saw no survival, if any succeeded."""
    _hit: set[str] = field(default_factory=set)
    """The nodes that any fault has stopped or cut off during the current sample."""
    _was_needed: bool = False
    """Whether the writes at the other nodes suffered while the target's responses were held."""

    async def run(self, within: float) -> Survival:
        """Wait for up to *within* seconds."""
        cluster, begin_ns = self.cluster, self.cluster.now()
        deadline_ns = begin_ns + int(cluster.slowed(within) * 1e9)
        scale, held_ns = 1, 0
        while sample := await self._sample(scale, deadline_ns):
            self.resumed_ns = sample.since_ns
            if not sample.is_like(self.usual):
                scale += 1  # Otherwise, one of many small samples would pass by chance.
            elif await self._is_independent(sample, scale, deadline_ns):
                return Survival.SURVIVED
            else:
                scale, held_ns = 1, cluster.now()
                await self._until(lambda: False, min(deadline_ns, held_ns + self.seconds * 1e9))
        self.resumed_ns = cluster.now()
        if self.is_proven():
            return Survival.SURVIVED
        return self._conclude((begin_ns + deadline_ns) // 2, held_ns)

    def stalled_ms(self, *, was_replaced: bool) -> int:
        """Return how long the writes at the other nodes were held up before the survival, or 0.

        A late survival alone proves no failover, because the load may be low, errors may
        be common, or the machine may be busy.
        """
        targets = self.fault.target
        writes = [one for one in self.activity.writes_since(0) if one.node not in targets]
        later = [one for one in writes if one.is_progress and one.sent_ns >= self.resumed_ns]
        resumed = {one.node: one.ended_ns for one in later}  # The earliest write is the last.
        begin_ns, end_ns = self.fault.begin_ns, max(resumed.values(), default=self.resumed_ns)
        during = [w for w in writes if w.node in resumed and begin_ns < w.ended_ns <= end_ns]
        share = Share(sum(not one.is_handled for one in during), len(during))
        failed = share.is_above(self.usual.share, CERTAIN)
        waited = any(one.ended_ns - one.sent_ns > self.seconds * 1e9 for one in during)
        is_evident = was_replaced or waited or failed or self._was_needed
        took = (end_ns - begin_ns) // 1_000_000
        return took if is_evident and took > FAILOVER_SHARE * self.seconds * 1000 else 0

    async def _sample(self, scale: int, deadline_ns: float) -> Sample | None:
        """Return the next writes at the other nodes, or None if too few come in time."""
        cluster, activity, since_ns = self.cluster, self.activity, self.cluster.now()
        self._hit, sample, before = set(self.fault.target), Sample(), activity.writes

        def is_large() -> bool:
            nonlocal sample
            faults = (one for one in self.journal.active if one.nodes or one.links)
            self._hit.update(node for one in faults for node in one.target)
            if activity.writes == before:
                return False
            sample = self._writes(since_ns, cluster.now())
            lasted = (cluster.now() - sample.since_ns) / 1e9 / self.seconds / scale
            least = WRITES * scale * (1 if lasted >= 1 else len(cluster.nodes))
            is_long = lasted >= SAMPLE_SHARE and sample.share.total >= least
            return is_long and self._has_all_nodes(sample)

        if not await self._until(is_large, deadline_ns):
            return None
        end_ns = cluster.now()

        def has_ended() -> bool:  # A write that hangs ends later than one that succeeds.
            return not activity.is_waiting(sample.nodes, sample.since_ns, end_ns)

        return self._writes(since_ns, end_ns) if await self._until(has_ended, deadline_ns) else None

    async def _is_independent(self, sample: Sample, scale: int, deadline_ns: int) -> bool:
        """Return whether the writes of *sample* did not need the targets.

        Clients can reach an isolated node, and the traffic does not say which requests were
        writes. If in doubt, hold back its responses, and see whether the writes go on.
        """
        cluster, now_ns = self.cluster, self.cluster.now()
        nodes = [
            node
            for node in self.fault.target
            if node in cluster.running()
            and not any(one.cuts(Link(node, CLIENTS)) for one in self.journal.active)
            and not self._fails_own_clients(node, sample.since_ns)
        ]
        if not nodes:
            return True
        report = await cluster.proxy.report()
        links = [Link(node, CLIENTS) for node in nodes]
        unused = {one.source for one in links if not report.of(one).bytes_passed}
        if any(cluster.ports(node) for node in unused & self.activity.nodes):
            return False  # Its clients bypass the network.
        if len(unused) == len(links):
            return True
        longest_ns = HOLD_FACTOR * (now_ns - sample.since_ns) + self.seconds * SAMPLE_SHARE * 1e9
        try:
            await cluster.proxy.cut(links)
            held = await self._sample(scale, min(deadline_ns, now_ns + longest_ns))
        finally:
            await cluster.proxy.heal(dict.fromkeys(links, Fate.DELIVER))
        self.resumed_ns = (held or sample).since_ns  # The failover may have come in the meantime.
        self._was_needed |= held is None or held.share.is_above(self.usual.share, CERTAIN)
        return held is not None and held.is_like(self.usual)

    def _fails_own_clients(self, node: str, since_ns: int) -> bool:
        """Return whether *node* accepts no writes, so that no other node's client can use it."""
        activity = self.activity
        has_tried = any(one.node == node for one in activity.writes_since(since_ns))
        is_asked = has_tried or activity.is_waiting((node,), 0, self.cluster.now())
        return is_asked and node not in activity.writers_since(since_ns)

    def _conclude(self, middle_ns: int, held_ns: int) -> Survival:
        """Judge the second half of a wait, without the failures that a hold has caused."""
        if not self.activity.writers_since(middle_ns) - set(self.fault.target):
            return Survival.STOPPED
        last = self.last = self._writes(max(middle_ns, held_ns), self.cluster.now())
        is_large = last.share.total >= WRITES * len(self.cluster.nodes)
        if last.is_worse_than(self.usual) or (is_large and not self._has_all_nodes(last)):
            return Survival.FAILING
        return Survival.DEPENDENT if held_ns else Survival.UNCLEAR

    def _has_all_nodes(self, sample: Sample) -> bool:
        """Return whether as many nodes accept writes as usual, apart from those that were hit."""
        return len(sample.nodes) >= max(
            1, len(self.usual.nodes) - len(self._hit & self.activity.nodes)
        )

    def _writes(self, since_ns: int, end_ns: int) -> Sample:
        writes = self.activity.writes_since(since_ns)
        return Sample.of(
            [one for one in writes if one.sent_ns < end_ns and one.node not in self._hit]
        )

    async def _until(self, true: Callable[[], bool], deadline_ns: float) -> bool:
        """Wait for *true*. Return False at the deadline, or once the survival is proven."""
        cluster = self.cluster
        within = (deadline_ns - cluster.now()) / 1e9 / cluster.slowed(1)
        is_met = within > 0 and await cluster.until(lambda: self.is_proven() or true(), within)
        return is_met and not self.is_proven()
