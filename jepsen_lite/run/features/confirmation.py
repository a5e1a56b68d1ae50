"""Repeat the trial that broke a cluster on a new one, which no earlier trial has touched."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any, Final, TypeAlias

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster import ClusterNotReady, NodeNotStarted, clean
from jepsen_lite.nemeses.messages.budget import BRIEF_SECONDS
from jepsen_lite.nemeses.messages.lines import line_of
from jepsen_lite.nemeses.messages.record import write_sweep
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.nemeses.schedules.writing import with_head
from jepsen_lite.plan import REPLAY_ONCE, RunPlan
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import unless_stopped
from jepsen_lite.run.sweep.sweep import Sweep
from jepsen_lite.support.folders import CONFIRMATION, remove_data

BRIEF_TIMES: Final = 20
SLOW_TIMES: Final = 8
"""How often a schedule repeats its trial. The data and the other clients differ each time."""


Repeat: TypeAlias = Callable[[RunPlan, Path, Progress], Coroutine[Any, Any, Sweep | None]]
"""Performs a plan in a folder, and returns its sweep if its faults began."""


async def confirm(sweep: Sweep, repeat: Repeat, command: str) -> None:
    """Replay the culprit of *sweep*. If it does the same harm, make it the run's whole schedule.

    *command* replays a schedule. The nodes of *sweep* must have stopped.
    """
    aim, progress, run_folder = sweep.culprit, sweep.progress, sweep.cluster.run_folder
    if aim is None or progress.stop.is_set():
        return
    progress.say(f"a trial led to {sweep.symptom}; repeating it on a new cluster")
    progress.phase = "repeating the trial on a new cluster"
    times = SLOW_TIMES if aim.seconds > BRIEF_SECONDS else BRIEF_TIMES
    text, folder = with_head([f"{line_of(aim)} times={times}"], command), run_folder / CONFIRMATION
    folder.mkdir()
    (folder / SCHEDULE).write_text(text, encoding="utf-8")
    plan = sweep.plan.for_trial(REPLAY_ONCE, replay=str(folder / SCHEDULE))
    try:
        repeating = repeat(plan, folder, Progress(stop=progress.stop))
        second = await unless_stopped(repeating, progress.stop)
    except (TargetError, ClusterNotReady, NodeNotStarted) as error:
        progress.say(f"the trial could not be repeated: {str(error).splitlines()[0]}")
        return
    finally:
        clean(folder)
        remove_data(folder)
    if second is not None and not progress.stop.is_set():
        sweep.record.confirmed = bool(second.culprit) and second.symptom == sweep.symptom
        write_sweep(run_folder, sweep.record)
    if sweep.record.confirmed:
        (run_folder / SCHEDULE).write_text(text, encoding="utf-8")
