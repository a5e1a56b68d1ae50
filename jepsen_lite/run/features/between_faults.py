"""Read the data and check the history between faults, so that a lost write ends the run soon."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster, ClusterNotReady
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.components import Component, Inject, Live
from jepsen_lite.run.stop import Stop, stopped_after
from jepsen_lite.run.sweep.checkpoint import Checkpoints, Failed
from jepsen_lite.run.sweep.interim_checks import InterimChecks
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import HISTORY, RunEnd, StopCode
from jepsen_lite.workload.catalogue.base import may_read_early
from jepsen_lite.workload.stepping import Stepper

COST_FACTOR: Final = 10
"""The next checkpoint waits this many times as long as the previous one took."""

GROWTH: Final = 1.2
"""It also waits until the run is this many times as old. Each one may read all the data, and
together they then read only a few times as much as the final requests."""

IDLE_NS: Final = 10**9
"""After a longer pause the clients reconnect, because a server may close idle connections."""

_KEPT_GOING: Final = Gap(
    GapCode.PARTLY_CHECKED,
    "the data between faults",
    "a check between two faults failed, and later writes may have hidden the damage",
    "leave out --keep-going",
)


@dataclass
class BetweenFaults(Component):
    """Performs a sweep's checkpoint after some of the gates, if the workload allows that."""

    system: TargetSystem
    load: TargetLoad
    _due_ns: float = 0
    _has_failed: bool = False

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Let the gate call `_inspect`."""
        load, target = self.load, self.system.target
        if may_read_early(load.bound.workload):
            history = live.cluster.run_folder / HISTORY
            checkpoints = Checkpoints(
                load.bound,
                live.recorder.apart(),
                InterimChecks(history, load.kind.model, load.model_options, invariants=()),
                target.settle_seconds + target.recovery_seconds * load.may_converge_late(),
                sends_final=True,
                settle_seconds=target.settle_seconds,
            )
            nemesis.gate.inspect = partial(self._inspect, live, checkpoints, load.stepper("check"))
        return await proceed()

    def report(self, ending: RunEnd) -> RunEnd:
        """Add a gap if the faults went on after a violation."""
        is_hidden = self._has_failed and self.system.plan.keep_going
        return ending.adding([_KEPT_GOING] * is_hidden)

    async def _inspect(self, live: Live, checkpoints: Checkpoints, clients: Stepper) -> None:
        """Perform a checkpoint if one is due. After a `Stop`, no client can repair the damage."""
        cluster, phase, begin_ns = live.cluster, live.progress.phase, live.cluster.now()
        if self._has_failed or begin_ns < self._due_ns or not self._is_calm(cluster):
            return
        live.progress.phase = "checking the history"
        try:
            failure = await self._check(cluster, checkpoints, clients)
        finally:
            live.progress.phase, end_ns = phase, cluster.now()
            self._due_ns = max(end_ns + COST_FACTOR * (end_ns - begin_ns), GROWTH * end_ns)
        self._has_failed = failure is not None
        if failure and not self.system.plan.keep_going:
            clients.hold()
            reason = stopped_after("the first violation")
            raise Stop(StopCode.VIOLATION, reason, catch_up=failure.catch_up)

    async def _check(
        self, cluster: BaseCluster, checkpoints: Checkpoints, clients: Stepper
    ) -> Failed | None:
        """Return a violation that is certain. Any doubt is left to the gates and the run's end."""
        begin_ns, exits, result = cluster.now(), len(cluster.unexpected_ends), None

        async def disconnect_if_idle() -> None:
            if cluster.now() - begin_ns >= IDLE_NS:
                await clients.disconnect()

        async with clients.paused():
            with suppress(ClusterNotReady):
                await self.system.cluster.ready(self.system.target.recovery_seconds)
                result = await checkpoints.perform(disconnect_if_idle)
            await disconnect_if_idle()
        if not isinstance(result, Failed) or result.has_only_late_jobs:
            return None
        return result if self._is_calm(cluster) and len(cluster.unexpected_ends) == exits else None

    def _is_calm(self, cluster: BaseCluster) -> bool:
        """Return whether all nodes work. One that does not may still have the missing writes."""
        monitors = self.load.monitors
        progress = monitors.background.record.progress
        return cluster.running() == tuple(cluster.nodes) and not (
            cluster.damaged
            or cluster.supervisor.unstable()
            or monitors.readiness.missing
            or monitors.reliability.unrecovered()
            or progress.stuck
            or progress.has_fallen_behind
        )
