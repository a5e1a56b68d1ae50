"""The control cluster: a new cluster that gets as many requests as the run, and no fault.

A shop that has sold out, or a rate limit, fails requests just as a broken pool does. Only the pool
needs a fault for that.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from jepsen_lite.plan import REPLAY_ONCE, RunPlan
from jepsen_lite.run.announcement import with_ending
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.recovery.clusters.new_cluster import on_new_cluster
from jepsen_lite.run.recovery.decision import Decision
from jepsen_lite.run.recovery.observations import Control
from jepsen_lite.run.recovery.statistics.samples import Result, Sample
from jepsen_lite.run_checks.record import RunEnd, read_ending
from jepsen_lite.support.folders import CONTROL
from jepsen_lite.workload.clients.request import Outcome, Request

SLOWDOWN_MAX: Final = 3
"""The control cluster is stopped once its load has lasted this many times as long as the run's."""


@dataclass(frozen=True, slots=True)
class LoadSize:
    """How many requests a run has sent, and how long that took."""

    requests: int = 0
    seconds: float = 0


async def run_control(
    live: Live,
    again: Callable[[RunPlan], PlannedRun],
    plan: RunPlan,
    size: LoadSize,
    decision: Decision,
) -> Control:
    """Run a control for the finished run *live*, given its *plan*, *size* and *decision*."""
    progress, folder = live.progress, live.cluster.run_folder / CONTROL
    if progress.stop.is_set():
        return Control(was_stopped=True)
    progress.tell("requests kept failing; sending as many to a new cluster without faults")
    progress.phase = "a control without faults"
    progress.revise(with_ending(size.seconds))
    ends_ns = [doubt.shortfall.until_ns for doubt in decision.doubts if doubt.needs_control]
    if is_accused := decision.accuses or decision.no_recovery is not None:
        ends_ns.append(round(size.seconds * 1e9))
    load = _AsManyRequests(size, until_ns=max(ends_ns, default=0), counts_errors=is_accused)

    def new_run() -> PlannedRun:
        run = again(replace(plan.for_trial(REPLAY_ONCE), thorough=False, fail_on_gaps=False))
        return replace(run, features=[*run.features, load])

    if not await on_new_cluster(new_run, folder, progress, "the control could not be set up"):
        return Control(samples=dict(load.samples), was_stopped=progress.stop.is_set())
    ending = read_ending(folder, RunEnd)
    return Control(
        samples=dict(load.samples),
        is_complete=load.is_complete and not ending.unexpected_ends,
        stopped_serving=any((ending.unwritten, ending.unready, ending.unread_nodes, ending.stuck)),
    )


class _AsManyRequests(Component):
    """Keeps the load going until it has reached *size*, and at least until *until_ns*.

    A request that fails may use no stock, so it is left out unless the control *counts_errors*.
    """

    def __init__(self, size: LoadSize, until_ns: int, *, counts_errors: bool) -> None:
        self._size, self._until_ns, self._counts_errors = size, until_ns, counts_errors
        self.samples: defaultdict[str, list[Sample]] = defaultdict(list)
        self.is_complete = False

    async def before_faults(self, live: Live) -> None:
        """Record the results."""
        activity, cluster = live.recorder.activity, live.cluster
        assert activity, "the load of a target has one"
        counted = 0

        def note(
            node: str, sent_ns: int, request: Request, outcome: Outcome, is_write: bool
        ) -> None:
            nonlocal counted
            result = Result.of(outcome, 0)
            self.samples[node].append(
                Sample(sent_ns, cluster.now(), request, result, str(outcome.error), is_write)
            )
            if self._counts_errors or result not in Result.FAILED:
                counted += 1

        def is_enough() -> bool:
            return counted >= self._size.requests and cluster.now() >= self._until_ns

        activity.subscribe(note)
        self.is_complete = await cluster.until(is_enough, SLOWDOWN_MAX * self._size.seconds)
