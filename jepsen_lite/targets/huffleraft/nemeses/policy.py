"""How the general nemesis treats huffleraft, which is harder than it treats an unknown system."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.catalogue import CHURN, FREEZE
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.nemeses.kinds import Kind, View, fits, may_overlap
from jepsen_lite.nemeses.policy import Policy
from jepsen_lite.nemeses.rounds import PlannedFault
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.plan import REPLAY
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.membership import SnapshotInstalls
from jepsen_lite.targets.huffleraft.nemeses.effects import RaftWitness
from jepsen_lite.targets.huffleraft.nemeses.forgetting import FORGET_CONNECTIONS
from jepsen_lite.targets.huffleraft.nemeses.kinds import (
    PARTITIONED_LOSS,
    REMOVE_LEADER,
    REPLACE_MEMBER,
)
from jepsen_lite.targets.huffleraft.nemeses.member_changes import (
    CHANGE_SECONDS,
    can_cut_during_removal,
)
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers

LEADER_SECONDS: Final = 5.0
"""How long to wait for an election. A fault that needs a leader is postponed after this time."""

BRIEF_GAP_SHARE: Final = 0.2
"""This leaves a few heartbeats, in which a node that has returned hears from the leader."""

NO_RETURN: Final = "a node did not come back after a power loss"


class RaftPolicy(Policy):
    """Lets faults overlap even if they leave no quorum, and does not wait for a recovery.

    *owed* names the kinds that must have an effect, even after the time limit. If *wants_snapshots*
    is true, no node is removed before it has installed one. See `RaftNemesis` for *recovers*.
    *is_crowded* saves time in a first round that would far exceed the time limit.
    """

    cluster: Cluster

    rests_for_load = False

    def __init__(
        self,
        members: WantedMembers,
        journal: Journal,
        *,
        owed: Collection[str],
        wants_snapshots: bool,
        recovers: bool,
        is_crowded: bool = False,
    ) -> None:
        super().__init__(members.cluster)
        self.size = members.cluster.config.size
        self._members = members
        self._journal = journal
        self._owed = owed
        self._installs = SnapshotInstalls() if wants_snapshots else None
        self._recovers = recovers or is_crowded  # A short gap has no room for an election.
        self.is_crowded = is_crowded

    def adapted(self, planned: PlannedFault, *, is_first: bool) -> PlannedFault:
        """Shorten the gap after a fault in a crowded round. The fault itself keeps its length."""
        kind = planned.kind
        in_first_round = is_first or (kind.outdates and self._without_snapshot())
        is_brief = self.is_crowded and in_first_round and kind.track is not Track.MEMBERS
        return replace(planned, calm=planned.calm * BRIEF_GAP_SHARE) if is_brief else planned

    def view(self) -> View:
        """Add what the nodes' statuses and the journal show."""
        return replace(
            super().view(),
            voters=self.cluster.voters() or (),
            under_fault=frozenset(node for fault in self._journal.active for node in fault.target),
            without_snapshot=self._without_snapshot(),
        )

    def witness(self, kind: Kind) -> RaftWitness:
        """Measure the effect on terms and logs too."""
        return RaftWitness(self.cluster, unseats=kind.unseats, outdates=kind.outdates)

    def may_begin(self, kind: Kind, active: Collection[Kind]) -> bool:
        """Allow any overlap in which each fault can still have its effect."""
        if kind.alone:  # It would keep away the partition that a membership change may wait for.
            return all(other.track is not Track.MEMBERS for other in active)
        return all(self._may_overlap(kind, other) for other in active)

    def expects_health(self, kind: Kind) -> bool:
        """Expect health only where no other fault can interfere."""
        return kind.alone

    async def prepare(self, kind: Kind) -> bool:
        """Provide the members and the leader that *kind* needs.

        Raise `ClusterNotReady` if a node has not survived a power loss, because the run has failed.
        """
        cluster = self.cluster
        if cluster.no_recovery is not None:
            raise ClusterNotReady(NO_RETURN)
        if kind.alone or kind.track is Track.PROCESSES:  # So no fault keeps a node down.
            await cluster.repair_refusing()
        needs_members = kind.alone or kind.track is Track.MEMBERS
        if needs_members and not await self._members.catch_up(CHANGE_SECONDS):
            return False
        if kind.unseats and not await cluster.has_leader(LEADER_SECONDS):
            return False
        await cluster.refresh()
        return True

    def is_satisfied(self, kind: Kind, records: Sequence[FaultRecord]) -> bool:
        """Require the new leader, the partition or the snapshots that *kind* is about."""
        if kind in (FREEZE, CHURN):
            return any(one.bit.failover and one.bit.new_leader for one in records)
        if kind is PARTITIONED_LOSS:
            return all(one.did_bite for one in records)
        return not (kind.outdates and self._without_snapshot())

    async def rest(self, planned: PlannedFault) -> None:
        """Leave a gap on the fault's own track."""
        if self._recovers and planned.kind.breaks_quorum(self.size):
            await self.cluster.refresh()
            await self.cluster.has_leader(LEADER_SECONDS)
        await asyncio.sleep(0 if planned.kind.alone else planned.calm)

    def is_spent(self, kind: Kind) -> bool:
        """Forget the connections only once in a run, because that takes so long."""
        return kind is FORGET_CONNECTIONS

    def is_owed(self, kind: Kind, *, had_effect: bool, attempts: int, is_overdue: bool) -> bool:
        """Try as often as time allows, and remove a member if a join has left one too many."""
        if kind.name == REPLAY:
            return not attempts
        shrinks = kind.name == REMOVE_LEADER.name and self._members.is_larger
        is_needed = shrinks or not had_effect or self._is_awaited(kind)
        return kind.name in self._owed and is_needed and not is_overdue

    def _is_awaited(self, kind: Kind) -> bool:
        """Return whether *kind* is a partition, and `replace-member` still needs one to count."""
        name = REPLACE_MEMBER.name
        return (
            name in self._owed
            and can_cut_during_removal([kind], self.size)
            and not any(fault.did_bite for fault in self._journal.closed if fault.kind == name)
            and fits(REPLACE_MEMBER, self.size)
        )

    def _may_overlap(self, one: Kind, other: Kind) -> bool:
        for own, beside in ((one, other), (other, one)):
            if (
                own is PARTITIONED_LOSS
                and beside.track is Track.NETWORK
                and beside.takes(self.size)
            ):
                return False  # Healing one partition would heal links of the other.
        return may_overlap(one, other, self.size)

    def _without_snapshot(self) -> frozenset[str]:
        if self._installs is None:
            return frozenset()
        counts = self._installs.counts(self.cluster.samples)
        return frozenset(node for node in self.cluster.nodes if not counts.get(node))
