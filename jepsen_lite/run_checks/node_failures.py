"""The verdicts on nodes that crashed by themselves, never rejoined, or stopped accepting writes.

The cause may be a bug in the system or a mistake in the target, so they are findings only in a
thorough run.
"""

from __future__ import annotations

from collections.abc import Sequence
from textwrap import shorten
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict, check_with_gaps, listed
from jepsen_lite.run_checks.clocks import seconds_ahead
from jepsen_lite.run_checks.record import RunEnd, StopCode, Suspicion
from jepsen_lite.support.values import join_names

_PROBLEM_CHARACTERS: Final = 330

_IF_SLOW: Final = "raise the target's recovery_seconds if it is only slow"


def check_crashes(ending: RunEnd) -> Check:
    """Return the check `alive` of a run in which a node exited unexpectedly."""
    exits = listed(ending.unexpected_ends, 2)
    if "crash" in ending.expected_failures:
        return Check("alive", Verdict.TRUE, f"the target expects crashes: {exits}")
    if ending.thorough and ending.crash:
        summary, *log = ending.crash.splitlines()
        return _failed("alive", "crash", f"A node crashed: {summary}.", log)
    remedy = "read the logs in the run's folder, in nodes"
    return check_with_gaps("alive", [Gap(GapCode.NODE_EXITED, "nodes", exits, remedy)])


def check_missing(ending: RunEnd) -> Check:
    """Return the check `recovery` of a run in which some nodes never rejoined."""
    summary, *log = (ending.unready or ending.unwritten).splitlines()
    if ending.stuck_workers == ending.missing or not ending.unexpected_ends:
        summary = (ending.unwritten or summary).splitlines()[0]  # That one names the fault.
    summary = shorten(summary, _PROBLEM_CHARACTERS)
    message = f"{join_names(ending.blamed, 'and')} never rejoined: {summary}"
    if not ending.blamed:
        requests = "Requests" if is_no_rejoin_a_finding(ending) else "requests"
        message = f"{requests} kept failing at {join_names(ending.missing, 'and')}: {summary}"
    elif (workers := ending.stuck_workers) == ending.blamed:
        stuck = "are stuck workers" if len(workers) > 1 else "is a stuck worker"
        message = f"{join_names(workers, 'and')} {stuck}: {summary}"
    if is_no_rejoin_a_finding(ending):
        return _failed("recovery", "no-rejoin", f"{message}.", log)
    remedy = f"see nodes/{(*ending.blamed, '*')[0]}/log in the run's folder, and {_IF_SLOW}"
    return check_with_gaps("recovery", [Gap(GapCode.NO_RECOVERY, "recovery", message, remedy)])


def check_stopped_writing(ending: RunEnd) -> Check:
    """Return the check `recovery` of a thorough run whose system no longer accepts writes."""
    problem, *log = ending.unwritten.splitlines()
    return _failed("recovery", "no-rejoin", f"The system stopped accepting writes: {problem}.", log)


def check_confirmed(suspicion: Suspicion) -> Check:
    """Return the check `recovery` of a run whose *suspicion* has been confirmed."""
    message = f"The system did not recover: {shorten(suspicion.problem, _PROBLEM_CHARACTERS)}."
    evidence = (
        "That worked before, stayed broken through two waits, and did so on a new cluster too."
    )
    return _failed("recovery", "no-rejoin", message, [evidence])


def needs_confirmation(ending: RunEnd, faults: Sequence[FaultRecord]) -> bool:
    """Return whether a repetition of the *faults* can give a run its first finding."""
    has_violation = ending.stop in {StopCode.VIOLATION, StopCode.FAILED_TRIAL}
    has_finding = has_violation or ending.missing or ending.stopped_writing or ending.no_recovery
    has_other_cause = ending.unexpected_ends or ending.unmodelled or seconds_ahead(faults) >= 1
    return bool(ending.suspicion and faults and not (has_finding or has_other_cause))


def is_no_rejoin_a_finding(ending: RunEnd) -> bool:
    """Return whether a failure to work again after the faults counts against the system."""
    has_other_cause = ending.unexpected_ends and not ending.crash
    return ending.thorough and "no-rejoin" not in ending.expected_failures and not has_other_cause


def _failed(name: str, kind: str, message: str, log: Sequence[str]) -> Check:
    advice = f'If the system does this by design, add "{kind}" to the target\'s expected_failures.'
    if kind == "no-rejoin":
        advice += " The verdict is then unknown."
        log = (
            *log,
            "If it is only slow, raise the target's recovery_seconds, which sets this wait.",
        )
    return Check(name, Verdict.FALSE, message, {}, (Finding(kind, message, (), (*log, advice)),))
