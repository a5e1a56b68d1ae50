"""Find the faults that this machine cannot inject."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.clocks.library import adapted_library
from jepsen_lite.machine.disks.client import why_unavailable, why_untraceable
from jepsen_lite.nemeses.clock_jumps import changes_clocks
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.outcome.gaps import Gap, GapCode

_NAME_IT: Final = (
    "name power-loss in --faults to trace the nodes instead, or run jepsen-lite doctor"
)


def beyond_the_machine(
    wanted: Sequence[Kind], kinds: Sequence[Kind], named: Sequence[Kind] = ()
) -> dict[str, Gap]:
    """Return a gap for each of *kinds* that this machine cannot inject, by the kind's name.

    Only what the *wanted* kinds need is tried. Tracing slows the nodes down, so it replaces FUSE
    only for the kinds that were *named*.
    """
    gaps = []
    if any(kind.needs_disks for kind in wanted) and why_unavailable():
        reason = "this machine cannot mount a FUSE disk"
        for kind in kinds:
            if kind.needs_disks and (kind not in named or why_no_disks([kind])):
                remedy = _NAME_IT if _is_traceable(kind) and kind not in named else ""
                gaps.append(Gap(GapCode.MACHINE_CANNOT, kind.name, reason, remedy))
    if changes_clocks(wanted):
        try:
            adapted_library()
        except FaultUnavailable:
            reason = "this machine has no usable libfaketime"
            names = (kind.name for kind in wanted if changes_clocks([kind]))
            gaps += (Gap(GapCode.MACHINE_CANNOT, name, reason) for name in names)
    return {gap.subject: gap for gap in gaps}


def why_no_disks(kinds: Sequence[Kind]) -> str | None:
    """Return in full why neither FUSE nor the tracer gives *kinds* their disks, or None."""
    why = why_unavailable()
    if why is None or not all(map(_is_traceable, kinds)):
        return why
    untraceable = why_untraceable()
    return untraceable and f"{untraceable} FUSE does not work either: {why}"


def why_refused(kind: Kind) -> str:
    """Return in full why this machine cannot inject *kind* and how to change that, or ""."""
    if changes_clocks([kind]):
        try:
            adapted_library()
        except FaultUnavailable as error:
            return str(error)
    return (
        (why_no_disks([kind]) or why_unavailable() or "").removesuffix(".")
        if kind.needs_disks
        else ""
    )


def _is_traceable(kind: Kind) -> bool:
    return sys.platform == "linux" and not kind.needs_fuse
