"""`UnfinishedWork`: why a wait for the jobs and the workers failed."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.roles import Roles
from jepsen_lite.run.recovery.workers.watch import Watched
from jepsen_lite.support.values import join_names


@dataclass(frozen=True, slots=True)
class UnfinishedWork:
    """A description, and the workers that are to blame, if any are."""

    text: str
    stuck: tuple[str, ...] = ()
    """The workers that stopped although jobs were waiting."""
    idle: tuple[str, ...] = ()
    """The workers that left all jobs to the others."""


def overdue_jobs(
    seen: Watched, jobs: JobWatch, roles: Roles, *, has_ever_finished: bool
) -> UnfinishedWork:
    """Describe the *jobs* that a wait has left. If none has ever finished, no worker is blamed."""
    if seen.failed_read:
        return UnfinishedWork(f"the finished jobs could not be read: {seen.failed_read.error}")
    if jobs.is_moving(seen.waited):
        idle = sorted(roles.finishers - jobs.workers)
        suspects = f"; {join_names(idle, 'and')} finished none, and may be stuck" if idle else ""
        return UnfinishedWork(f"{jobs.describe(seen.waited)}, although later ones were{suspects}")
    quiet = seen.waited - (jobs.finished_at or 0)
    return UnfinishedWork(
        f"no job was finished for {quiet:.0f} s, although the system had accepted more",
        stuck=roles.workers(seen.traffic) if has_ever_finished else (),
    )


def idle_workers(nodes: Sequence[str], waited: float) -> UnfinishedWork:
    """Describe the *nodes* that finished no job, although they shared the jobs before."""
    text = (
        f"{join_names(nodes, 'and')} finished no job for {waited:.0f} s, although all "
        "workers shared the jobs before, so a worker may be stuck"
    )
    return UnfinishedWork(text, idle=tuple(nodes))
