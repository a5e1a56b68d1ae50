"""The doubt that clock jumps cast on a system's failure to recover."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, check_with_gaps
from jepsen_lite.support.clock import seconds

AHEAD_SECONDS_MIN: Final = 1.0
"""A node that waits for a time less far ahead than this does not explain a failure."""


def doubt_after_jumps(recovery: Check, faults: Sequence[FaultRecord]) -> Check:
    """Return the failed check *recovery*, or an unknown one if a node may wait for its clock.

    A node whose clock was ahead keeps timestamps from the future, and may wait until they have
    passed. No run waits that long, so a failure is unknown, even after a power loss.
    """
    if (ahead := seconds_ahead(faults)) < AHEAD_SECONDS_MIN:
        return recovery
    message = (
        f"{recovery.message.removesuffix('.')}; a clock jump may be the cause, because a node may "
        f"be waiting for a time that it saw during one, which was still up to {ahead:.0f} s away"
    )
    gap = Gap(GapCode.CLOCK_AHEAD, recovery.name, message)
    blamed = {"blamed": recovery.details.get("blamed", [])}
    return check_with_gaps(recovery.name, [gap], details=blamed)


def seconds_ahead(faults: Sequence[FaultRecord]) -> float:
    """Return how far the latest time that a node has seen was ahead, when the last fault began."""
    seen = [
        seconds(one.end_ns or one.begin_ns) + offset
        for one in faults
        if one.did_bite and one.fault
        for offset in one.fault.clock_offsets.values()
        if offset > 0
    ]
    return max(seen) - seconds(max(one.begin_ns for one in faults)) if seen else 0
