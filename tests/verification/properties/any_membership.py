"""Schedules (generated event sequences) with membership changes.

The cluster has initial members and empty spare nodes. A leader is asked to add a learner, to
promote its learners, to remove or demote a voter, or to replace all voters at once, possibly on one
side of a partition. At the end, the healed cluster must have left every joint configuration.
"""

from __future__ import annotations

from dataclasses import replace

from hypothesis import strategies as st
from hypothesis.stateful import initialize, rule

from huffleraft.core import (
    Committed,
    NodeId,
    Reply,
    Timer,
)
from huffleraft.core.invariants import require
from tests.verification.properties.any_schedule import CRASH, NODE
from tests.verification.properties.any_snapshots import AnySnapshots

SPARES = 2

CHANGE = st.sampled_from(["learn", "learn", "promote", "promote", "remove", "demote", "replace"])
"""The kind of change, relative to the current configuration."""


def forced(change: str) -> bool:
    """Whether to force this kind of membership change, skipping the check for a live quorum."""
    return change != "demote"


class AnyMembership(AnySnapshots):
    """A cluster whose members change."""

    @initialize(size=st.sampled_from([1, 2, 3, 3]), trailing=st.sampled_from([0, 1]))
    def found(self, size: int, trailing: int) -> None:
        """Start with up to three members and two spare nodes."""
        limits = replace(self.limits, trailing_entries=trailing)
        self.start_cluster(size, limits, SPARES)

    @rule(pick=NODE, change=CHANGE, which=NODE, crash=CRASH)
    def configure(self, pick: int, change: str, which: int, crash: int | None) -> None:
        """A membership change is sent to a leader, or to any node if there is no leader."""
        node = self.some_leader(pick) or self.node(pick)
        voters, learners = self.changed(node, change, self.node(which))
        self.cluster.configure(node, voters, learners, force=forced(change), crash_after=crash)

    @rule(pick=NODE, change=CHANGE, which=NODE, start=NODE, length=st.integers(2, 5))
    def reconfigure(self, pick: int, change: str, which: int, start: int, length: int) -> None:
        """A leader is asked for a membership change, and reaches only one side of a partition."""
        leader, other = self.some_leader(pick), self.node(which)
        if leader is None:
            return
        side = {leader, *self.side(start, length)}
        if change == "learn":
            side.add(other)
        voters, learners = self.changed(leader, change, other)
        self.cluster.configure(leader, voters, learners, force=forced(change))
        self.cluster.stabilize(side)

    @rule(pick=NODE, kept=st.none() | NODE, start=NODE, length=st.integers(2, 5))
    def replace_most(self, pick: int, kept: int | None, start: int, length: int) -> None:
        """The learners replace all voters, except possibly one.

        It takes a change this large for a majority of the new voters to be disjoint from a majority
        of the old voters.
        """
        leader = self.some_leader(pick)
        if leader is None or not (others := self.add_learners(leader)):
            return
        stays = set() if kept is None else {self.node(kept)} - others
        self.cluster.configure(leader, others | stays, force=True)
        self.cluster.stabilize({leader, *self.side(start, length)})

    def add_learners(self, leader: NodeId) -> set[NodeId]:
        """Add all non-voters as learners. Return them, or an empty set if *leader* was deposed."""
        voters = set(self.cluster[leader].configuration.voters)
        others = set(self.cluster.nodes) - voters
        if others:
            self.cluster.configure(leader, voters, others)
            self.cluster.stabilize()
        return others if self.leads(leader) else set()

    @rule(pick=NODE, which=NODE)
    def admit(self, pick: int, which: int) -> None:
        """A node joins as a learner and is promoted, while the cluster is healthy."""
        leader, newcomer = self.some_leader(pick), self.node(which)
        if leader is None:
            return
        for change in ("learn", "promote"):
            if not self.leads(leader):
                return
            voters, learners = self.changed(leader, change, newcomer)
            self.cluster.configure(leader, voters, learners)
            self.cluster.stabilize()
            for node in self.cluster.running:
                self.cluster.expire(node, Timer.STICKINESS)

    def changed(self, node: NodeId, change: str, other: NodeId) -> tuple[set[NodeId], set[NodeId]]:
        """Return the voters and learners after applying *change* to *node*'s configuration.

        *other* is the node to add, demote or remove, for the changes that affect a single node.
        """
        configuration = self.cluster[node].configuration
        voters, learners = set(configuration.voters), set(configuration.learners)
        match change:
            case "learn":
                return voters, (learners | {other}) - voters
            case "promote":
                return voters | learners, set()
            case "demote":
                return voters - {other}, learners | ({other} & voters)
            case "replace":
                return set(self.cluster.nodes) - voters, set()
            case _:
                return voters - {other}, learners - {other}

    def finish(self) -> None:
        """Heal the cluster, and check that the leader can remove itself and then steps down."""
        super().finish()
        leader = next(node for node in self.cluster.running if self.leads(node))
        configuration = self.cluster[leader].configuration
        others = set(configuration.voters) - {leader}
        if not others:
            return
        ref = self.cluster.configure(leader, others, configuration.learners)
        self.cluster.stabilize()
        reply = self.cluster.replies.get(ref)
        require(
            isinstance(reply, Reply)
            and isinstance(reply.outcome, Committed)
            and not self.leads(leader),
            "LeadersCanBeRemoved",
            "{} says {}",
            leader,
            reply,
        )
