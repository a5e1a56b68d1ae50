"""Remember the nodes that went through a gate without showing that they work."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.observations import Unseen
from jepsen_lite.run.recovery.workers.starts import Incarnation


@dataclass(frozen=True, slots=True)
class UnseenNodes:
    """The nodes of *cluster* whose work was not seen, each with the latest reason."""

    cluster: BaseCluster
    reasons: dict[str, Unseen] = field(default_factory=dict)
    _since: dict[str, Incarnation] = field(default_factory=dict)
    """The incarnation in which each of these nodes first showed no work."""

    def add(self, nodes: Iterable[str], reason: Unseen) -> None:
        """Note that *nodes* have shown no work."""
        for node in nodes:
            self.reasons[node] = reason
            self._since.setdefault(node, Incarnation.of(self.cluster, node))

    def remove(self, node: str) -> None:
        """Note that *node* has worked all along."""
        del self.reasons[node], self._since[node]

    def note_work(self, nodes: Iterable[str]) -> None:
        """Remove those of *nodes* that were only slow. A restarted one may have been stuck."""
        for node in self.reasons.keys() & nodes:
            if self._since[node].is_current and self.reasons[node] is not Unseen.ONLY_ERRORS:
                self.remove(node)
