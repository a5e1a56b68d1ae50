"""Spare the final reads a whole wait for jobs that the run has already awaited in vain."""

from __future__ import annotations

from collections.abc import Hashable

from jepsen_lite.run.recovery.workers.background import Background
from jepsen_lite.run.recovery.workers.job_watch import QUIET_SECONDS_MIN
from jepsen_lite.workload.backlog import Backlog


class LostJobs:
    """Continues the latest wait of *background*."""

    def __init__(self, background: Background) -> None:
        self._background, self._first = background, background.progress.jobs
        self._left: frozenset[Hashable] = frozenset()
        self._changed_at = 0.0
        self.credit_seconds = 0.0
        """The length of the first wait, once this one has ended because of it."""

    async def is_futile(self, waited: float) -> bool:
        """Return whether final reads that have *waited* that long need not wait any longer.

        The workers first get some quiet time, because the load may have starved those jobs.
        A worker that seems stuck gets the whole wait, and so do the jobs of a crashed node.
        """
        background, first = self._background, self._first
        if not first.abandoned() or background.progress.stuck or background.cluster.unexpected_ends:
            return False
        async with background.reader:
            if not isinstance(backlog := await background.reader.read(), Backlog):
                return False
        if backlog.outstanding != self._left:
            self._left, self._changed_at = backlog.outstanding, waited
        is_quiet = waited - self._changed_at >= max(QUIET_SECONDS_MIN, 2 * self._changed_at)
        has_had_time = first.waited + waited >= first.within + QUIET_SECONDS_MIN
        are_all_abandoned = bool(self._left) and self._left <= first.abandoned()
        is_futile = is_quiet and has_had_time and are_all_abandoned
        self.credit_seconds = first.waited if is_futile else 0.0
        return is_futile
