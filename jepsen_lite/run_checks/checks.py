"""Apply all checks to a run."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, Final

import msgspec

from jepsen_lite.checkers.availability import check_availability
from jepsen_lite.checkers.invariants import Invariant, by_name
from jepsen_lite.checkers.memory import out_of_memory
from jepsen_lite.checkers.registry import (
    bind,
    check_history,
    checker_named,
    model_named,
    resolve_model,
)
from jepsen_lite.checkers.sensitivity.score import measure_sensitivity
from jepsen_lite.history import MalformedHistory, read_history
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.nemeses.messages.record import read_sweep
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict, doubted
from jepsen_lite.plan import read_settings
from jepsen_lite.run_checks import evidence
from jepsen_lite.run_checks.clocks import doubt_after_jumps
from jepsen_lite.run_checks.convergence import allow_for_lag
from jepsen_lite.run_checks.invariants import announce, check_invariants
from jepsen_lite.run_checks.power import (
    check_return,
    doubt_if_syncs_unseen,
    doubt_if_traced,
    doubt_if_unmodelled,
)
from jepsen_lite.run_checks.record import (
    FAULTS,
    HISTORY,
    End,
    RunEnd,
    TargetEnd,
    read_ending,
)
from jepsen_lite.run_checks.results import FILE, Results
from jepsen_lite.shipped import OWN_CHECKS

_UNMEASURED: Final = Gap(
    GapCode.METHOD_LIMIT,
    "sensitivity",
    "the run did not measure whether its model would notice a lost or repeated write",
    "try the workload on a system with a known bug",
)
_AFTER_FINAL: Final = Gap(
    GapCode.STOPPED, "run", "the run ended before it had shown that final() can be repeated"
)


def check_run(
    folder: Path, *, invariants: Iterable[Invariant] = (), fail_on_gaps: bool = False
) -> Results:
    """Check the run in *folder*, write its `results.json`, and return the results.

    The results of *invariants* are stored in the folder, and count in every later check. If
    *fail_on_gaps* is true, or was true for the run, a run that passed only in part is unknown.

    Raise OSError, ValueError or MalformedHistory if *folder* does not contain a valid run.
    """
    settings = read_settings(folder)
    named = by_name(invariants)
    announce(folder, named)
    results = Results((out_of_memory("history"),), None)
    with suppress(MemoryError):
        check = _check_target_run if "model" in settings else resolve_name(OWN_CHECKS)
        results = check(folder, settings, named)
    is_strict = fail_on_gaps or bool(settings.get("fail_on_gaps"))
    results = replace(results, fail_on_gaps=is_strict, sweep=read_sweep(folder))
    (folder / FILE).write_text(json.dumps(results.to_json(), indent=1) + "\n")
    return results


def results_of(
    checks: Sequence[Check], ending: RunEnd, mutation: Mapping[str, object] | None = None
) -> Results:
    """Combine the *checks* of any workload with the gaps that the run has recorded."""
    checks = doubt_if_traced(doubt_if_unmodelled(checks, ending), ending)
    if any(check.valid is Verdict.FALSE for check in checks):
        ending = _without(GapCode.PLANT_MISSED, ending)
    return Results(checks, mutation, gaps=ending.gaps)


def _without(code: GapCode, ending: End) -> End:
    """Return *ending* without the gaps of *code*, which a violation has refuted."""
    gaps = tuple(gap for gap in ending.gaps if gap.code is not code)
    return msgspec.structs.replace(ending, gaps=gaps)


def _check_target_run(
    folder: Path, settings: Mapping[str, Any], invariants: Mapping[str, Invariant]
) -> Results:
    ending = read_ending(folder, TargetEnd)
    model, options = settings["model"], settings.get("model_options", {})
    bind(checker_named(model), options)  # A model that is missing must not replace the verdict.
    history = read_history(folder / HISTORY, model_named(model))
    try:
        first = check_history(history, model, **options)
    except (CannotCheck, MalformedHistory) as error:
        first = Check(model, Verdict.UNKNOWN, f"the history cannot be checked: {error}")
    else:
        resolved = resolve_model(model, options)
        first = allow_for_lag(
            first, resolved, ending.catch_up, was_aborted=ending.healed_ns is None
        )
    if first.valid is Verdict.FALSE or ending.no_recovery:  # So the faults did reach the data.
        ending = _without(GapCode.DATA_ELSEWHERE, ending)
    faults = read_faults(folder / FAULTS)
    recovery = check_return(ending) or evidence.check_recovery(ending, faults)
    if ending.unready or ending.no_recovery or ending.unwritten:
        recovery = doubt_after_jumps(recovery, faults)
    recovery = replace(recovery, details={**recovery.details, "blamed": list(ending.missing)})
    score = None
    if first.valid is Verdict.TRUE:
        score = measure_sensitivity(history, model, options, since_ns=ending.faults_begin_ns)
        if score is None:
            first = replace(first, gaps=(*first.gaps, _UNMEASURED))
    share = ending.availability
    checks: tuple[Check, ...] = (
        first,
        *check_invariants(folder, lambda: history, invariants),
        *(() if share is None else (check_availability(history.operations, share),)),
        evidence.check_load(history.operations, faults, ending),
        evidence.check_faults(faults, ending),
        evidence.check_alive(ending),
        recovery,
        evidence.check_final(history.operations, ending),
        *([score.as_check()] if score else ()),
    )
    if (sweep := read_sweep(folder)) and sweep.is_final_suspect:
        checks = tuple(
            doubted(one, _AFTER_FINAL) if one.valid is Verdict.FALSE else one for one in checks
        )
    return results_of(doubt_if_syncs_unseen(checks, ending, faults), ending)
