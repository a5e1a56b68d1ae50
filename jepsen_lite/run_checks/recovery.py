"""The check `recovery`, which words a stored decision of `jepsen_lite.run.recovery` as a verdict.

It looks only at the ending, and must give the endings of earlier releases the same verdict.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from textwrap import shorten
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, with_effect
from jepsen_lite.outcome.verdict import Check, Finding, Verdict, check_with_gaps
from jepsen_lite.run_checks.fault_evidence import outages
from jepsen_lite.run_checks.node_failures import design_advice
from jepsen_lite.run_checks.record import BROKEN_OFF, RunEnd, Suspicion, interruption
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names

NO_REJOIN: Final = "no-rejoin"

_PROBLEM_CHARACTERS: Final = 330

_IF_SLOW: Final = "raise the target's recovery_seconds if it is only slow"


def may_be_finding(
    expected_failures: Collection[str], *, thorough: bool, has_other_cause: bool = False
) -> bool:
    """Return whether a failure to recover can be a finding. The run and its checks both ask this.

    The cause may be a bug in the system or a mistake in the target, so only a thorough run accuses.
    The one exception is a power loss, which `power.check_return` judges.
    """
    return thorough and NO_REJOIN not in expected_failures and not has_other_cause


def check_recovery(ending: RunEnd, faults: Sequence[FaultRecord] = ()) -> Check:
    """Check that the cluster became ready and accepted writes after the faults were healed.

    The message also reports outages during the faults. Many correct systems have some, for example
    while the leader can send but not receive, so they do not change the verdict.
    """
    if ending.healed_ns is None:
        return check_with_gaps("recovery", [interruption(ending) or BROKEN_OFF])
    if ending.missing:
        return _check_missing(ending)
    if ending.stopped_writing and _may_accuse(ending):
        return _check_stopped_writing(ending)
    if ending.suspicion and ending.suspicion.is_confirmed:
        return _check_confirmed(ending.suspicion)
    if ending.settled_ns is None or ending.unwritten:
        unready = f"the cluster did not recover after the faults were healed: {ending.unready}"
        reason = unready if ending.settled_ns is None else ending.unwritten
        return check_with_gaps("recovery", [Gap(GapCode.NO_RECOVERY, "recovery", reason)])
    message = "the cluster was ready at the end"
    if faults:
        message = f"the cluster was ready {seconds(ending.settled_ns):.1f} s after the last fault"
    if ending.interventions:
        message += f"; calls of the operator: {ending.interventions}"
    voiding = with_effect(ending.gaps, GapEffect.VOIDS)
    own = (gap for gap in voiding if gap.code is GapCode.STOPPED or gap.subject == "recovery")
    return check_with_gaps("recovery", own, "; ".join(filter(None, (message, outages(faults)))))


def _may_accuse(ending: RunEnd) -> bool:
    """Apply `may_be_finding`. An exit that is not the node's own crash may explain the failure."""
    has_other_cause = bool(ending.unexpected_ends) and not ending.crash
    return may_be_finding(
        ending.expected_failures, thorough=ending.thorough, has_other_cause=has_other_cause
    )


def _check_missing(ending: RunEnd) -> Check:
    """Return the check `recovery` of a run in which some nodes never rejoined."""
    summary, *log = (ending.unready or ending.unwritten).splitlines()
    if ending.stuck_workers == ending.missing or not ending.unexpected_ends:
        summary = (ending.unwritten or summary).splitlines()[0]  # That one names the fault.
    summary = shorten(summary, _PROBLEM_CHARACTERS)
    message = f"{join_names(ending.blamed, 'and')} never rejoined: {summary}"
    if not ending.blamed:
        requests = "Requests" if _may_accuse(ending) else "requests"
        message = f"{requests} kept failing at {join_names(ending.missing, 'and')}: {summary}"
    elif (workers := ending.stuck_workers) == ending.blamed:
        stuck = "are stuck workers" if len(workers) > 1 else "is a stuck worker"
        message = f"{join_names(workers, 'and')} {stuck}: {summary}"
    if _may_accuse(ending):
        return _no_rejoin(f"{message}.", log)
    remedy = f"see nodes/{(*ending.blamed, '*')[0]}/log in the run's folder, and {_IF_SLOW}"
    return check_with_gaps("recovery", [Gap(GapCode.NO_RECOVERY, "recovery", message, remedy)])


def _check_stopped_writing(ending: RunEnd) -> Check:
    """Return the check `recovery` of a thorough run whose system no longer accepts writes."""
    problem, *log = ending.unwritten.splitlines()
    return _no_rejoin(f"The system stopped accepting writes: {problem}.", log)


def _check_confirmed(suspicion: Suspicion) -> Check:
    """Return the check `recovery` of a run whose *suspicion* has been confirmed."""
    message = f"The system did not recover: {shorten(suspicion.problem, _PROBLEM_CHARACTERS)}."
    evidence = (
        "That worked before, stayed broken through two waits, and did so on a new cluster too."
    )
    return _no_rejoin(message, [evidence])


def _no_rejoin(message: str, log: Sequence[str]) -> Check:
    explanation = (
        *log,
        "If it is only slow, raise the target's recovery_seconds, which sets this wait.",
        f"{design_advice(NO_REJOIN)} The verdict is then unknown.",
    )
    finding = Finding(NO_REJOIN, message, (), explanation)
    return Check("recovery", Verdict.FALSE, message, {}, (finding,))
