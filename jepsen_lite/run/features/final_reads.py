"""Read the final state of a target at every node."""

from __future__ import annotations

from dataclasses import dataclass, field

from jepsen_lite.nemeses import Nemesis
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.features.recovery import Recovery
from jepsen_lite.run.stop import Stop
from jepsen_lite.run.sweep.sweep import SweepStopped
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run_checks.record import HISTORY, CatchUp, RunEnd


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

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Note if a sweep has just waited in vain for missing writes. One such wait is enough."""
        self._earlier_wait = stop.catch_up if isinstance(stop, SweepStopped) else None

    async def read_finally(self, live: Live) -> None:
        """Send the workload's final requests to every node, and confirm that it makes progress.

        If the model allows lag, repeat them while writes are missing. A run that was stopped early
        waits too, because the checker takes the last reads as final.
        """
        cluster, workload = live.cluster, self.load.bound
        within = self.recovery.timeout(has_failed=bool(self.recovery.unready))
        before = await cluster.proxy.report()
        standbys = await self._read(live, within)
        if refusing := cluster.damaged.intersection(workload.errors):
            await cluster.repair(refusing)  # They may have found the damage only now.
            await self.load.readiness.serving(within)
            standbys = await self._read(live, within)
        self.unread_nodes = workload.errors
        if not self.unread_nodes:
            self.stuck = await workload.confirm_progress(live.recorder, within)
        self.responders = (await cluster.proxy.report()).responders_since(before)
        if standbys:
            subject = f"the final state of {', '.join(standbys)}"
            self.gaps = (Gap(GapCode.NOT_APPLICABLE, subject, "requests were refused"),)
        self.stuck_workers = await self.load.health.stuck_workers(self.recovery.missing)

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

    async def _read(self, live: Live, within: float) -> tuple[str, ...]:
        """Send the final requests, note how the replicas caught up, and return the standbys."""
        cluster, recorder, load, recovery = live.cluster, live.recorder, self.load, self.recovery
        self.catch_up = None if recovery.unready else self._earlier_wait
        if self.catch_up or not load.may_converge_late():
            standbys = await load.bound.read_finally(recorder, within, repeats=not self.catch_up)
            await recovery.rule_out_crash_loops()
            return standbys
        live.progress.phase = f"final reads, for up to {within:g} s"
        watch = LagWatch.of_file(cluster.run_folder / HISTORY, load.kind.model, load.model_options)
        is_futile = load.health.is_wait_futile if recovery.unwritten else None
        standbys = await load.bound.read_finally(
            recorder, within, watch.is_behind, is_futile=is_futile
        )
        down = set(cluster.nodes).difference(cluster.running())
        down.update(cluster.supervisor.unstable())
        await recovery.rule_out_crash_loops()
        nodes = sorted({*down, *recovery.missing, *load.health.stuck, *load.bound.errors})
        earlier = load.health.second_wait.credit_seconds if load.health.second_wait else 0
        self.catch_up = watch.summary(nodes or (["some node"] if recovery.unready else []), earlier)
        return standbys
