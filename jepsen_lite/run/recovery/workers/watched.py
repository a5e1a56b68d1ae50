"""`Watched`: the result of one wait for the jobs and the workers."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.standbys import Working
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.workload.backlog_reader import FailedRead


@dataclass(frozen=True, slots=True, kw_only=True)
class Watched:
    """How things stood after a wait of *waited* seconds."""

    waited: float
    traffic: Traffic
    jobs: JobWatch
    working: Working
    work: Mapping[str, int]
    """How many jobs each node of `working` has finished in all, or how many bytes a server sent."""
    lacks_jobs: bool
    """Whether the jobs that the wait needed were not seen to finish."""
    failed_read: FailedRead | None
    """Why the last read of the backlog failed, if it did."""

    @property
    def has_stalled(self) -> bool:
        """Whether jobs are lacking, and nothing shows that the workers are catching up."""
        is_catching_up = not self.failed_read and self.jobs.is_shrinking(self.waited)
        return self.lacks_jobs and not is_catching_up
