"""The checks that a run tested enough to pass. Only a failed node can make one false.

A history without a violation proves little if the system handled few requests, if the faults had no
effect, or if the final state was not read.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import Final

from jepsen_lite.checkers.evidence import ATTEMPTS_MIN
from jepsen_lite.history import EventType, Operation
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps, listed
from jepsen_lite.run_checks.fault_evidence import (
    missed_servers,
    missing_failovers,
    unclear_failovers,
)
from jepsen_lite.run_checks.node_failures import check_crashes
from jepsen_lite.run_checks.record import BROKEN_OFF, RunEnd, StopCode, interruption
from jepsen_lite.support.values import counted, show
from jepsen_lite.workload.clients.request import REFUSED
from jepsen_lite.workload.recorder import FINAL

HANDLED_SHARE_MIN: Final = 0.1
"""The least share of its requests that the system must handle, if all nodes accept writes."""

STUCK_MIN: Final = 50
"""How many requests it takes to show that the system handles one kind of them but not another."""

_FAULTS_MISSED: Final = (
    GapCode.BYPASSED,
    GapCode.DATA_ELSEWHERE,
    GapCode.NO_PEER_TRAFFIC,
    GapCode.MACHINE_PREVENTS,
)
"""The gaps that a run records if its faults could not reach the system."""


def check_load(
    operations: Sequence[Operation], faults: Sequence[FaultRecord], ending: RunEnd
) -> Check:
    """Check that the system handled enough requests, and that every kind of them succeeded."""
    healed_ns = inf if ending.healed_ns is None else ending.healed_ns
    load = [
        one
        for one in operations
        if not one.invoke.extra.get(FINAL) and one.invoke.time <= healed_ns
    ]
    during = [one for one in load if _completed_after(one, ending.faults_begin_ns)]
    handled = sum(map(_was_handled, during))
    details = {"handled": handled, "sent": len(during), "figures": ending.figures}
    when = "during the faults" if ending.wants_faults else "after the warm-up"
    message = f"the system handled {handled} of {len(during)} requests {when}"
    served = len(ending.with_clients or ending.nodes)
    excuses = [one for one in faults if one.fault and one.fault.excuses_failures]
    due = sum(not any(fault.is_on(one.invoke.time) for fault in excuses) for one in during)
    addressed = due * ending.writers / served if ending.writers else due
    least = max(ending.responses_min, int(HANDLED_SHARE_MIN * addressed))
    if stop := interruption(ending):
        check = check_with_gaps("load", [stop], details=details)
        is_explained = ending.stuck_workers and ending.stop is StopCode.NO_RECOVERY
        return replace(check, message="the faults were stopped early") if is_explained else check
    if handled < least:
        cause = missing_failovers(faults, ending)
        reason = f", because {cause.reason}" if cause else _commonest_error(during)
        shortfalls = [f"{message} (minimum {least}){reason}"]
    else:
        since_ns = under_faults_ns(faults, ending.faults_begin_ns)
        later = [one for one in load if _completed_after(one, since_ns)]
        since = "after the middle of the first fault" if faults else when
        shortfalls = (
            list(_failing_kinds(load, "ever succeeded"))
            or list(_failing_kinds(later, f"succeeded {since}"))
            or list(_stuck_kinds(load, faults))
        )
    gaps = (Gap(GapCode.LOW_LOAD, "load", shortfall) for shortfall in shortfalls)
    return check_with_gaps("load", gaps, message, details)


def under_faults_ns(faults: Sequence[FaultRecord], default: int) -> int:
    """Return the time from which a success counts as one under faults, or *default* without any.

    This is the middle of the first fault, because a fault needs a moment to take effect.
    """
    middles = ((one.begin_ns + (one.end_ns or one.begin_ns)) // 2 for one in faults)
    return min(middles, default=default)


def _failing_kinds(operations: Sequence[Operation], predicate: str) -> Iterator[str]:
    """Describe each kind of operation that was tried often enough, and did not succeed once."""
    for f in dict.fromkeys(one.f for one in operations):
        tried = [one for one in operations if one.f == f]
        if len(tried) >= ATTEMPTS_MIN and not any(map(_succeeded, tried)):
            yield f"no {f} {predicate}{_commonest_error(tried)}"


def _stuck_kinds(load: Sequence[Operation], faults: Sequence[FaultRecord]) -> Iterator[str]:
    """Describe each kind of operation that was never handled again after the first fault ended.

    A system that becomes permanently read-only would otherwise pass on its reads alone.
    """
    ends = [one.end_ns for one in faults if one.end_ns is not None]
    first_end = min(ends, default=inf)
    later = [one for one in load if one.invoke.time > first_end]
    handled = Counter(one.f for one in later if _was_handled(one))
    for f, tried in Counter(one.f for one in later).items():
        if not handled[f] and min(tried, handled.total()) >= STUCK_MIN:
            error = _commonest_error([one for one in later if one.f == f])
            yield f"the system handled no {f} after the first fault{error}"


def check_faults(faults: Sequence[FaultRecord], ending: RunEnd) -> Check:
    """Check that every kind of fault that the run was asked for had its intended effect."""
    if not ending.wants_faults:
        return Check("faults", Verdict.TRUE, "the run was asked to inject no faults")
    gaps = [gap for gap in ending.gaps if gap.code in _FAULTS_MISSED]
    gaps += filter(None, [missed_servers(faults)])
    if gaps or ending.immune:
        return check_with_gaps("faults", gaps, f"no fault could have an effect: {ending.immune}")
    effective = Counter(fault.name for fault in faults if fault.did_bite)
    kinds = [
        f"{count} {kind}" for kind, count in sorted(effective.items()) if kind not in ending.steps
    ]
    # An older journal does not say which fault a step belongs to.
    if steps := sum(effective[kind] for kind in ending.steps):
        kinds.append(counted(steps, "supporting step"))
    message = f"{effective.total()} of {len(faults)} faults reached the system: {', '.join(kinds)}"
    if len(ending.faults_by_role) > 1:
        roles = (f"{count} on {role}" for role, count in ending.faults_by_role.items())
        message += f"; by role: {', '.join(roles)}"
    if stop := interruption(ending):
        stopped = "the faults were stopped early" + (f"; {message}" if effective else "")
        return Check("faults", Verdict.UNKNOWN, stopped, gaps=(stop,))
    if ending.unbitten:
        gaps += without_effect(ending.unbitten, ending.gaps)
    elif not effective:
        gaps.append(Gap(GapCode.NO_EFFECT, "faults", "no fault had an effect"))
    gaps += filter(None, [missing_failovers(faults, ending) or unclear_failovers(faults)])
    return check_with_gaps("faults", gaps, message)


def without_effect(kinds: Sequence[str], known: Sequence[Gap] = ()) -> list[Gap]:
    """Return a gap for each of the required *kinds* of fault, which never had an effect.

    It names the machine if one of the *known* gaps shows that the machine is the cause.
    """
    prevented = {
        gap.subject: replace(gap, code=GapCode.MACHINE_PREVENTS)
        for gap in known
        if gap.code in {GapCode.MACHINE_CANNOT, GapCode.MAY_NOT_LOOK}
    }
    reason = f"these faults never had an effect: {', '.join(kinds)}"
    return [prevented.get(kind, Gap(GapCode.NO_EFFECT, kind, reason)) for kind in kinds]


def check_alive(ending: RunEnd) -> Check:
    """Check that no node exited unexpectedly."""
    if ending.unexpected_ends:
        return check_crashes(ending)
    refusals = f"; after a disk fault, {listed(ending.refusals, 2)}" if ending.refusals else ""
    return Check("alive", Verdict.TRUE, f"no node exited unexpectedly{refusals}")


def check_final(operations: Sequence[Operation], ending: RunEnd) -> Check:
    """Check that the final reads succeeded at every node, and that the system was not stuck."""
    if ending.healed_ns is None:
        return check_with_gaps("final", [BROKEN_OFF])
    if ending.unread_nodes:
        nodes = [f"{node} ({why})" for node, why in ending.unread_nodes.items()]
        reason = f"the final reads failed at {listed(nodes)}"
        gaps = (Gap(GapCode.FINAL_STATE_UNREAD, node, reason) for node in ending.unread_nodes)
        return check_with_gaps("final", gaps, details={"blamed": list(ending.unread_nodes)})
    if ending.stuck:
        return check_with_gaps("final", [Gap(GapCode.NO_RECOVERY, "progress", ending.stuck)])
    reads = [one for one in operations if one.invoke.extra.get(FINAL) and _succeeded(one)]
    if not reads:
        return Check("final", Verdict.TRUE, "the workload has no final reads")
    at = sorted({str(one.invoke.extra.get("node")) for one in reads})
    if ending.responders and not set(at) <= set(ending.responders):
        message = f"the final reads succeeded, but only {', '.join(ending.responders)} served them"
        return Check("final", Verdict.TRUE, message)
    return Check("final", Verdict.TRUE, f"the final reads succeeded at {', '.join(at)}")


def _completed_after(operation: Operation, time_ns: int) -> bool:
    return operation.completion is None or operation.completion.time >= time_ns


def _succeeded(operation: Operation) -> bool:
    return operation.completion is not None and operation.completion.type is EventType.OK


def _was_handled(operation: Operation) -> bool:
    end = operation.completion
    return end is not None and end.type is not EventType.INFO and end.extra.get("code") != REFUSED


def _commonest_error(operations: Sequence[Operation]) -> str:
    """Return a clause that quotes the commonest error, and a request that ended with it.

    Return "" if most *operations* succeeded. Messages often contain a key or a port, so errors are
    grouped by their first word.
    """
    failed = [(end.error, one) for one in operations if (end := one.completion) and end.error]
    errors = [error for error, _ in failed]
    if 2 * len(errors) <= len(operations):
        return ""
    [(kind, count)] = Counter(error.partition(":")[0] for error in errors).most_common(1)
    [(example, _)] = Counter(error for error in errors if error.startswith(kind)).most_common(1)
    request = _describe_request(next(one for error, one in failed if error == example))
    return f'; {count} ended with errors like "{example}", for example {request}'


def _describe_request(operation: Operation) -> str:
    """Return a text such as `write("hot/2", "7.21")`."""
    arguments = (one for one in (operation.key, operation.invoke.value) if one is not None)
    return f"{operation.f}({', '.join(map(show, arguments))})"
