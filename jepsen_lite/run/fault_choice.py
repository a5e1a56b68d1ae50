"""Which faults the run of a target injects, and which of them it can do without."""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.nemeses import kinds_named
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.machine import beyond_the_machine
from jepsen_lite.nemeses.table import ALL, EVERYTHING, NONE
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.plan import RunPlan
from jepsen_lite.target import Target


def possible_faults(plan: RunPlan, target: Target) -> tuple[tuple[Kind, ...], tuple[Gap, ...]]:
    """Return the kinds to inject, and gaps for the dispensable ones that the machine lacks."""
    dispensable = dispensable_faults(plan, target)
    gaps = beyond_the_machine(dispensable, dispensable)
    kinds = tuple(kind for kind in kinds_named(plan.faults, target) if kind.name not in gaps)
    return kinds, BUILT_IN.grouped(
        gap for name, gap in gaps.items() if BUILT_IN[name].variant_of not in gaps
    )


def dispensable_faults(plan: RunPlan, target: Target) -> list[Kind]:
    """Return the kinds that `everything` adds to `all`, unless *plan* also asks for them."""
    names = [ALL if name == EVERYTHING else name for name in plan.faults]
    required = {kind.name for kind in kinds_named(names, target)}
    return [
        kind
        for kind in kinds_named(plan.faults, target)
        if not (kind.name in required or (kind.needs_disks and plan.crash_model))
    ]


def named_without_effect(
    plan: RunPlan, target: Target, faults: Sequence[FaultRecord]
) -> tuple[str, ...]:
    """Return the names in *plan* for which none of *faults* had an effect."""
    effective = {name for one in faults if one.did_bite for name in (one.track, one.kind)}
    return tuple(
        name
        for name in plan.faults
        if name not in {ALL, NONE}
        and not any(
            {kind.track.value, kind.name} & effective for kind in kinds_named([name], target)
        )
    )
