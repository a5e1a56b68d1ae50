"""Find the faults that this machine cannot inject."""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.clocks.library import adapted_library
from jepsen_lite.disks.client import why_unavailable
from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.nemeses.clock_jumps import CLOCK_JUMP
from jepsen_lite.nemeses.kinds import Kind


def beyond_the_machine(wanted: Sequence[Kind], kinds: Sequence[Kind]) -> dict[str, str]:
    """Return why this machine cannot run some of *kinds*. Try only what the *wanted* ones need."""
    reasons = {}
    if any(kind.needs_disks for kind in wanted) and (reason := why_unavailable()):
        reasons = {kind.name: reason.removesuffix(".") for kind in kinds if kind.needs_disks}
    if CLOCK_JUMP in wanted:
        try:
            adapted_library()
        except FaultUnavailable as error:
            reasons[CLOCK_JUMP.name] = str(error)
    return {name: f"this machine cannot run that: {why}" for name, why in reasons.items()}
