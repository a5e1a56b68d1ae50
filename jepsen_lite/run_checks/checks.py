"""Apply all checks to a run."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import filterfalse
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, Final

import msgspec

from jepsen_lite.checkers.availability import check_availability
from jepsen_lite.checkers.evidence import is_interim
from jepsen_lite.checkers.invariants import Invariant, by_name
from jepsen_lite.checkers.memory import out_of_memory
from jepsen_lite.checkers.registry import (
    bind,
    check_history,
    check_without_agreement,
    checker_named,
    model_named,
    resolve_model,
)
from jepsen_lite.checkers.sensitivity.score import measure_sensitivity
from jepsen_lite.history import History, MalformedHistory, read_history
from jepsen_lite.masking import mask_passwords
from jepsen_lite.nemeses.journal import FaultRecord, read_faults
from jepsen_lite.nemeses.messages.record import SweepRecord, read_sweep
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict, doubted
from jepsen_lite.plan import read_settings
from jepsen_lite.run_checks import evidence
from jepsen_lite.run_checks.clocks import doubt_after_jumps
from jepsen_lite.run_checks.convergence import allow_for_lag
from jepsen_lite.run_checks.invariants import announce, check_invariants
from jepsen_lite.run_checks.power import (
    check_return,
    doubt_if_disks_failed,
    doubt_if_syncs_unseen,
    doubt_if_traced,
    doubt_if_unmodelled,
)
from jepsen_lite.run_checks.record import (
    FAULTS,
    HISTORY,
    RunEnd,
    read_ending,
)
from jepsen_lite.run_checks.recovery import check_recovery
from jepsen_lite.run_checks.results import FILE, Results
from jepsen_lite.shipped import NODE_CHECKS, OWN_CHECKS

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
        results = _check_folder(folder, settings, named)
    is_strict = fail_on_gaps or bool(settings.get("fail_on_gaps"))
    results = replace(results, fail_on_gaps=is_strict, sweep=read_sweep(folder))
    (folder / FILE).write_text(mask_passwords(json.dumps(results.to_json(), indent=1)) + "\n")
    return results


def _check_folder(
    folder: Path, settings: Mapping[str, Any], invariants: Mapping[str, Invariant]
) -> Results:
    """Apply the checks of the run's workload, then those of its system, and then all doubts."""
    ending, faults = read_ending(folder, RunEnd), read_faults(folder / FAULTS)
    mutation = None
    if "model" in settings:
        history, first = _check_model(folder, settings, ending)
        if first.valid is Verdict.FALSE or ending.no_recovery:  # So the faults did reach the data.
            ending = _without(GapCode.DATA_ELSEWHERE, ending)
        first, *sensitivity = _with_sensitivity(first, history, settings, ending)
        own = check_invariants(folder, lambda: history, invariants)
        load = history if read_sweep(folder) else _without_interim(history)
        checks = (first, *own, *_check_evidence(load, faults, ending), *sensitivity)
        if function := NODE_CHECKS.get(settings.get("node_checks", "")):
            checks = resolve_name(function)(folder, history, checks)
    else:
        checks, mutation = resolve_name(OWN_CHECKS)(folder, invariants)
    checks = with_doubts(checks, ending, faults, read_sweep(folder))
    if any(check.valid is Verdict.FALSE for check in checks):
        ending = _without(GapCode.PLANT_MISSED, ending)
    has_passed = all(check.valid is Verdict.TRUE for check in checks)
    cause = () if has_passed else _cause_of(ending)
    return Results(checks, mutation, gaps=ending.gaps, cause=cause, search=_search(checks, ending))


def _search(checks: Sequence[Check], ending: RunEnd) -> str:
    """Return `RunEnd.search` if the history has a violation, and the proxy saw all traffic."""
    of_history = (*checks[:1], *(check for check in checks if check.name == "invariants"))
    is_false = any(check.valid is Verdict.FALSE for check in of_history)
    is_bypassed = any(gap.code is GapCode.BYPASSED for gap in ending.gaps)
    return ending.search if is_false and not is_bypassed else ""


def _without_interim(history: History) -> History:
    """Leave out the reads between faults, which say nothing about the load under them."""
    return replace(history, operations=tuple(filterfalse(is_interim, history.operations)))


def _cause_of(ending: RunEnd) -> tuple[str, ...]:
    if ending.suspicion and ending.suspicion.is_confirmed is False:
        return *ending.cause, "The same faults did not do this to a new cluster."
    return ending.cause


def with_doubts(
    checks: Sequence[Check],
    ending: RunEnd,
    faults: Sequence[FaultRecord] = (),
    sweep: SweepRecord | None = None,
) -> tuple[Check, ...]:
    """Make those failed *checks* unknown that the test itself may have caused."""
    if ending.unready or ending.no_recovery or ending.unwritten:
        checks = [
            doubt_after_jumps(check, faults) if check.name == "recovery" else check
            for check in checks
        ]
    if sweep and sweep.is_final_suspect:
        checks = [
            doubted(check, _AFTER_FINAL) if check.valid is Verdict.FALSE else check
            for check in checks
        ]
    checks = doubt_if_syncs_unseen(doubt_if_disks_failed(checks, ending), ending, faults)
    return doubt_if_traced(doubt_if_unmodelled(checks, ending), ending)


def _without(code: GapCode, ending: RunEnd) -> RunEnd:
    """Return *ending* without the gaps of *code*, which a violation has refuted."""
    gaps = tuple(gap for gap in ending.gaps if gap.code is not code)
    return msgspec.structs.replace(ending, gaps=gaps)


def _check_model(
    folder: Path, settings: Mapping[str, Any], ending: RunEnd
) -> tuple[History, Check]:
    """Read the history, and check it against the workload's model."""
    model, options = settings["model"], settings.get("model_options", {})
    bind(checker_named(model), options)  # A model that is missing must not replace the verdict.
    history = read_history(folder / HISTORY, model_named(model))
    checker = check_history if ending.needs_agreement else check_without_agreement
    try:
        check = checker(history, model, **options)
    except (CannotCheck, MalformedHistory) as error:
        return history, Check(model, Verdict.UNKNOWN, f"the history cannot be checked: {error}")
    resolved, was_aborted = resolve_model(model, options), ending.healed_ns is None
    return history, allow_for_lag(check, resolved, ending.catch_up, was_aborted=was_aborted)


def _with_sensitivity(
    check: Check, history: History, settings: Mapping[str, Any], ending: RunEnd
) -> tuple[Check, ...]:
    """Return the model's *check* and, if it passed, whether it would have noticed damage."""
    if check.valid is not Verdict.TRUE:
        return (check,)
    model, options = settings["model"], settings.get("model_options", {})
    if score := measure_sensitivity(history, model, options, since_ns=ending.faults_begin_ns):
        return check, score.as_check()
    return (replace(check, gaps=(*check.gaps, _UNMEASURED)),)


def _check_evidence(
    history: History, faults: Sequence[FaultRecord], ending: RunEnd
) -> Iterator[Check]:
    """Check that the run tested enough, and that the nodes survived it."""
    if ending.availability is not None:
        yield check_availability(history.operations, ending.availability)
    yield evidence.check_load(history.operations, faults, ending)
    yield evidence.check_faults(faults, ending)
    yield evidence.check_alive(ending)
    recovery = check_return(ending) or check_recovery(ending, faults)
    yield replace(recovery, details={**recovery.details, "blamed": list(ending.blamed)})
    yield evidence.check_final(history.operations, ending)
