"""Read the final state of a target at every node."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial

from jepsen_lite.history import EventType
from jepsen_lite.nemeses import Nemesis
from jepsen_lite.nemeses.gate import RequestsFail
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.cause import HALF_OPEN
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.features.recovery import Recovery
from jepsen_lite.run.health.judgement import State
from jepsen_lite.run.health.samples import is_timeout, shape_of
from jepsen_lite.run.stop import Stop
from jepsen_lite.run.sweep.checkpoint import Unreadable
from jepsen_lite.run.sweep.sweep import SweepStopped
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.workers.lost_jobs import LostJobs
from jepsen_lite.run_checks.record import HISTORY, CatchUp, RunEnd, Symptom
from jepsen_lite.support.values import join_names, show
from jepsen_lite.workload.catalogue.lock import Lock
from jepsen_lite.workload.on_target import SLOW_ADVICE


@dataclass
class FinalReads(Component):
    """The fields after *recovery* are results, as in `RunEnd`."""

    load: TargetLoad
    recovery: Recovery
    unread_nodes: dict[str, str] = field(default_factory=dict)
    catch_up: CatchUp | None = None
    stuck: str = ""
    stuck_workers: tuple[str, ...] = ()
    responders: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()
    _earlier_wait: CatchUp | None = None
    _was_unreadable: bool = False

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Note if a sweep has just waited in vain for missing writes. One such wait is enough."""
        self._earlier_wait = stop.catch_up if isinstance(stop, SweepStopped) else None
        self._was_unreadable = isinstance(stop and stop.failure, Unreadable)

    async def read_finally(self, live: Live) -> None:
        """Send the workload's final requests to every node, and confirm that it makes progress.

        If the model allows lag, repeat them while writes are missing. A run that was stopped early
        waits too, because the checker takes the last reads as final.
        """
        cluster, workload = live.cluster, self.load.bound
        is_stuck = self.recovery.missing and self.load.health.background.stuck
        within = self.recovery.timeout(has_failed=bool(self.recovery.unready or is_stuck))
        before = await cluster.proxy.report()
        standbys = await self._read(live, within)
        if refusing := cluster.damaged.intersection(workload.errors):
            await cluster.repair(refusing)  # They may have found the damage only now.
            await self.load.readiness.serving(within)
            standbys = await self._read(live, within)
        self.unread_nodes = workload.errors
        if not self.unread_nodes:
            self.stuck = await workload.confirm_progress(live.recorder, within)
        if self._may_suspect(live):
            await (self._read_again if self.unread_nodes else self._acquire_again)(live, within)
        self.responders = (await cluster.proxy.report()).responders_since(before)
        is_stale = self.catch_up and self.catch_up.waited_seconds >= within
        if is_stale and any(fault.bit.half_open for fault in live.journal.closed[-1:]):
            self.recovery.cause = (HALF_OPEN,)  # A cache responds even if its listener hangs.
        if standbys:
            subject = f"the final state of {', '.join(standbys)}"
            self.gaps = (Gap(GapCode.NOT_APPLICABLE, subject, "requests were refused"),)
        self.stuck_workers = await self.load.health.background.stuck_workers(self.recovery.missing)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the results."""
        return ending.adding(
            self.gaps,
            unread_nodes=self.unread_nodes,
            catch_up=self.catch_up,
            stuck=self.stuck,
            stuck_workers=tuple(sorted(self.stuck_workers)),
            missing=tuple(sorted({*ending.missing, *self.stuck_workers})),
            responders=self.responders,
        )

    def _may_suspect(self, live: Live) -> bool:
        """Return whether a failure of the final requests would be news, and could be a finding."""
        recovery = self.recovery
        is_known = recovery.unready or recovery.missing or recovery.suspicion
        is_over = live.progress.stop.is_set() or recovery.judgement.state is State.BROKEN
        return bool(recovery.may_accuse() and live.journal.closed and not (is_known or is_over))

    async def _read_again(self, live: Live, within: float) -> None:
        """Give the second wait to a final request that failed, if such requests worked before."""
        workload, health = self.load.bound, self.load.health
        node, error = next(iter(self.unread_nodes.items()))
        request = workload.unread[node]
        if request.key is None and is_timeout(error):
            return  # A read of all the data may only have become slow.
        is_probe = request == workload.workload.probe()  # That one was served at the start.
        before = health.reliability.baseline.get(node, ())
        was_served = any(one.request.f == request.f and not one.failed for one in before)
        is_new = shape_of(error) not in {shape_of(one.error) for one in before}
        if not (is_probe or (was_served and is_new)):
            return
        nodes = sorted(one for one in self.unread_nodes if workload.unread[one] == request)
        what = request.f if request.key is None else f"{request.f} of {show(request.key)}"
        error = error.removesuffix(SLOW_ADVICE)
        problem = f'the {what} kept failing at {join_names(nodes, "and")}, with "{error}"'
        if not self._was_unreadable:
            health.suspect(problem)
            await workload.read_again(live.recorder, within, request)
        if node in workload.errors:
            self.recovery.suspect(Symptom.DATA, problem)

    async def _acquire_again(self, live: Live, within: float) -> None:
        """Give the second wait to a lock. Another kind of progress may never have worked."""
        was_granted = live.recorder.counts["acquire", EventType.OK] > 1
        if self.stuck and was_granted and issubclass(self.load.kind, Lock):
            self.load.health.suspect(self.stuck)
            if await self.load.bound.confirm_progress(live.recorder, within):
                self.recovery.suspect(Symptom.LOCK, self.stuck)

    async def _read(self, live: Live, within: float) -> tuple[str, ...]:
        """Send the final requests, note how the replicas caught up, and return the standbys."""
        cluster, recorder, load, recovery = live.cluster, live.recorder, self.load, self.recovery
        self.catch_up = None if recovery.unready else self._earlier_wait
        found, lost = recovery.judgement, LostJobs(load.health.background)
        retry_seconds = min(within, recovery.timeout(has_failed=found.state is State.BROKEN))
        read = partial(load.bound.read_finally, recorder, within, retry_seconds=retry_seconds)
        if self.catch_up or not load.may_converge_late():
            standbys = await read(repeats=not self.catch_up)
            await recovery.rule_out_crash_loops()
            return standbys
        live.progress.phase = f"final reads, for up to {within:g} s"
        watch = LagWatch.of_file(cluster.run_folder / HISTORY, load.kind.model, load.model_options)
        is_futile = lost.is_futile if recovery.unwritten else None
        standbys = await read(watch.is_behind, is_futile=is_futile)
        down = set(cluster.nodes).difference(cluster.running())
        down.update(cluster.supervisor.unstable())
        await recovery.rule_out_crash_loops()
        suspects = found.nodes if found.error is RequestsFail and not found.symptom else ()
        suspects += load.health.background.stuck
        nodes = sorted({*down, *recovery.missing, *suspects, *load.bound.errors})
        earlier = lost.credit_seconds
        self.catch_up = watch.summary(nodes or (["some node"] if recovery.unready else []), earlier)
        return standbys
