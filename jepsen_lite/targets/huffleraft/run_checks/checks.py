"""The checks of huffleraft's nodes, and those of its workload `mixed`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.checkers import Violation, mutation_score
from jepsen_lite.checkers.invariants import Invariant
from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.checkers.linearizability.registers import findings
from jepsen_lite.history import History
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.run_checks.invariants import check_invariants
from jepsen_lite.run_checks.power import check_return
from jepsen_lite.targets.huffleraft.replicated_class.checker import check_calls
from jepsen_lite.targets.huffleraft.run_checks.agreement import check_agreement
from jepsen_lite.targets.huffleraft.run_checks.alive import check_alive
from jepsen_lite.targets.huffleraft.run_checks.leaders import check_leaders
from jepsen_lite.targets.huffleraft.run_checks.load import check_load
from jepsen_lite.targets.huffleraft.run_checks.members import check_members
from jepsen_lite.targets.huffleraft.run_checks.once import check_once
from jepsen_lite.targets.huffleraft.run_checks.progress import check_progress
from jepsen_lite.targets.huffleraft.run_checks.proxied import check_proxied
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData, read_run_data
from jepsen_lite.targets.huffleraft.run_checks.shared import check_shared

MUTANTS: Final = 200


def check_nodes(run: RunData) -> tuple[Check, ...]:
    """Return the checks that need no particular workload."""
    checks = check_leaders, check_alive, check_progress, check_agreement, check_members
    return tuple(check(run) for check in checks)


def with_node_checks(folder: Path, history: History, general: Sequence[Check]) -> tuple[Check, ...]:
    """Add `check_nodes` to the *general* checks. Of two with the same name, keep a failed one."""
    checks = {check.name: check for check in general}
    for check in check_nodes(read_run_data(folder, history)):
        other = checks.setdefault(check.name, check)
        if check.valid is Verdict.FALSE and other.valid is not Verdict.FALSE:
            checks[check.name] = check
    return tuple(checks.values())


def check_mixed(
    folder: Path, invariants: Mapping[str, Invariant]
) -> tuple[tuple[Check, ...], Mapping[str, object] | None]:
    """Return the checks of the run of `mixed` in *folder*, and its mutation score.

    If the history is linearizable, also check mutated copies of it, each with one stale read. The
    more copies the checker rejects, the more likely it would have noticed a real stale read.

    Raise OSError, ValueError or MalformedHistory if *folder* does not contain a valid run.
    """
    run = RunData.read(folder)
    first, mutation = check_calls(folder), None
    last: tuple[Check, ...] = ()
    if not first:  # The run used the key-value store, not a replicated class.
        linearizable, mutation = _check_linearizable(run)
        first, last = (linearizable, check_once(run)), check_shared(run)
    checks = (
        *first,
        *filter(None, [check_return(run.ending)]),
        *check_nodes(run),
        check_load(run),
        check_proxied(run),
        *last,
        *check_invariants(folder, lambda: run.history, invariants),
    )
    return checks, mutation


def _check_linearizable(run: RunData) -> tuple[Check, Mapping[str, object] | None]:
    """Run the `linearizable` check. If it passes, also return the history's mutation score."""
    found = search_history(run.history)
    message, mutation = found.message, None
    if found.valid is Verdict.TRUE:
        score = mutation_score(found, seed=run.ending.seed, copies=MUTANTS)
        mutation = score.to_json()
        message = f"{message} {score.message}"
    if found.violation is not None:
        message = f"{message} {_active_faults(found.violation, run)}"
    details = {name: found.to_json()[name] for name in ("violation", "per_key", "warnings")}
    check = Check("linearizable", found.valid, message, details, findings(run.history, found))
    return check, mutation


def _active_faults(violation: Violation, run: RunData) -> str:
    """Return a sentence that lists the faults that were active during the offending operation."""
    operation = violation.operations[violation.culprit]
    assert operation.completion is not None, "the offending operation must have completed"
    begin, end = operation.invoke.time, operation.completion.time
    active = [
        f"{fault.label} of {', '.join(fault.target)}"
        for fault in run.faults
        if fault.begin_ns <= end and (fault.end_ns is None or fault.end_ns >= begin)
    ]
    return f"Faults active at the time: {'; '.join(dict.fromkeys(active)) or 'none'}."
