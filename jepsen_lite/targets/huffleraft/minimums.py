"""Choose the `Demands` of a run of `mixed`, and notice when the run has met them."""

from __future__ import annotations

from collections.abc import Callable

from jepsen_lite.history import EventType
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.quorum import faulty_spans
from jepsen_lite.support.clock import seconds
from jepsen_lite.targets.huffleraft.mixed import Mixed
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from jepsen_lite.workload.recorder import Recorder


def demands_of(mixed: Mixed) -> Demands | None:
    """Return the minimum load and faults for *mixed*, or None if its load is too light for any."""
    plan, config = mixed.plan, mixed.config
    if config.trace or config.replicated_class is not None:
        return None
    demands = Demands.of(plan.time_limit, config.rate)
    if not mixed.has_chosen_faults:
        return demands
    # The faults of a series or a schedule may be short, so they promise no time under faults.
    kinds = () if plan.replay else mixed.fault_choice().kinds
    return demands.of_kinds([kind for kind in kinds if kind.series is None], plan.time_limit)


def watch_demands(
    demands: Demands | None, recorder: Recorder, journal: Journal, now: Callable[[], int]
) -> Callable[[], bool]:
    """Return a predicate that is true once the run has met *demands*, counting from this call."""
    if demands is None:
        return lambda: True
    begin_ns = now()
    ok_goal = recorder.ended(EventType.OK) + demands.ok_operations
    changes_goal = recorder.changes + demands.acknowledged_changes
    shared = {"transaction": demands.transactions, "renew": demands.renewals}

    def fault_seconds() -> float:
        spans = faulty_spans((*journal.closed, *journal.active), begin_ns, now())
        return seconds(sum(span.end_ns - span.begin_ns for span in spans))

    return lambda: (
        recorder.ended(EventType.OK) >= ok_goal
        and recorder.changes >= changes_goal
        and all(recorder.shared_counts[f, EventType.OK] >= least for f, least in shared.items())
        and round(fault_seconds(), 1) >= demands.fault_seconds
    )
