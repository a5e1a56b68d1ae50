"""Tell a cluster that can no longer fail over from one that never could."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.journal import FaultRecord, Journal

CATCH_UP_SECONDS: Final = 5.0
"""A standby may be too far behind to take over for this long after a fault."""


def has_precedent(fault: FaultRecord, journal: Journal) -> bool:
    """Return whether a node took over in an earlier fault that was no easier than the active one.

    A kill is the easiest to notice. An unreachable node that does not lead has no precedent,
    because it blocks the others whenever it happens to hold a lock.
    """
    if len(journal.active) > 1:
        return False
    survived = [one for one in journal.closed if one.bit.failover]
    if not _hits_leader(fault):
        return isinstance(fault.fault, Kill) and any(one.target == fault.target for one in survived)
    sorts = {_sort(one) for one in survived if _hits_leader(one)}
    if isinstance(fault.fault, Kill):
        return bool(sorts) or _has_replaced_leader((*journal.closed, fault))
    return _sort(fault) in sorts


def _hits_leader(fault: FaultRecord) -> bool:
    return fault.target == (fault.leader,)


def _sort(fault: FaultRecord) -> tuple[type, int]:
    return type(fault.fault), len(fault.links)


def _has_replaced_leader(faults: Iterable[FaultRecord]) -> bool:
    """Return whether the leader changed in a fault that hit only it, and did not wait for that."""
    leader, was_hit = None, False
    for fault in faults:
        if was_hit and fault.leader not in {None, leader}:
            return True
        leader = fault.leader or leader
        was_hit = fault.target == (leader,)
    return False
