"""`WorkRecord`: what the waits for the jobs and the workers have shown. Nothing here waits."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Self

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.observations import HiddenWork, Unseen
from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.progress import JobProgress
from jepsen_lite.run.recovery.workers.roles import Roles
from jepsen_lite.run.recovery.workers.standbys import Standbys
from jepsen_lite.run.recovery.workers.starts import Starts
from jepsen_lite.run.recovery.workers.unfinished import WorkersIdle, overdue_jobs
from jepsen_lite.run.recovery.workers.unseen import UnseenNodes
from jepsen_lite.run.recovery.workers.watched import Watched


@dataclass(frozen=True, slots=True)
class WorkRecord:
    """Each part lasts for the whole run, so that a gate can expect what earlier ones have seen."""

    roles: Roles
    starts: Starts
    standbys: Standbys
    unseen: UnseenNodes
    progress: JobProgress

    @classmethod
    def new(cls, cluster: BaseCluster, job_seconds: float, *, has_ready: bool) -> Self:
        """Return the record of a *cluster* that has not been watched yet."""
        starts, progress = Starts(cluster, has_ready), JobProgress(JobWatch(job_seconds))
        return cls(Roles(cluster), starts, Standbys(), UnseenNodes(cluster), progress)

    def hidden_work(self) -> HiddenWork:
        """Return what the gates so far have left unproven."""
        return HiddenWork(dict(self.unseen.reasons), self.progress.has_fallen_behind)

    def note(self, seen: Watched, *, has_jobs: bool) -> None:
        """Add what a wait has *seen*. Raise `JobsOverdue` or `WorkersIdle` if that is a failure.

        *has_jobs* is false if the workload has no backlog, or one of ordinary writes.
        """
        self._note_jobs(seen)
        self.starts.give_up(seen.traffic, seen.jobs.workers)
        self._note_unproven(seen, has_jobs=has_jobs)
        self._note_idle(seen)

    def _note_jobs(self, seen: Watched) -> None:
        """Raise `JobsOverdue` if the jobs have stalled. A shrinking backlog only narrows a pass."""
        progress = self.progress
        if seen.jobs.was_read:
            progress.finished = seen.jobs.total
        if seen.has_stalled:
            failure = overdue_jobs(seen, self.roles, has_ever_finished=progress.finished > 0)
            progress.stuck = failure.stuck
            raise failure
        progress.has_fallen_behind |= seen.lacks_jobs

    def _note_unproven(self, seen: Watched, *, has_jobs: bool) -> None:
        """Note the nodes that have no known part in the work, unless `ready` vouches for them."""
        is_only_worker = has_jobs and len(seen.traffic.callers()) == 1 and not self.roles.finishers
        if not (self.starts.has_ready or is_only_worker):
            reason = Unseen.NO_NAMED_JOBS if has_jobs else Unseen.ONLY_STARTED
            self.unseen.add(self.roles.unproven(seen.traffic), reason)

    def _note_idle(self, seen: Watched) -> None:
        """Raise `WorkersIdle` for a role that had no standby. Other idle nodes may be standbys."""
        standbys, finishers = self.standbys, self.roles.finishers
        for group, nodes in seen.working.items():
            idle = [node for node in group if node not in nodes]
            had_no_standby = standbys.are_counted and standbys.spare.isdisjoint(group)
            if idle and had_no_standby and self.roles.do_jobs(group):
                raise WorkersIdle(idle, seen.waited)
            for node in idle:
                self.unseen.add([node], Unseen.STOPPED if node in finishers else Unseen.IDLE)
        standbys.lower(seen.working)
