"""The verdicts that only runs with power losses or disk faults have."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.gaps import LOSS_UNPROVEN, Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict, check_with_gaps, doubted, listed
from jepsen_lite.run_checks.record import RunEnd

_OF_LIVENESS: Final = frozenset({"alive", "availability", "members", "progress", "recovery"})
"""The checks that a correct node can fail merely because it is slow, or dislikes being traced."""

_TRACED: Final = Gap(
    GapCode.MACHINE_PREVENTS,
    "tracing",
    "tracing can slow a node down or make it exit",
    "run again without power losses, or on a machine with FUSE",
)


def check_return(ending: RunEnd) -> Check | None:
    """Return the failed check `recovery` if the system did not come back after a power loss."""
    if (failure := ending.no_recovery) is None:
        return None
    summary, *log = failure.problem.splitlines()
    message = f"The system did not come back after a power loss: {summary}."
    finding = Finding("no-recovery", message, (), tuple(log))
    return Check("recovery", Verdict.FALSE, message, {"fault": failure.fault}, (finding,))


def doubt_if_disks_failed(checks: Sequence[Check], ending: RunEnd) -> Sequence[Check]:
    """Make failed *checks* unknown if our own disks broke down under the nodes."""
    gap = next((gap for gap in ending.gaps if gap.code is GapCode.DISKS_FAILED), None)
    return [doubted(one, gap) if gap and one.valid is Verdict.FALSE else one for one in checks]


def doubt_if_unmodelled(checks: Sequence[Check], ending: RunEnd) -> tuple[Check, ...]:
    """Return *checks*, or make the run unknown if a node did what its disk cannot model.

    A violation may then be the disk's mistake, so it is not reported as a finding.
    """
    if not ending.unmodelled:
        return tuple(checks)
    reason = f"the disks cannot model what a node did: {listed(ending.unmodelled)}"
    gap = Gap(GapCode.UNMODELLED, "disks", reason)
    revised = (doubted(check, gap) if check.valid is Verdict.FALSE else check for check in checks)
    return (*revised, check_with_gaps("disks", [gap]))


def doubt_if_traced(checks: Sequence[Check], ending: RunEnd) -> tuple[Check, ...]:
    """Make the failed *checks* unknown that tracing can explain.

    A traced run has `no_recovery` only if a node that had worked under the tracer kept exiting.
    """
    names = _OF_LIVENESS if ending.traced and not ending.no_recovery else ()
    return tuple(
        doubted(check, _TRACED) if check.valid is Verdict.FALSE and check.name in names else check
        for check in checks
    )


def doubt_if_syncs_unseen(
    checks: Sequence[Check], ending: RunEnd, faults: Sequence[FaultRecord]
) -> Sequence[Check]:
    """Make failed *checks* unknown if a disk may have lost data that its node had synced."""
    is_blind = any(gap.code is GapCode.SYNCS_UNSEEN for gap in ending.gaps)
    if not (is_blind and any(record.fault and record.fault.uses_disks for record in faults)):
        return checks
    return [
        doubted(check, LOSS_UNPROVEN) if check.valid is Verdict.FALSE else check for check in checks
    ]
