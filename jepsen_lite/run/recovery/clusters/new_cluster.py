"""Perform a further run in a subfolder, after the nodes of the first one have stopped."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.cluster.leftovers import clean
from jepsen_lite.machine.cluster.process import NodeNotStarted
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import unless_stopped
from jepsen_lite.support.folders import remove_data


async def on_new_cluster(
    new_run: Callable[[], PlannedRun], folder: Path, progress: Progress, failure: str
) -> PlannedRun | None:
    """Return the finished run, or None if it was stopped or failed, which prints *failure*."""
    run: PlannedRun | None
    folder.mkdir(exist_ok=True)  # noqa: ASYNC240
    try:
        run = new_run()
        await unless_stopped(run.perform(folder, Progress(stop=progress.stop)), progress.stop)
    except* (TargetError, InvalidPlan, ClusterNotReady, NodeNotStarted) as errors:
        progress.tell(f"{failure}: {errors.exceptions[0]}")
        run = None
    finally:
        clean(folder)
        remove_data(folder)
    return None if progress.stop.is_set() else run
