"""Spare the final reads a whole wait for jobs that the run has already awaited in vain."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final

from jepsen_lite.run.recovery.workers.background import Background
from jepsen_lite.run.recovery.workers.job_watch import QUIET_SECONDS_MIN

QUIET_FACTOR: Final = 2
"""The jobs that are left must stay the same for this many times as long as they were changing."""


class LostJobs:
    """Continues the latest wait of *background*. Times are in seconds of the final reads."""

    def __init__(self, background: Background) -> None:
        self._background, self._first = background, background.record.progress.jobs
        self._left: frozenset[Hashable] = frozenset()
        """The jobs that were outstanding at the latest read."""
        self._changed_at = 0.0
        """When `_left` last changed."""
        self._read_at = 0.0

    @property
    def credit_seconds(self) -> float:
        """The length of the first wait, if this one has ended because of it."""
        return self._first.waited if self._are_lost() else 0.0

    async def is_futile(self, waited: float) -> bool:
        """Return whether final reads that have *waited* that long need not wait any longer.

        A worker that seems stuck gets the whole wait, and so do the jobs of a crashed node.
        """
        background = self._background
        needs_whole_wait = background.record.progress.stuck or background.cluster.unexpected_ends
        if needs_whole_wait or not self._first.abandoned():
            return False
        if (backlog := await background.backlog()) is None:
            return False
        self._read_at = waited
        if backlog.outstanding != self._left:
            self._left, self._changed_at = backlog.outstanding, waited
        return self._are_lost()

    def _are_lost(self) -> bool:
        """Return whether only abandoned jobs were left at the latest read.

        The workers first get some quiet time, because the load may have starved those jobs.
        """
        first, quiet = self._first, self._read_at - self._changed_at
        is_quiet = quiet >= max(QUIET_SECONDS_MIN, QUIET_FACTOR * self._changed_at)
        has_had_time = first.waited + self._read_at >= first.within + QUIET_SECONDS_MIN
        return is_quiet and has_had_time and bool(self._left) and self._left <= first.abandoned()
