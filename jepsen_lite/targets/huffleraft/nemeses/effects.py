"""Decide whether a fault had its intended effect on terms, logs and members."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import assert_never

from jepsen_lite.machine.cluster.process_events import SIGKILL
from jepsen_lite.nemeses.effects import had_direct_effect
from jepsen_lite.nemeses.faults import (
    BreakDisk,
    Fault,
    Join,
    MemberChange,
    RemoveLeader,
    Replace,
    Transfer,
)
from jepsen_lite.nemeses.journal import FaultEffect
from jepsen_lite.targets.huffleraft.cluster import StatusSample
from jepsen_lite.targets.huffleraft.cluster.process import DISK_FAILED, LEFT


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


def had_effect(
    fault: Fault, effect: FaultEffect, *, unseats: bool = False, outdates: Collection[str] = ()
) -> bool:
    """Return whether *effect* shows that *fault* worked as intended on all of its targets.

    If *unseats* is true, the fault was meant to depose the leader, so another node must also have
    become leader. Every node in *outdates* must have fallen far enough behind to need a snapshot.
    """
    if (unseats and effect.new_leader is None) or not set(outdates) <= set(effect.behind or ()):
        return False
    match fault:
        case BreakDisk(node):
            return effect.gone == {node: DISK_FAILED}
        case Transfer():
            return effect.handed_to is not None and effect.new_leader is not None
        case _:
            return had_direct_effect(fault, effect)


def was_carried_out(change: MemberChange, effect: FaultEffect, *, during_cut: bool = True) -> bool:
    """Return whether *effect* shows that *change* completed under the intended conditions.

    If *during_cut* is true, a replaced node must have been removed during a partition.
    """
    voters = set(effect.voters or ())
    has_joined = effect.joined is not None and effect.joined in voters
    match change:
        case Replace(node):
            is_removed = effect.gone == {node: -SIGKILL} and effect.removed == node not in voters
            return is_removed and has_joined and (bool(effect.meanwhile) or not during_cut)
        case Join():
            return has_joined
        case RemoveLeader(node):
            is_removed = effect.gone == {node: LEFT} and effect.removed == node not in voters
            return is_removed and effect.new_leader is not None
        case _:
            assert_never(change)
