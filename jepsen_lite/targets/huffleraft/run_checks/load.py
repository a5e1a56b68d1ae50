"""The `load` check: the run had enough operations and faults to be a meaningful test.

The verdict is true or unknown, never false. Too little load is a weakness of the test, not a bug in
the system under test.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from jepsen_lite.checkers.evidence import how_often
from jepsen_lite.history import EventType, Operation
from jepsen_lite.nemeses.quorum import Span, faulty_spans, quorum_spans
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, check_with_gaps
from jepsen_lite.run_checks.evidence import without_effect
from jepsen_lite.run_checks.record import interruption
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.cluster.membership import memberships, snapshots_installed
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData

NAME = "load"

DEPOSING: Final = {
    "isolate-leader": "a partition",
    "kill-leader": "a kill",
    "pause-leader": "a pause",
}
"""Maps each kind of fault that should force a leader change to its name in messages."""


def check_load(run: RunData) -> Check:
    """Compare the run's operations and faults with the minimums in its `Demands`."""
    ending, figures = run.ending, figures_of(run)
    if stop := interruption(ending):
        return check_with_gaps(NAME, [stop], details=figures)
    demands, gaps = ending.demands, []
    if demands is not None:
        gaps += _below_minimum(_adjust_for_slowdown(demands, figures), figures)
    if ending.chosen is not None or (demands is not None and demands.every_kind):
        gaps += _missing_coverage(run)
    message = (
        f"faults were active for {figures['fault_seconds']:g} s and changed the leader "
        f"{how_often(int(figures['leader_changes']))}"
    )
    if "transfer-leader" in (ending.chosen or ()):
        message += ", not counting transfers"
    if run.history.operations:
        writes = int(figures["acknowledged_changes"])
        message += (
            f"; {counted(int(figures['ok_operations']), 'operation')} succeeded, "
            f"{figures['ok_a_second']:g} per second while a quorum was connected; "
            f"{counted(writes, 'of them was a write', 'of them were writes')}"
        )
    if figures["slowdown"] > 1:
        message += f"; the machine became {figures['slowdown']:g} times slower during the run"
    if ending.demands is None:
        message += "; this schedule has no minimum load"
    elif not ending.demands.every_kind:
        message += "; the minimums were scaled down for this short run"
    return check_with_gaps(NAME, gaps, message, figures)


def figures_of(run: RunData) -> dict[str, float]:
    """Return statistics on the run's load and faults, keyed by name.

    If `Demands` sets a minimum for a statistic, the statistic is named after that field of
    `Demands`.
    """
    ending, faults = run.ending, run.faults
    window = (ending.faults_begin_ns, run.end_ns)
    quorum = quorum_spans(faults, run.memberships(), *window)
    answered = [
        (one, at)
        for one in run.history.operations
        if (at := _ok_at(one)) is not None and window[0] <= at <= window[1]
    ]
    with_quorum = sum(_is_in(at, quorum) for _, at in answered)
    deposed = [one for one in faults if one.did_bite and one.kind != "transfer-leader"]
    changes = {one.bit.new_term for one in deposed if one.bit.new_term is not None}
    reads = [one for one, _ in answered if one.f == "read"]
    return {
        "ok_a_second": round(with_quorum / (_length(quorum) or 1.0), 1),
        "ok_operations": len(answered),
        "acknowledged_changes": sum(one.f != "read" for one, _ in answered),
        "fault_seconds": round(_length(faulty_spans(faults, *window)), 1),
        "leader_changes": len(changes),
        "follower_reads": _served_by_followers(run, reads),
        "lease_reads": sum(one.invoke.extra.get("consistency") == "lease" for one in reads),
        "quorate_seconds": round(_length(quorum), 1),
        "slowdown": run.slowdown(*window),
    }


_DESCRIPTIONS: Final = {
    "ok_a_second": ("operation", "operations", "per second succeeded while a quorum was connected"),
    "ok_operations": ("operation", "operations", "succeeded during faults"),
    "acknowledged_changes": ("write was", "writes were", "acknowledged during faults"),
    "fault_seconds": ("second", "seconds", "had an active fault"),
    "leader_changes": ("leader change was", "leader changes were", "caused by faults"),
    "follower_reads": ("read was", "reads were", "served by followers during faults"),
    "lease_reads": ("lease read was", "lease reads were", "served during faults"),
}
"""The words for each minimum: the singular, the plural, and the rest of the sentence."""


def _adjust_for_slowdown(demands: Demands, figures: dict[str, float]) -> Demands:
    """Lower the required rate of operations if the machine slowed down during the run.

    The required totals are unchanged.
    """
    ok_a_second = round(demands.ok_a_second / figures["slowdown"], 1)
    return msgspec.structs.replace(demands, ok_a_second=ok_a_second)


def _below_minimum(demands: Demands, figures: dict[str, float]) -> list[Gap]:
    return [
        Gap(
            GapCode.LOW_LOAD,
            NAME,
            f"only {figures[name]:g} {singular if figures[name] == 1 else plural} {rest} "
            f"(minimum {getattr(demands, name):g})",
        )
        for name, (singular, plural, rest) in _DESCRIPTIONS.items()
        if figures[name] < getattr(demands, name)
    ]


def _missing_coverage(run: RunData) -> list[Gap]:
    """Describe the scenarios that the run should have exercised but did not.

    Each of these is a shortfall:

    - A kind of fault never had an effect.
    - A node never installed a snapshot.
    - A kind of fault that should change the leader never changed it.

    If the faults were chosen, only the chosen kinds count, and only `fall-behind` needs snapshots.
    """
    chosen, shortfalls = run.ending.chosen, []
    effective = {one.kind for one in run.faults if one.did_bite}
    missed = sorted({*run.ending.unbitten, *(set(chosen or ()) - effective)})
    caused = {one.kind for one in run.faults if one.did_bite and one.bit.new_leader is not None}
    installed = snapshots_installed(run.samples)
    without = [node for node in _all_members(run) if not installed.get(node)]
    if without and (chosen is None or "fall-behind" in chosen):
        shortfalls.append(f"never installed a snapshot: {', '.join(without)}")
    shortfalls += [f"{what} never changed the leader" for kind, what in DEPOSING.items()
              if kind not in caused and (chosen is None or kind in chosen)]  # fmt: skip
    others = (Gap(GapCode.NO_EFFECT, "faults", text, "raise --time-limit") for text in shortfalls)
    return [*without_effect(missed), *others]


def _served_by_followers(run: RunData, reads: Iterable[Operation]) -> int:
    """Count the *reads* that were served by a node that was not the leader at the time."""
    led = {
        one.status.term: one.node
        for one in run.samples
        if one.status is not None and one.status.role == "leader"
    }
    places = [one.completion.extra for one in reads if one.completion is not None]
    return sum(
        extra.get("served_by") != led[term]
        for extra in places
        if isinstance(term := extra.get("term"), int) and term in led
    )


def _all_members(run: RunData) -> list[str]:
    """Return every node that was a member at any time during the run."""
    voted = {node for shown in memberships(run.samples) for node in shown.voters}
    return sorted(voted.union(run.ending.nodes))


def _ok_at(operation: Operation) -> int | None:
    completion = operation.completion
    if completion is None or completion.type is not EventType.OK:
        return None
    return completion.time


def _is_in(time_ns: int, spans: Iterable[Span]) -> bool:
    return any(span.begin_ns <= time_ns < span.end_ns for span in spans)


def _length(spans: Sequence[Span]) -> float:
    """Return the total duration of *spans* in seconds."""
    return seconds(sum(span.end_ns - span.begin_ns for span in spans))
