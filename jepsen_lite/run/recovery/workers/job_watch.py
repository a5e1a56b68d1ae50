"""Follow the jobs that were outstanding when a gate began."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from math import inf
from typing import Final

from jepsen_lite.workload.backlog import Backlog

STALL_SHARE: Final = 1 / 3
"""Jobs have stalled if none of them was finished in this last share of the time limit."""

QUIET_SECONDS_MIN: Final = 5.0
"""A shorter pause says nothing about the workers, because clients slow down during a backlog."""

SHRINKING_FACTOR: Final = 2
"""A backlog that is shrinking gets this many times the time limit."""


class JobWatch:
    """Compares each backlog with the first one. The jobs have *within* seconds.

    All times are in seconds since the wait began. Only `note` changes the attributes.
    """

    def __init__(self, within: float) -> None:
        self.within = within
        self._latest: Backlog | None = None
        self._shrank_at = -inf
        """When an awaited job was last seen to finish."""
        self.waited = 0.0
        """The time of the latest backlog."""
        self.awaited: frozenset[Hashable] = frozenset()
        """The jobs of the first backlog that are still outstanding."""
        self.finished_at: float | None = None
        """When any job was last seen to finish."""
        self.workers: set[str] = set()
        """The nodes that have finished a job since the first backlog."""
        self.finished = 0
        """How many jobs have been finished since then."""

    @property
    def by_node(self) -> Mapping[str, int]:
        """How many jobs each node has finished in the whole run."""
        return self._latest.by_node if self._latest else {}

    @property
    def total(self) -> int:
        """How many jobs have been finished in the whole run."""
        return self._latest.finished if self._latest else 0

    @property
    def was_read(self) -> bool:
        """Whether there has been any backlog."""
        return self._latest is not None

    def note(self, backlog: Backlog, waited: float) -> None:
        """Note the *backlog* after *waited* seconds."""
        before, self._latest, self.waited = self._latest, backlog, waited
        if before is None:
            self.awaited = backlog.outstanding
            return
        if not self.awaited <= backlog.outstanding:
            self.awaited &= backlog.outstanding
            self._shrank_at = waited
        if backlog.finished > before.finished:
            self.finished_at = waited
            self.finished += backlog.finished - before.finished
        counts = backlog.by_node.items()
        self.workers.update(node for node, count in counts if count > before.by_node.get(node, 0))

    def is_shrinking(self, waited: float) -> bool:
        """Return whether some awaited jobs are left, and others were finished recently."""
        return bool(self.awaited) and waited - self._shrank_at < STALL_SHARE * self.within

    def is_moving(self, waited: float) -> bool:
        """Return whether any job was finished recently."""
        quiet = max(STALL_SHARE * self.within, QUIET_SECONDS_MIN)
        return self.finished_at is not None and waited - self.finished_at < quiet

    def is_overdue(self, waited: float) -> bool:
        """Return whether to give up after *waited* seconds."""
        return waited >= self.within * (SHRINKING_FACTOR if self.is_shrinking(waited) else 1)

    def abandoned(self) -> frozenset[Hashable]:
        """Return the awaited jobs, if none of them was finished for most of the time limit."""
        has_stalled = self.waited - self._shrank_at >= (1 - STALL_SHARE) * self.within
        return self.awaited if has_stalled else frozenset()
