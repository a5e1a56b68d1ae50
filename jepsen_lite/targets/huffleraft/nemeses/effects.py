"""Decide whether a fault had its intended effect on terms and logs."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.status import StatusSample


def leader_change(
    samples: Sequence[StatusSample], *, since_ns: int, old_term: int, targets: Collection[str]
) -> FaultEffect:
    """Find the first node that became leader after a fault, and return it in a `FaultEffect`.

    Return an empty `FaultEffect` if no node meets all of these conditions:

    - The node is not one of *targets*.
    - It reported being leader in a status poll that began at or after *since_ns*.
    - Its term in that poll was higher than *old_term*.
    """
    for sample in samples:
        status = sample.status
        if (
            status is not None
            and sample.begin_ns >= since_ns
            and status.role == "leader"
            and status.term > old_term
            and sample.node not in targets
        ):
            return FaultEffect(
                new_leader=sample.node,
                new_term=status.term,
                old_term=old_term,
                after_ms=(sample.end_ns - since_ns) // 1_000_000,
            )
    return FaultEffect()


def is_behind(node: StatusSample | None, leader: StatusSample | None) -> bool:
    """Return whether *node* needs a snapshot to catch up with *leader*.

    That is the case if the leader has already discarded the next entry that the node needs.
    """
    if node is None or node.status is None or leader is None or leader.status is None:
        return False
    return node.status.last_index < leader.status.first_index - 1


def fell_behind(active: ActiveFault, cluster: Cluster) -> tuple[str, ...]:
    """Return the fault's target nodes that have fallen far enough behind to need a snapshot."""
    leader = cluster.leader()
    if leader is None:
        return ()
    lead = cluster.latest(leader)
    return tuple(one for one in active.record.target if is_behind(cluster.latest(one), lead))


@dataclass(frozen=True, slots=True)
class RaftWitness:
    """The `Witness` that reads the nodes' statuses. `Kind` explains *unseats* and *outdates*."""

    cluster: Cluster
    unseats: bool = False
    outdates: bool = False

    def term(self) -> int:
        """Return the highest term that has had a leader."""
        return self.cluster.term()

    def observe(self, active: ActiveFault) -> dict[str, object]:
        """Return the change of leader since the fault began, and the nodes that fell behind."""
        record, samples = active.record, self.cluster.samples
        change = leader_change(
            samples, since_ns=record.begin_ns, old_term=active.old_term, targets=record.target
        )
        behind = fell_behind(active, self.cluster) if self.outdates else ()
        return {
            "new_leader": change.new_leader,
            "new_term": change.new_term,
            "old_term": change.old_term,
            "after_ms": change.after_ms,
            "behind": behind or None,
        }

    def confirms(self, effect: FaultEffect, target: Collection[str]) -> bool:
        """Require a new leader if the kind unseats, and *target* to be behind if it outdates."""
        if self.unseats and effect.new_leader is None:
            return False
        return not self.outdates or set(target) <= set(effect.behind or ())
