"""Explain a failure to recover: the fault, the requests that fail, and the nodes' own errors.

No verdict depends on these sentences.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.decision import Decision, decide
from jepsen_lite.run.recovery.logs import describe_logs, logged_errors
from jepsen_lite.run.recovery.observations import Observations
from jepsen_lite.run.recovery.problem import Problem, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.statistics.samples import (
    Result,
    Sample,
    later_half,
    share_of,
    since_first_success,
)
from jepsen_lite.run.recovery.waits.failover import lost_failover
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.shares import DOUBTFUL
from jepsen_lite.support.values import join_names

_LATE: Final = "The system worked again in the second wait, so it may only be slow or overloaded."

HALF_OPEN: Final = (
    "The outage left connections half open. If a caller is still waiting on one, give it a read "
    "timeout, or TCP keepalive with a short idle time, interval and count."
)


_USED_UP: Final = (
    "A new cluster without faults failed too, so the load may use up a quota or a rate limit."
)
_EXCESS: Final = (
    "A new cluster got as many requests and no fault, and did not refuse them like this."
)


def explain_failure(
    live: Live, monitors: Monitors, seen: Observations, settings: Settings
) -> tuple[str, ...]:
    """Return the sentences on why the stopped cluster of *live* did not recover, if it did not."""
    cluster, faults = live.cluster, live.journal.closed
    if not faults:
        return ()
    decision = decide(replace(seen, after_stop=None), settings)  # without a lost failover
    has_failed = decision.unwritten or decision.unready or decision.suspicion
    is_explained = seen.under_load.no_recovery or cluster.unexpected_ends
    if (has_failed or monitors.workload.errors) and not is_explained:
        return _explain(monitors, decision, settings, faults, cluster.now())
    if seen.final_reads and seen.final_reads.stayed_stale and faults[-1].bit.half_open:
        return (HALF_OPEN,)  # A cache responds even if its listener hangs.
    if lost := lost_failover(faults):
        others = [node for node in cluster.nodes if node not in lost.target]
        return tuple(logged_errors(cluster, faults, others, [(lost.begin_ns, lost.end_ns or 0)]))
    return ()


def explain_control(
    live: Live, monitors: Monitors, decision: Decision, settings: Settings
) -> tuple[str, ...]:
    """Return any sentences that replace those of `explain_failure` after a control cluster."""
    if decision.excess is None:
        return (_USED_UP,) if decision.has_quota else ()
    until_ns = decision.excess.until_ns
    faults = [fault for fault in live.journal.closed if fault.begin_ns < until_ns]
    return *_explain(monitors, decision, settings, faults, until_ns), _EXCESS


def _explain(
    monitors: Monitors,
    decision: Decision,
    settings: Settings,
    faults: Sequence[FaultRecord],
    until_ns: int,
) -> tuple[str, ...]:
    """Describe what happened between the last of *faults* and *until_ns*."""
    problem, failing, within = decision.problem, decision.failing, settings.recovery_seconds
    if decision.unready:
        problem = replace(problem, has_ended=False)
    blamed = {*decision.missing, *(problem.nodes if problem.are_to_blame else ())}
    blamed.difference_update(decision.failing_at)
    fronts = {*failing, *decision.failing_at, *monitors.workload.errors} - blamed
    return (
        describe_fault(faults[-1]),
        *describe_requests(problem, failing, monitors.reliability.baseline.samples, within),
        *describe_logs(monitors.cluster, faults, within, until_ns, blamed, fronts),
        *advice_on_hangs(faults[-1], failing),
    )


def describe_fault(fault: FaultRecord) -> str:
    """Return the sentence on the last *fault* before the failure."""
    target = f" of {join_names(fault.target, 'and')}" if fault.target else ""
    ended = seconds(fault.end_ns or 0)
    return f"The last fault was {fault.label}{target}, which ended at {ended:.0f} s."


def describe_requests(
    problem: Problem,
    failing: Mapping[str, Sequence[Sample]],
    baseline: Mapping[str, Sequence[Sample]],
    within: float,
) -> Iterator[str]:
    """Yield how the requests to the *failing* nodes went, in the last *within* seconds."""
    samples, where = list(chain(*failing.values())), join_names(list(failing), "and")
    since_ns = max((one.sent_ns for one in samples), default=0) - within * 1e9
    started = list(map(since_first_success, failing.values()))
    before = max((share_of(baseline[node]).rate for node in failing), default=0)
    first = share_of(chain(*(own[: len(own) // 3] for own in started)))
    last = share_of(chain(*(own[len(own) * 2 // 3 :] for own in started)))
    if problem.has_ended and not failing:
        yield _LATE
    elif problem.state is not State.BROKEN and first.is_above(last, DOUBTFUL):
        yield (
            f"The failures at {where} were falling, from {first.rate:.0%} of the requests to "
            f"{last.rate:.0%}, against {before:.0%} before the faults."
        )
    elif (now := share_of(one for one in samples if one.sent_ns >= since_ns)).failed:
        yield (
            f"{now.rate:.0%} of the requests at {where} still failed "
            f"({now.failed} of {now.total}), against {before:.0%} before the faults."
        )


def advice_on_hangs(fault: FaultRecord, failing: Mapping[str, Sequence[Sample]]) -> Iterator[str]:
    """Yield `HALF_OPEN` if it applies to *fault*, unless the latest requests failed promptly."""
    results = {one.result for own in failing.values() for one in later_half(own) if one.failed}
    if fault.bit.half_open and (not results or results & {Result.TIMED_OUT, Result.HUNG}):
        yield HALF_OPEN
