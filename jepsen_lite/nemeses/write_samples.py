"""Compare the writes during a fault with those before the first fault."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final, Self

from jepsen_lite.support.shares import DOUBTFUL, Share
from jepsen_lite.workload.activity import Write

SUSPECT: Final = 0.2
"""A sample counts as usual only if chance gives one that is as bad at least this often."""

FLAWLESS: Final = Share(0, 100)
"""Stands in for fewer writes without a failure, beside which chance could explain any share."""

ONE_PLACE: Final = (0.75, 1.3)
"""If so many nodes would accept an average write, each write may have only one that does."""


@dataclass(frozen=True, slots=True)
class Sample:
    """The writes of the *nodes* that accept any, from *since_ns* on, when all of them did.

    The other nodes may be standbys, and earlier failures may belong to an election.
    """

    nodes: frozenset[str] = frozenset()
    since_ns: int = 0
    share: Share = field(default_factory=Share)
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
        failed = [not one.is_handled for one in later if one.node in nodes]
        return cls(nodes, since_ns, Share(sum(failed), len(failed)))

    @property
    def places(self) -> float:
        """How many nodes would accept an average write, unless it fails for another reason."""
        return max(self.places_before, (1 - self.share.rate) * len(self.nodes))

    def is_like(self, usual: Sample) -> bool:
        """Return whether writes succeed as in *usual*.

        If each node refuses the writes of the others' shards, then the remaining nodes look the
        same without one of them. They must therefore accept more than before.
        """
        if len(self.nodes) < len(usual.nodes) and ONE_PLACE[0] <= usual.places <= ONE_PLACE[1]:
            return usual.is_worse_than(self)
        before = usual.share if usual.share.failed else max(usual.share, FLAWLESS)
        return not self.share.is_above(before, SUSPECT)

    def is_worse_than(self, usual: Sample) -> bool:
        """Return whether more writes fail than in *usual*, beyond what chance explains."""
        return self.share.is_above(usual.share, DOUBTFUL)
