"""Which nodes have shown a sign of life since they were last started."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.workers.traffic import Traffic


@dataclass(frozen=True, slots=True)
class Incarnation:
    """The life of *node* from one start to the next."""

    cluster: BaseCluster
    node: str
    number: int

    @classmethod
    def of(cls, cluster: BaseCluster, node: str) -> Incarnation:
        """Return the current one."""
        return cls(cluster, node, cluster.incarnations[node])

    @property
    def is_current(self) -> bool:
        """Whether the node has not been started again."""
        return self.cluster.incarnations[self.node] == self.number


@dataclass(frozen=True, slots=True)
class Starts:
    """Follows the starts in *cluster*, whose target may have the hook `ready`."""

    cluster: BaseCluster
    has_ready: bool
    _silent: set[str] = field(default_factory=set)
    """The nodes whose start was awaited in vain, and is not awaited again."""
    _passed: dict[str, Incarnation] = field(default_factory=dict)
    """The latest incarnation in which each node has passed a gate."""

    @property
    def is_first(self) -> bool:
        """Whether no node has passed a gate, or has crashed of late."""
        return not (self._passed or self.cluster.supervisor.unstable())

    def note_gate(self) -> None:
        """Note that the nodes have passed a gate."""
        for node in self.cluster.nodes:
            if self.has_ready or node not in self._silent:
                self._passed[node] = Incarnation.of(self.cluster, node)

    def note_traffic(self, traffic: Traffic) -> None:
        """Note which silent nodes have started after all, so that their next start is awaited."""
        self._silent.difference_update([*filter(traffic.has_started, self._silent)])

    def give_up(self, traffic: Traffic, working: Collection[str]) -> None:
        """Wait no longer for the nodes that are still `awaited`."""
        self._silent.update(self.awaited(traffic, working))

    def awaited(self, traffic: Traffic, working: Collection[str]) -> list[str]:
        """Return the callers whose start is still awaited. `ready` may be true too early."""
        return [
            node
            for node in traffic.callers()
            if not (node in working or node in self._silent or traffic.has_started(node))
            and (traffic.is_visible(node) or not self.has_ready)
        ]

    def have_started(self, nodes: Iterable[str], traffic: Traffic) -> bool:
        """Return whether each of *nodes* has shown that it has started, or is no longer awaited."""
        return self.has_ready or all(map(traffic.has_started, set(nodes) - self._silent))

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
