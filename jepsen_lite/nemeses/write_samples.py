"""Compare the writes during a fault with those before the first fault."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from math import sqrt
from typing import Final, Self

from jepsen_lite.workload.activity import Write

TOLERANCE: Final = 1 / 12
"""How much of one node's share of the writes may fail in addition, and still count as usual."""

DEVIATIONS: Final = 2.0
"""A difference of this many standard deviations is not put down to chance."""

ONE_PLACE: Final = (0.75, 1.3)
"""If so many nodes would accept an average write, each write may have only one that does."""


@dataclass(frozen=True, slots=True)
class Sample:
    """The *sent* writes of the *nodes* that accept any, from *since_ns* on, when all of them did.

    The other nodes may be standbys, and earlier failures may belong to an election.
    """

    nodes: frozenset[str] = frozenset()
    since_ns: int = 0
    sent: int = 0
    handled: int = 0
    places_before: float = 0
    """The `places` of the sample that this one replaces, because writes now fail more often."""

    @classmethod
    def of(cls, writes: Sequence[Write]) -> Self:
        """Return the sample that *writes* contain."""
        first: dict[str, int] = {}
        for one in writes:
            if one.is_progress:
                first[one.node] = min(one.sent_ns, first.get(one.node, one.sent_ns))
        since_ns = max(first.values(), default=0)
        later = [one for one in writes if one.sent_ns >= since_ns]
        nodes = frozenset(one.node for one in later if one.is_progress)
        handled = [one.is_handled for one in later if one.node in nodes]
        return cls(nodes, since_ns, len(handled), sum(handled))

    @property
    def share(self) -> float:
        """The share of the writes that the system handled."""
        return self.handled / self.sent if self.sent else 1.0

    @property
    def places(self) -> float:
        """How many nodes would accept an average write, unless it fails for another reason."""
        return max(self.places_before, self.share * len(self.nodes))

    def is_like(self, usual: Sample, size: int) -> bool:
        """Return whether writes succeed as in *usual*, in a cluster of *size* nodes.

        If each node refuses the writes of the others' shards, then the remaining nodes look the
        same without one of them. They must therefore accept more than before.
        """
        if len(self.nodes) < len(usual.nodes) and ONE_PLACE[0] <= usual.places <= ONE_PLACE[1]:
            return usual.is_worse_than(self)
        deviation = sqrt(usual.share * (1 - usual.share) / max(1, usual.sent))
        return self.share >= (usual.share - DEVIATIONS * deviation) * (1 - TOLERANCE / size)

    def is_worse_than(self, usual: Sample) -> bool:
        """Return whether more writes fail than in *usual*, beyond what chance explains."""
        if not (self.sent and usual.sent):
            return False
        both = (self.handled + usual.handled) / (self.sent + usual.sent)
        deviation = sqrt(both * (1 - both) * (1 / self.sent + 1 / usual.sent))
        return usual.share - self.share > DEVIATIONS * deviation
