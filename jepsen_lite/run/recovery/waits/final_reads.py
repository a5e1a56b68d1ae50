"""Read the final state of a target at every node."""

from __future__ import annotations

from functools import partial

from jepsen_lite.history import EventType
from jepsen_lite.nemeses.gate import RequestsFail
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.decision import decide
from jepsen_lite.run.recovery.observations import FinalReads, Observations, OtherCauses
from jepsen_lite.run.recovery.problem import State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.statistics.samples import is_timeout, shape_of
from jepsen_lite.run.recovery.waits.clock import second_wait_notice, stage_seconds
from jepsen_lite.run.recovery.waits.monitors import MonitoredLoad
from jepsen_lite.run.recovery.waits.without_load import find_crash_loop
from jepsen_lite.run.recovery.workers.lost_jobs import LostJobs
from jepsen_lite.run_checks.record import HISTORY, CatchUp, Suspicion, Symptom
from jepsen_lite.support.values import join_names, show
from jepsen_lite.workload.catalogue.lock import Lock
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.on_target import SLOW_ADVICE


class FinalReader:
    """Performs the final reads once. It waits less if what was *seen* before is a failure."""

    def __init__(
        self, live: Live, load: MonitoredLoad, seen: Observations, settings: Settings
    ) -> None:
        self._live, self._load, self._settings = live, load, settings
        self._monitors, self._workload = load.monitors, load.monitors.workload
        self._under_load, self._known = seen.under_load, decide(seen, settings)
        has_stuck_workers = self._known.missing and self._monitors.background.record.progress.stuck
        has_failed = bool(self._known.unready or has_stuck_workers)
        self._within = stage_seconds(settings.recovery_seconds, has_failed=has_failed)
        self._crash_loop = ""

    async def read(self) -> FinalReads:
        """Send the workload's final requests to every node, and confirm that it makes progress.

        If the model allows lag, repeat them while writes are missing. A run that was stopped early
        waits too, because the checker takes the last reads as final.
        """
        cluster, workload, within = self._live.cluster, self._workload, self._within
        before = await cluster.proxy.report()
        standbys, catch_up = await self._send_requests()
        if refusing := cluster.damaged.intersection(workload.errors):
            await cluster.repair(refusing)  # They may have found the damage only now.
            await self._monitors.readiness.serving(within)
            standbys, catch_up = await self._send_requests()
        unread_nodes, stuck = workload.errors, ""
        if not unread_nodes:
            stuck = await workload.confirm_progress(self._live.recorder, within)
        after_second_wait = None
        if self._may_wait_again():
            waiting = self._read_again() if unread_nodes else self._acquire_again(stuck)
            after_second_wait = await waiting
        other_causes = OtherCauses.of(cluster)
        responders = (await cluster.proxy.report()).responders_since(before)
        return FinalReads(
            unread_nodes=dict(unread_nodes),
            catch_up=catch_up,
            stuck=stuck,
            stuck_workers=await self._monitors.background.stuck_workers(self._known.missing),
            responders=responders,
            standbys=standbys,
            crash_loop=self._crash_loop,
            stayed_stale=catch_up is not None and catch_up.waited_seconds >= within,
            after_second_wait=after_second_wait,
            other_causes=other_causes,
        )

    def _is_unready(self) -> bool:
        return bool(self._known.unready or self._crash_loop)

    async def _send_requests(self) -> tuple[tuple[str, ...], CatchUp | None]:
        """Send the final requests. Return the standbys, and how the replicas caught up."""
        live, load, within = self._live, self._load, self._within
        is_broken = self._known.problem.state is State.BROKEN
        retry_seconds = stage_seconds(within, has_failed=is_broken)
        read = partial(
            self._workload.read_finally, live.recorder, within, retry_seconds=retry_seconds
        )
        # If a sweep has just waited in vain for missing writes, that one wait is enough.
        earlier = None if self._is_unready() else self._under_load.sweep_catch_up
        if earlier or not load.may_converge_late():
            standbys = await read(repeats=not earlier)
            await self._rule_out_crash_loop()
            return standbys, earlier
        live.progress.phase = f"final reads, for up to {within:g} s"
        history = live.cluster.run_folder / HISTORY
        watch = LagWatch.of_file(history, load.kind.model, load.model_options)
        lost_jobs = LostJobs(self._monitors.background)

        async def is_futile(waited: float) -> bool:
            needs_second_wait = self._settings.allow_finding() and watch.lacks_only_pending_jobs
            return not needs_second_wait and await lost_jobs.is_futile(waited)

        standbys = await read(
            watch.is_behind, is_futile=is_futile if self._known.unwritten else None
        )
        down = set(live.cluster.nodes).difference(live.cluster.running())
        down.update(live.cluster.supervisor.unstable())
        await self._rule_out_crash_loop()
        return standbys, watch.summary(self._not_working(down), lost_jobs.credit_seconds)

    async def _rule_out_crash_loop(self) -> None:
        if not self._is_unready():
            seconds = self._settings.recovery_seconds
            self._crash_loop = await find_crash_loop(self._live.cluster, seconds)

    def _not_working(self, down: set[str]) -> list[str]:
        """Return the nodes that may still have the missing writes, so that those are not lost."""
        problem = self._known.problem
        nodes = {*down, *self._known.missing, *self._monitors.background.record.progress.stuck}
        nodes.update(self._workload.errors)
        if problem.error is RequestsFail and not problem.symptom:
            nodes.update(problem.nodes)
        if not nodes and self._is_unready():
            return ["some node"]
        return sorted(nodes)

    def _may_wait_again(self) -> bool:
        """Return whether a failure of the final requests would be news, and could be a finding."""
        live, known = self._live, self._known
        is_broken = known.problem.state is State.BROKEN
        is_known = self._is_unready() or known.missing or known.suspicion or is_broken
        if is_known or live.progress.stop.is_set() or not live.journal.closed:
            return False
        return self._settings.allow_finding(has_other_cause=bool(live.cluster.unexpected_ends))

    async def _read_again(self) -> Suspicion | None:
        """Give the second wait to a final request that failed, if such requests worked before."""
        workload = self._workload
        node, error = next(iter(workload.errors.items()))
        request = workload.unread[node]
        if not self._worked_before(node, request, error):
            return None
        nodes = sorted(one for one in workload.errors if workload.unread[one] == request)
        what = request.f if request.key is None else f"{request.f} of {show(request.key)}"
        error = error.removesuffix(SLOW_ADVICE)
        problem = f'the {what} kept failing at {join_names(nodes, "and")}, with "{error}"'
        if not self._under_load.sweep_could_not_read:  # Otherwise, the sweep had the first wait.
            self._live.progress.tell(second_wait_notice(problem))
            await workload.read_again(self._live.recorder, self._within, request)
        return Suspicion(Symptom.DATA, problem) if node in workload.errors else None

    def _worked_before(self, node: str, request: Request, error: str) -> bool:
        """Return whether *node* served such a *request* before the faults, without *error*."""
        if request.key is None and is_timeout(error):
            return False  # A read of all the data may only have become slow.
        if request == self._workload.workload.probe():
            return True  # That one was served at the start.
        before = self._monitors.reliability.baseline.get(node, ())
        was_served = any(one.request.f == request.f and not one.failed for one in before)
        is_new = shape_of(error) not in {shape_of(one.error) for one in before}
        return was_served and is_new

    async def _acquire_again(self, stuck: str) -> Suspicion | None:
        """Give the second wait to a lock. Another kind of progress may never have worked."""
        recorder = self._live.recorder
        was_granted = recorder.counts["acquire", EventType.OK] > 1
        if not (stuck and was_granted and issubclass(self._load.kind, Lock)):
            return None
        self._live.progress.tell(second_wait_notice(stuck))
        is_still_stuck = await self._workload.confirm_progress(recorder, self._within)
        return Suspicion(Symptom.LOCK, stuck) if is_still_stuck else None
