"""The place of the fault `every-message` in a run. `jepsen_lite.run.sweep` has its trials."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from pathlib import Path

from jepsen_lite.nemeses.every_message import SWEEP
from jepsen_lite.nemeses.messages.record import write_sweep
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.plan import REPLAY, InvalidPlan
from jepsen_lite.run.components import Component, Inject, Live, Perform
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import Stop
from jepsen_lite.run.sweep.checkpoint import Checkpoints
from jepsen_lite.run.sweep.interim_checks import InterimChecks
from jepsen_lite.run.sweep.rehearsal import discard
from jepsen_lite.run.sweep.sweep import Sweep
from jepsen_lite.run.target_faults import TargetFaults
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import HISTORY, RunEnd
from jepsen_lite.workload.catalogue.calibrated import Calibrated


@dataclass
class Sweeping(Component):
    """Performs the trials of *faults*."""

    system: TargetSystem
    load: TargetLoad
    faults: TargetFaults
    sweep: Sweep | None = None
    _gaps: list[Gap] = field(default_factory=list)

    def __post_init__(self) -> None:
        if self.system.plan.network != "proxy":
            raise InvalidPlan(f"the fault {SWEEP.name} needs --network proxy")

    def is_active(self) -> bool:
        """Return whether trials are in progress."""
        return self.sweep is not None and self.sweep.is_active

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        """Start again if the rehearsal fails."""
        kept, discarded = set(folder.glob("*")), None  # noqa: ASYNC240
        try:
            await proceed()
        except Exception as error:
            if not (self.sweep and self.sweep.is_active and self.sweep.suspects_final):
                raise
            discarded = discard(folder, kept, error)
        if discarded:
            self._gaps.append(discarded)
            progress.say("a trial without a fault has failed; starting again on a new cluster")
            await proceed()

    async def before_faults(self, live: Live) -> None:
        """Create `sweep`, and let the faults use it."""
        system, load = self.system, self.load
        history = live.cluster.run_folder / HISTORY
        checkpoints = Checkpoints(
            load.bound,
            live.recorder,
            InterimChecks(history, load.kind.model, load.model_options, system.plan.invariants),
            system.target.recovery_seconds,
            sends_final=self.sweep is None,  # Otherwise, they have broken the first cluster.
        )
        self.sweep = Sweep(
            system.plan,
            system.cluster,
            load.stepper(SWEEP.name),
            load.activity,
            checkpoints,
            live.journal,
            live.progress,
        )
        if isinstance(load.bound.workload, Calibrated):
            load.bound.workload.is_swept = self.is_active
        self.faults.substitutes[SWEEP] = replace(SWEEP, series=self.sweep.take_turn)
        if self.faults.replay:
            self.faults.replay.play_trial = self.sweep.play

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Begin with the rehearsal, if the cluster allows trials, and with any short sweep."""
        if self.sweep and self.system.plan.has_short_sweep:
            await self.sweep.begin(nemesis.gate)
            await nemesis.lead_in(replace(SWEEP, series=self.sweep.take_short_turn))
        elif self.sweep and any(kind.name in {SWEEP.name, REPLAY} for kind in nemesis.kinds):
            await self.sweep.begin(nemesis.gate)
        return await proceed()

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Note what the trials have not reached, unless they were stopped."""
        if self.sweep and not stop:
            self._gaps += self.sweep.gaps()

    def note_repetition(self, folder: Path, second: PlannedRun, schedule: str) -> None:
        """If a trial has failed, record whether *schedule* did the same to the *second* run."""
        sweep = self.sweep
        other = next((one.sweep for one in second.features if isinstance(one, Sweeping)), None)
        if sweep and sweep.culprit and other:
            sweep.record.confirmed = bool(other.culprit) and other.symptom == sweep.symptom
            write_sweep(folder, sweep.record)
            if sweep.record.confirmed:
                (folder / SCHEDULE).write_text(schedule, encoding="utf-8")

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the gaps. The trials have a file of their own."""
        return ending.adding(self._gaps)

    def obstacle(self, live: Live, ending: RunEnd) -> Gap | None:
        """Return why the messages were out of reach."""
        return self.sweep.obstacle(ending.gaps) if self.sweep else None
