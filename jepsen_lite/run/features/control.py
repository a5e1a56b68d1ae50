"""Report what the gates could not tell, and let a cluster without faults settle the refusals.

A shop that has sold out refuses requests just as a broken pool does. Only the shop does so without
a fault, too.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import REPLAY_ONCE, RunPlan
from jepsen_lite.run.components import Component, Live, Perform
from jepsen_lite.run.features.excess import Excess, excess_of
from jepsen_lite.run.features.new_cluster import on_new_cluster
from jepsen_lite.run.features.recovery import Recovery
from jepsen_lite.run.health.judgement import Judgement, State
from jepsen_lite.run.health.samples import Result, Sample, is_refusal
from jepsen_lite.run.health.shortfall import Shortfall
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run_checks.record import (
    FAULTS,
    STOPPED,
    RunEnd,
    StopCode,
    read_ending,
    write_ending,
)
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.folders import CONTROL
from jepsen_lite.workload.clients import Outcome, Request

SLOWDOWN_MAX: Final = 3
"""The control is cut off once its load has lasted this many times as long as that of the run."""

_USED_UP: Final = (
    "A new cluster without faults also stopped serving, so the load may use up a quota."
)
_EXCESS: Final = (
    "A new cluster got as many requests and no fault, and did not refuse them like this."
)


@dataclass
class _AsManyRequests(Component):
    """Keeps the load of a control going for *requests* requests, and at least until *until_ns*."""

    requests: int
    until_ns: int
    seconds_max: float
    samples: defaultdict[str, list[Sample]] = field(default_factory=lambda: defaultdict(list))
    is_complete: bool = False

    async def before_faults(self, live: Live) -> None:
        """Record the results. A request that fails does not count, because it may use no stock."""
        activity, cluster = live.recorder.activity, live.cluster
        assert activity, "the load of a target has one"
        listener, left = activity.listener, self.requests

        def note(
            node: str, sent_ns: int, request: Request, outcome: Outcome, is_write: bool
        ) -> None:
            nonlocal left
            listener(node, sent_ns, request, outcome, is_write)
            result = Result.of(outcome, 0)
            self.samples[node].append(
                Sample(sent_ns, cluster.now(), request, result, str(outcome.error), is_write)
            )
            left -= result not in Result.FAILED

        activity.listener = note
        self.is_complete = await cluster.until(
            lambda: left <= 0 and cluster.now() >= self.until_ns, self.seconds_max
        )


@dataclass
class Control(Component):
    """*again* plans the run on the new cluster."""

    load: TargetLoad
    recovery: Recovery
    again: Callable[[RunPlan], PlannedRun]
    _requests: int = 0
    _seconds: float = 0

    async def recover(self, live: Live) -> None:
        """Note the size of the load, which has just ended."""
        self._requests, self._seconds = live.recorder.total, seconds(live.cluster.now())

    def report(self, ending: RunEnd) -> RunEnd:
        """Add a gap for the first doubt about refusals, and for the first other one."""
        return ending.adding(self._gaps())

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        """Once the nodes have stopped, perform the control if it can change the verdict."""
        await proceed()
        ending, gaps = read_ending(folder, RunEnd), self._gaps()
        rises = [one for one in self.load.health.doubts if one[0].kind in Result.REFUSED]
        is_accused = ending.missing or ending.stopped_writing or ending.suspicion
        is_open = self._rests_on_refusals(ending) if is_accused else bool(rises)
        is_stopped = ending.stop not in {None, StopCode.NO_RECOVERY}
        if is_stopped or not (is_open and self.recovery.system.plan.has_control):
            return
        until_ns = max((shortfall.until_ns for shortfall, _ in rises), default=0)
        control = _AsManyRequests(self._requests, until_ns, SLOWDOWN_MAX * self._seconds)
        other = await self._perform(control, folder / CONTROL, progress)
        if not (other and control.is_complete) or other.unexpected_ends:
            other = None
        if is_accused:
            self._review_accusation(other)
        for rise in rises:
            excess = excess_of(rise[0], control.samples)
            is_failure = other and excess is Excess.CERTAIN and rise[1].state >= State.LATE
            if excess is Excess.NONE or is_failure:
                self.load.health.doubts.remove(rise)
            if excess is Excess.NONE:
                progress.tell("the new cluster refused them too, so they are by design")
            elif is_failure and rise[1].state > self.recovery.judgement.state:
                self._count_as_failure(*rise, folder)
        kept = [gap for gap in ending.gaps if gap not in gaps]
        kept += [Gap(GapCode.STOPPED, "run", STOPPED)] * progress.stop.is_set()
        ending = msgspec.structs.replace(ending, gaps=tuple(kept))
        write_ending(folder, self.report(self.recovery.report(ending)))

    def _rests_on_refusals(self, ending: RunEnd) -> bool:
        """Return whether the run accuses a node that serves some requests and refuses the rest."""
        recovery = self.recovery
        latest = [one for own in recovery.failing.values() for one in own[len(own) // 2 :]]
        errors = [*recovery.probe_errors, *ending.unread_nodes.values()]
        if recovery.judgement.state is not State.WORKS:
            if all(one.failed for one in latest):
                return False
            errors += [one.error for one in latest if one.failed]
        return bool(
            ending.thorough and not ending.blamed and errors and all(map(is_refusal, errors))
        )

    def _review_accusation(self, control: RunEnd | None) -> None:
        """Make the verdict unknown if the *control* ended no better, as a shop without stock does.

        Without a control, do so if writes still succeeded at as many nodes as before.
        """
        recovery = self.recovery
        is_by_design = control and (control.unwritten or control.unready or control.unread_nodes)
        if is_by_design or (control is None and recovery.judgement.state is State.WORKS):
            recovery.missing = recovery.failing_at = ()
            recovery.stopped_writing, recovery.suspicion = False, None
        if is_by_design:
            recovery.cause = (_USED_UP,)

    def _count_as_failure(self, shortfall: Shortfall, found: Judgement, folder: Path) -> None:
        recovery = self.recovery
        faults = [one for one in read_faults(folder / FAULTS) if one.begin_ns < shortfall.until_ns]
        recovery.unwritten = found.problem
        recovery.accept(found, {} if found.is_over else shortfall.since_fault)
        recovery.explain(sorted(faults, key=lambda one: one.end_ns or 0), shortfall.until_ns)
        recovery.cause += (_EXCESS,)

    async def _perform(self, control: Component, folder: Path, progress: Progress) -> RunEnd | None:
        """Return how the run without faults ended, or None if it could not be performed."""
        if progress.stop.is_set():
            return None
        progress.tell("more requests were refused; sending as many to a new cluster without faults")
        progress.phase = "a control without faults"
        plan = replace(
            self.recovery.system.plan.for_trial(REPLAY_ONCE), thorough=False, fail_on_gaps=False
        )

        def new_run() -> PlannedRun:
            run = self.again(plan)
            run.features = [*run.features, control]
            return run

        run = await on_new_cluster(new_run, folder, progress, "the control could not be set up")
        return read_ending(folder, RunEnd) if run else None

    def _gaps(self) -> list[Gap]:
        gaps: dict[str, Gap] = {}
        for shortfall, found in self.load.health.doubts:
            excuse = "chance, slowness or stale connections may explain that"
            remedy = "read the logs, and raise --rate or the client's timeouts"
            if shortfall.kind in Result.REFUSED:
                excuse = "that may be by design"
                remedy = "use --fail-on-gaps or --thorough to compare with a cluster without faults"
                if self.recovery.system.plan.has_control:
                    remedy = f"raise --rate, or read the logs in the run's folder {CONTROL}"
            reason = f"{found.problem}, but {excuse}"
            gaps.setdefault(excuse, Gap(GapCode.PARTLY_CHECKED, "recovery", reason, remedy))
        return list(gaps.values())
