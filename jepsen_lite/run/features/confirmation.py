"""Repeat the faults that broke a cluster on a new one.

That shows whether one trial of a sweep is the cause of a finding. It also turns a `Suspicion` into
a finding, because the cause is then neither chance nor the state of the machine.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.nemeses.journal import FaultRecord, read_faults
from jepsen_lite.nemeses.messages.budget import BRIEF_SECONDS
from jepsen_lite.nemeses.messages.lines import line_of
from jepsen_lite.nemeses.messages.record import Aim, write_sweep
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.nemeses.schedules.reading import text_of
from jepsen_lite.nemeses.schedules.writing import schedule_of, with_head
from jepsen_lite.plan import REPLAY_ONCE, InvalidPlan, RunPlan
from jepsen_lite.run.components import Component, Perform
from jepsen_lite.run.features.control import Control
from jepsen_lite.run.features.final_reads import FinalReads
from jepsen_lite.run.features.new_cluster import on_new_cluster
from jepsen_lite.run.features.recovery import Recovery
from jepsen_lite.run.features.sweeping import Sweeping
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.node_failures import needs_confirmation
from jepsen_lite.run_checks.record import FAULTS, RunEnd, Symptom, read_ending, write_ending
from jepsen_lite.support.folders import CONFIRMATION

BRIEF_TIMES: Final = 20
SLOW_TIMES: Final = 8
"""How often a schedule repeats its trial. The data and the other clients differ each time."""


@dataclass
class Confirmation(Component):
    """*again* plans the run on the new cluster. *sweeping* is None for a schedule's trials."""

    system: TargetSystem
    again: Callable[[RunPlan], PlannedRun]
    sweeping: Sweeping | None

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        """Once the nodes have stopped, repeat what needs it, and store the result."""
        await proceed()
        ending, faults = read_ending(folder, RunEnd), read_faults(folder / FAULTS)
        suspicion = ending.suspicion if needs_confirmation(ending, faults) else None
        sweep = self.sweeping.sweep if self.sweeping else None
        if sweep and sweep.culprit:
            what, schedule = f"a trial led to {sweep.symptom}", self._of_trial(sweep.culprit)
        elif suspicion:
            what, schedule = "", self._of_faults(faults, suspicion.symptom)
        else:
            return
        if progress.stop.is_set():
            return
        what = f"suspicion: {suspicion.problem}" if suspicion else what
        progress.tell(f"{what}; repeating it on a new cluster")
        second = await self._repeat(
            schedule, folder / CONFIRMATION, progress, whole=bool(suspicion)
        )
        if second is None:
            return
        if suspicion:
            is_confirmed = _shows(suspicion.symptom, folder / CONFIRMATION)
            suspicion = msgspec.structs.replace(suspicion, is_confirmed=is_confirmed)
            write_ending(folder, ending.adding(suspicion=suspicion))
        other = next((one.sweep for one in second.features if isinstance(one, Sweeping)), None)
        if sweep and sweep.culprit and other:
            sweep.record.confirmed = bool(other.culprit) and other.symptom == sweep.symptom
            write_sweep(folder, sweep.record)
            if sweep.record.confirmed:
                (folder / SCHEDULE).write_text(schedule, encoding="utf-8")

    def _of_trial(self, aim: Aim) -> str:
        times = SLOW_TIMES if aim.seconds > BRIEF_SECONDS else BRIEF_TIMES
        command = self.system.replay_command(self.system.plan)
        return with_head([f"{line_of(aim)} times={times}"], command)

    def _of_faults(self, faults: Sequence[FaultRecord], symptom: Symptom) -> str:
        system = self.system
        if symptom is Symptom.FAILOVER:
            faults = _up_to_lost_failover(faults, system.target.recovery_seconds)
        elif system.plan.replay and system.plan.time_limit <= REPLAY_ONCE:
            with suppress(InvalidPlan):  # The journal lacks the first and the last wait.
                return text_of(system.plan.replay)
        return schedule_of(faults, system.names(), system.replay_command(system.plan))

    async def _repeat(
        self, schedule: str, folder: Path, progress: Progress, *, whole: bool
    ) -> PlannedRun | None:
        """Return the run that has played *schedule*. Only a *whole* one has the last stages."""
        progress.phase = "repeating the faults on a new cluster"
        folder.mkdir()  # noqa: ASYNC240
        (folder / SCHEDULE).write_text(schedule, encoding="utf-8", errors="replace")
        first = self.system.plan
        plan = first.for_trial(REPLAY_ONCE, replay=str(folder / SCHEDULE))
        left_out = (Confirmation,) if whole else (Confirmation, Control, Recovery, FinalReads)

        def new_run() -> PlannedRun:
            run = self.again(replace(plan, crash_model=first.crash_model) if whole else plan)
            run.features = [one for one in run.features if not isinstance(one, left_out)]
            return run

        return await on_new_cluster(new_run, folder, progress, "the faults could not be repeated")


def _up_to_lost_failover(faults: Sequence[FaultRecord], rest: float) -> list[FaultRecord]:
    """Put *rest* seconds before that fault, because a standby that lags may refuse to take over."""
    lost = next(one for one in faults if one.bit.failover_lost)
    time_ns = lost.begin_ns + int(rest * 1e9)
    waiting = msgspec.structs.replace(lost.bit, failover=True)  # Its line gets `until=failover`.
    last = msgspec.structs.replace(lost, begin_ns=time_ns, end_ns=time_ns, bit=waiting)
    return [*faults[: faults.index(lost)], last]


def _shows(symptom: Symptom, folder: Path) -> bool:
    """Return whether the run in *folder* has *symptom* too."""
    ending, faults = read_ending(folder, RunEnd), read_faults(folder / FAULTS)
    if not ending.suspicion or ending.suspicion.symptom is not symptom or ending.unexpected_ends:
        return False
    return symptom is not Symptom.FAILOVER or bool(faults[-1].bit.failover_lost)
