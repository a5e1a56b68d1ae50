"""Which nodes have shown a sign of life since they were last started."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.proxy.links import ProxyReport
from jepsen_lite.run.recovery.workers.traffic import Traffic


@dataclass(frozen=True, slots=True)
class Incarnation:
    """The life of *node* from one start to the next."""

    cluster: BaseCluster
    node: str
    traffic_at_start: ProxyReport | None

    @classmethod
    def of(cls, cluster: BaseCluster, node: str) -> Incarnation:
        """Return the current one."""
        return cls(cluster, node, cluster.traffic_at_start.get(node))

    @property
    def is_current(self) -> bool:
        """Whether the node has not been started again. Two starts may see equal traffic."""
        return self.cluster.traffic_at_start.get(self.node) is self.traffic_at_start


@dataclass(frozen=True, slots=True)
class Starts:
    """Follows the starts in *cluster*, whose target may have the hook `ready`."""

    cluster: BaseCluster
    has_ready: bool
    silent: set[str] = field(default_factory=set)
    """The nodes whose start was awaited in vain, and is not awaited again."""
    _passed: dict[str, Incarnation] = field(default_factory=dict)

    @property
    def is_first(self) -> bool:
        """Whether no node has passed a gate, or has crashed of late."""
        return not (self._passed or self.cluster.supervisor.unstable())

    def note_gate(self) -> None:
        """Note that the nodes have passed a gate."""
        for node in self.cluster.nodes:
            if self.has_ready or node not in self.silent:
                self._passed[node] = Incarnation.of(self.cluster, node)

    def awaited(self, traffic: Traffic, working: Collection[str]) -> list[str]:
        """Return the callers whose start is still awaited. `ready` may be true too early."""
        self.silent.difference_update([*filter(traffic.has_started, self.silent)])
        return [
            node
            for node in traffic.callers()
            if not (node in working or node in self.silent or traffic.has_started(node))
            and (traffic.is_visible(node) or not self.has_ready)
        ]

    def have_started(self, nodes: Iterable[str], traffic: Traffic) -> bool:
        """Return whether each of *nodes* has shown that it has started, or is no longer awaited."""
        return self.has_ready or all(map(traffic.has_started, set(nodes) - self.silent))

    async def unstarted(self, nodes: Collection[str]) -> tuple[str, ...]:
        """Return those of *nodes* that are running, but have shown no sign of life yet.

        This takes no time after a gate, so a fault can still come right after an acknowledgement.
        """
        passed = {node for node, one in self._passed.items() if one.is_current}
        new = [node for node in nodes if node in self.cluster.running() and node not in passed]
        if not new:
            return ()
        traffic = await Traffic.of(self.cluster)
        return tuple(one for one in new if traffic.is_visible(one) and not traffic.has_started(one))
