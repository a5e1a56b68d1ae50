"""Read the final state of a target at every node."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.decision import decide
from jepsen_lite.run.recovery.observations import FinalReads, Observations, OtherCauses
from jepsen_lite.run.recovery.problem import Lack, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.waits.clock import stage_seconds
from jepsen_lite.run.recovery.waits.final_retries import FinalRetries
from jepsen_lite.run.recovery.waits.monitors import MonitoredLoad
from jepsen_lite.run.recovery.waits.without_load import find_crash_loop
from jepsen_lite.run.recovery.workers.lost_jobs import LostJobs
from jepsen_lite.run_checks.record import HISTORY, CatchUp, Suspicion


@dataclass(frozen=True, slots=True)
class _Round:
    """What one round of final requests showed. The fields are those of `FinalReads`."""

    standbys: tuple[str, ...] = ()
    catch_up: CatchUp | None = None
    crash_loop: str = ""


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

    async def read(self) -> FinalReads:
        """Send the workload's final requests to every node, and confirm that it makes progress.

        If the model allows lag, repeat them while writes are missing. A run that was stopped early
        waits too, because the checker takes the last reads as final.
        """
        cluster, workload, within = self._live.cluster, self._workload, self._within
        before = await cluster.proxy.report()
        sent = await self._send_requests(_Round())
        if refusing := cluster.damaged.intersection(workload.errors):
            await cluster.repair(refusing)  # They may have found the damage only now.
            await self._monitors.readiness.serving(within)
            sent = await self._send_requests(sent)
        unread_nodes, stuck = dict(workload.errors), ""
        if not unread_nodes:
            stuck = await workload.confirm_progress(self._live.recorder, within)
        after_second_wait = None
        if (unread_nodes or stuck) and self._may_wait_again(sent):
            after_second_wait = await self._wait_again(stuck)
        other_causes = OtherCauses.of(cluster)
        responders = (await cluster.proxy.report()).responders_since(before)
        return FinalReads(
            unread_nodes=unread_nodes,
            catch_up=sent.catch_up,
            stuck=stuck,
            stuck_workers=await self._monitors.background.stuck_workers(self._known.missing),
            responders=responders,
            standbys=sent.standbys,
            crash_loop=sent.crash_loop,
            stayed_stale=sent.catch_up is not None and sent.catch_up.waited_seconds >= within,
            after_second_wait=after_second_wait,
            other_causes=other_causes,
        )

    async def _send_requests(self, previous: _Round) -> _Round:
        """Send the final requests. A crash loop that the *previous* round found still counts."""
        live, load, within = self._live, self._load, self._within
        is_broken = self._known.problem.state is State.BROKEN
        retry_seconds = stage_seconds(within, has_failed=is_broken)
        read = partial(
            self._workload.read_finally, live.recorder, within, retry_seconds=retry_seconds
        )
        # If a checkpoint has just waited in vain for missing writes, that one wait is enough.
        earlier = None if self._is_unready(previous.crash_loop) else self._under_load.catch_up
        if earlier or not load.may_converge_late():
            standbys = await read(repeats=not earlier)
            return _Round(standbys, earlier, await self._find_crash_loop(previous))
        live.progress.phase = f"final reads, for up to {within:g} s"
        history = live.cluster.run_folder / HISTORY
        watch = LagWatch.of_file(history, load.kind.model, load.model_options)
        lost_jobs = LostJobs(self._monitors.background)

        async def is_futile(waited: float) -> bool:
            needs_second_wait = self._settings.allow_finding() and watch.lacks_only_late_jobs
            return not needs_second_wait and await lost_jobs.is_futile(waited)

        standbys = await read(
            watch.is_behind, is_futile=is_futile if self._known.unwritten else None
        )
        down = set(live.cluster.nodes).difference(live.cluster.running())
        down.update(live.cluster.supervisor.unstable())
        crash_loop = await self._find_crash_loop(previous)
        catch_up = watch.summary(self._not_working(down, crash_loop), lost_jobs.credit_seconds)
        return _Round(standbys, catch_up, crash_loop)

    def _is_unready(self, crash_loop: str) -> bool:
        return bool(self._known.unready or crash_loop)

    async def _find_crash_loop(self, previous: _Round) -> str:
        """Wait for the nodes to stay up, unless they are already known to be unready."""
        if self._is_unready(previous.crash_loop):
            return previous.crash_loop
        return await find_crash_loop(self._live.cluster, self._settings.recovery_seconds)

    def _not_working(self, down: set[str], crash_loop: str) -> list[str]:
        """Return the nodes that may still have the missing writes, so that those are not lost."""
        problem = self._known.problem
        nodes = {*down, *self._known.missing, *self._monitors.background.record.progress.stuck}
        nodes.update(self._workload.errors)
        if problem.lack is Lack.REQUESTS and not problem.symptom:
            nodes.update(problem.nodes)
        if not nodes and self._is_unready(crash_loop):
            return ["some node"]
        return sorted(nodes)

    def _may_wait_again(self, sent: _Round) -> bool:
        """Return whether a failure of the final requests would be news, and could be a finding."""
        live, known = self._live, self._known
        is_broken = known.problem.state is State.BROKEN
        is_known = (
            self._is_unready(sent.crash_loop) or known.missing or known.suspicion or is_broken
        )
        if is_known or live.progress.stop.is_set() or not live.journal.closed:
            return False
        return self._settings.allow_finding(has_other_cause=bool(live.cluster.unexpected_ends))

    async def _wait_again(self, stuck: str) -> Suspicion | None:
        """Give the second wait to the progress that is *stuck*, or else to the failed reads."""
        retries = FinalRetries(self._live, self._load, self._within)
        if stuck:
            return await retries.acquire_again(stuck)
        # A sweep whose reads kept failing has had the first wait, so these reads were the second.
        return await retries.read_again(has_waited_twice=self._under_load.sweep_could_not_read)
