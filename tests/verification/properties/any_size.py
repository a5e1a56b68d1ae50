"""Schedules (generated event sequences) that combine all features, on one to seven nodes.

They include empty nodes, snapshots, membership changes, leadership transfers, and reads with and
without leases. The specialized Hypothesis state machines find bugs in a single feature sooner. This
one finds bugs that take two features, or a larger cluster.
"""

from __future__ import annotations

from dataclasses import replace

from hypothesis import strategies as st
from hypothesis.stateful import initialize, rule

from huffleraft.core import NodeId
from tests.verification.properties.any_reads import AnyReads
from tests.verification.properties.any_transfers import AnyTransfers


class AnySize(AnyTransfers, AnyReads):
    """A cluster of any size, with snapshots, membership changes, leadership transfers and reads."""

    def __init__(self) -> None:
        super().__init__()
        self.first = 0

    @initialize(
        size=st.integers(1, 7),
        spares=st.integers(0, 2),
        trailing=st.sampled_from([0, 1]),
        lease=st.booleans(),
    )
    def found(self, size: int, spares: int, trailing: int, lease: bool) -> None:
        """Start with up to seven nodes, some of which may not be members yet."""
        limits = replace(self.limits, trailing_entries=trailing, lease=lease)
        self.start_cluster(size, limits, min(spares, 7 - size))

    @rule(first=st.integers(0, 6))
    def turn(self, first: int) -> None:
        """Rotate the order of the nodes, because the other rules pick only among the first five."""
        self.first = first

    def node(self, pick: int) -> NodeId:
        """Map the generated integer *pick* to a node, in the order that `turn` has set."""
        return super().node(self.first + pick)
