"""Find the faults that this machine cannot inject."""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.clocks.library import adapted_library
from jepsen_lite.machine.disks.client import why_unavailable
from jepsen_lite.nemeses.clock_jumps import CLOCK_JUMP
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.outcome.gaps import Gap, GapCode


def beyond_the_machine(wanted: Sequence[Kind], kinds: Sequence[Kind]) -> dict[str, Gap]:
    """Return a gap for each of *kinds* that this machine cannot inject, by the kind's name.

    Only what the *wanted* kinds need is tried.
    """
    gaps = []
    if any(kind.needs_disks for kind in wanted) and why_unavailable():
        reason = "this machine cannot mount a FUSE disk"
        gaps = [
            Gap(GapCode.MACHINE_CANNOT, kind.name, reason) for kind in kinds if kind.needs_disks
        ]
    if CLOCK_JUMP in wanted:
        try:
            adapted_library()
        except FaultUnavailable:
            reason = "this machine has no usable libfaketime"
            gaps.append(Gap(GapCode.MACHINE_CANNOT, CLOCK_JUMP.name, reason))
    return {gap.subject: gap for gap in gaps}


def why_refused(kind: Kind) -> str:
    """Return in full why this machine cannot inject *kind* and how to change that, or ""."""
    if kind is CLOCK_JUMP:
        try:
            adapted_library()
        except FaultUnavailable as error:
            return str(error)
    return (why_unavailable() or "").removesuffix(".") if kind.needs_disks else ""
