"""`Recovery`, the component that collects the observations in the stages of a run."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Protocol

from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.announcement import with_ending
from jepsen_lite.run.components import Component, Live, Save
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.recovery.cause import explain_control, explain_failure
from jepsen_lite.run.recovery.clusters.control import LoadSize, run_control
from jepsen_lite.run.recovery.clusters.repetition import (
    Repeatable,
    observe_repetition,
    repeat,
    schedule_of_faults,
    schedule_of_trial,
)
from jepsen_lite.run.recovery.decision import Decision, decide
from jepsen_lite.run.recovery.ending import with_recovery
from jepsen_lite.run.recovery.further_clusters import needs_control, needs_repetition
from jepsen_lite.run.recovery.observations import Observations
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.shortcuts import has_failed, needs_settling
from jepsen_lite.run.recovery.waits.clock import stage_seconds
from jepsen_lite.run.recovery.waits.failover import observe_failovers
from jepsen_lite.run.recovery.waits.final_reads import FinalReader
from jepsen_lite.run.recovery.waits.monitors import MonitoredLoad
from jepsen_lite.run.recovery.waits.under_load import TargetHealth, finish_load
from jepsen_lite.run.recovery.waits.without_load import await_nodes
from jepsen_lite.run.stop import Stop
from jepsen_lite.run.sweep.sweep import Sweep
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.folders import CONFIRMATION


class GatedFaults(Protocol):
    """Faults whose gates use `health`, from the moment when they have a nemesis."""

    health: TargetHealth


class Trials(Protocol):
    """The component of a sweep. A trial that failed shares the repetition with a suspicion."""

    sweep: Sweep | None

    def note_repetition(self, folder: Path, second: PlannedRun, schedule: str) -> None:
        """Record in *folder* whether *schedule* made the *second* run fail in the same way."""


class Recovery(Component):
    """Only this component writes the ending's fields about recovery.

    *again* plans a run on a new cluster. *trials* is None without a sweep, and for a schedule.
    """

    def __init__(
        self,
        system: Repeatable,
        load: MonitoredLoad,
        faults: GatedFaults,
        again: Callable[[RunPlan], PlannedRun],
        trials: Trials | None = None,
        *,
        is_repetition: bool = False,
    ) -> None:
        self._system, self._load, self._faults, self._again = system, load, faults, again
        self._trials, self._is_repetition = trials, is_repetition
        self._settings = Settings.of(system.target, system.plan)
        self._seen = Observations()
        self._load_size = LoadSize()
        self._cause: tuple[str, ...] = ()

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Wait at the last gate, unless the run has already failed."""
        seen = await finish_load(live, nemesis.gate, stop, self._faults.health)
        self._seen = replace(self._seen, under_load=seen)

    async def recover(self, live: Live) -> None:
        """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
        self._load_size = LoadSize(live.recorder.total, seconds(live.cluster.now()))
        monitors, settings, before = self._load.monitors, self._settings, self._seen
        readiness, cluster = monitors.readiness, monitors.cluster
        is_brief = has_failed(before, settings, readiness.missing, cluster.with_clients())
        within = stage_seconds(settings.recovery_seconds, has_failed=is_brief)
        healed_ns = before.under_load.healed_ns or cluster.now()
        seen = await await_nodes(monitors, healed_ns, within, settings.recovery_seconds)
        if needs_settling(before, settings, readiness.missing, cluster.with_clients()):
            await asyncio.sleep(self._system.target.settle_seconds)
        self._seen = replace(self._seen, without_load=seen)

    async def read_finally(self, live: Live) -> None:
        """Read the final state at every node."""
        seen = await FinalReader(live, self._load, self._seen, self._settings).read()
        self._seen = replace(self._seen, final_reads=seen)

    async def after_stop(self, live: Live) -> None:
        """Look at the journal and the logs, which are now complete."""
        self._seen = replace(self._seen, after_stop=observe_failovers(live))
        self._cause = explain_failure(live, self._load.monitors, self._seen, self._settings)

    async def follow_up(self, live: Live, ending: RunEnd, save: Save) -> None:
        """Run a control cluster and then a repetition, if they can change the verdict."""
        has_had_control = self._is_repetition and self._decision().accuses
        if needs_control(ending, self._seen, self._settings) and not has_had_control:
            await self._run_control(live)
            ending = save()
        if not (self._is_repetition or live.progress.stop.is_set()):
            await self._run_repetition(live, ending)
            save()

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the decision that follows from the observations so far."""
        return with_recovery(ending, self._seen, self._settings).adding(cause=self._cause)

    def _decision(self) -> Decision:
        return decide(self._seen, self._settings)

    async def _run_control(self, live: Live) -> None:
        plan = self._system.plan
        seen = await run_control(live, self._again, plan, self._load_size, self._decision())
        self._seen = replace(self._seen, control=seen)
        decision = self._decision()
        if decision.has_failures_by_design:
            live.progress.tell("the new cluster failed them too, so no fault caused that")
        cause = explain_control(live, self._load.monitors, decision, self._settings)
        self._cause = cause or self._cause

    async def _run_repetition(self, live: Live, ending: RunEnd) -> None:
        """Repeat the trial that failed, or else the faults that led to a suspicion."""
        folder, faults = live.cluster.run_folder, live.journal.closed
        suspicion = ending.suspicion if needs_repetition(ending, faults) else None
        sweep = self._trials.sweep if self._trials else None
        if sweep and sweep.culprit:
            schedule = schedule_of_trial(self._system, sweep.culprit)
            reason = f"a trial led to {sweep.symptom}"
        elif suspicion:
            schedule, reason = schedule_of_faults(self._system, folder, suspicion.symptom), ""
        else:
            return
        if suspicion:
            reason = f"suspicion: {suspicion.problem}"
        live.progress.tell(f"{reason}; repeating it on a new cluster")
        if suspicion:  # The new cluster gets the same faults and the same waits.
            live.progress.revise(with_ending(self._load_size.seconds))
        new_run = partial(self._plan_repetition, checks_recovery=suspicion is not None)
        second = await repeat(live, new_run, self._system.plan, schedule)
        if second and suspicion:
            seen = observe_repetition(folder / CONFIRMATION)
            self._seen = replace(self._seen, repetition=seen)
        if second and self._trials:
            self._trials.note_repetition(folder, second, schedule)

    def _plan_repetition(self, plan: RunPlan, *, checks_recovery: bool) -> PlannedRun:
        """Return a run that is not repeated itself. For a trial alone, it ends after its faults."""
        if checks_recovery:
            plan = replace(plan, crash_model=self._system.plan.crash_model)
        run = self._again(plan)
        features: list[Component] = []
        for feature in run.features:
            if not isinstance(feature, Recovery):
                features.append(feature)
            elif checks_recovery:
                features.append(feature.for_repetition())
        return replace(run, features=features)

    def for_repetition(self) -> Recovery:
        """Return a component for the same run, which starts no further repetition."""
        return Recovery(self._system, self._load, self._faults, self._again, is_repetition=True)
