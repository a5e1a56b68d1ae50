"""The errors with which a wait for the jobs and the workers fails, and their messages."""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.nemeses.gate import WorkUnfinished
from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.roles import Roles
from jepsen_lite.run.recovery.workers.watched import Watched
from jepsen_lite.support.values import join_names


class JobsOverdue(WorkUnfinished):
    """Some jobs were not seen to finish. The *stuck* workers, if any, had stopped altogether."""

    def __init__(self, message: str, stuck: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.stuck = tuple(stuck)


class WorkersIdle(WorkUnfinished):
    """The *idle* workers left all jobs to the others for *waited* seconds."""

    def __init__(self, idle: Sequence[str], waited: float) -> None:
        super().__init__(
            f"{join_names(idle, 'and')} finished no job for {waited:.0f} s, although all "
            "workers shared the jobs before, so a worker may be stuck"
        )
        self.idle = tuple(idle)


def overdue_jobs(seen: Watched, roles: Roles, *, has_ever_finished: bool) -> JobsOverdue:
    """Return the error for the jobs that are left. If none has ever finished, blame no worker."""
    jobs = seen.jobs
    if seen.failed_read:
        return JobsOverdue(f"the finished jobs could not be read: {seen.failed_read.error}")
    if jobs.is_moving(seen.waited):
        idle = sorted(roles.finishers - jobs.workers)
        suspects = f"; {join_names(idle, 'and')} finished none, and may be stuck" if idle else ""
        return JobsOverdue(
            f"{describe_left(jobs, seen.waited)}, although later ones were{suspects}"
        )
    quiet = seen.waited - (jobs.finished_at or 0)
    return JobsOverdue(
        f"no job was finished for {quiet:.0f} s, although the system had accepted more",
        stuck=roles.workers(seen.traffic) if has_ever_finished else (),
    )


def describe_left(jobs: JobWatch, waited: float) -> str:
    """Describe the *jobs* that are still awaited after *waited* seconds."""
    subject = "job was" if len(jobs.awaited) == 1 else "jobs were"
    return f"{len(jobs.awaited)} acknowledged {subject} not finished within {waited:.0f} s"
