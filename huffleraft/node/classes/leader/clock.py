"""The cluster's time, which `At.time` reports."""

from __future__ import annotations

from huffleraft.core.types import Term


class LeaderClock:
    """The clock that a leader uses to assign a time to each command.

    In each new term, the clock continues from the time of the last applied command.
    """

    def __init__(self) -> None:
        self._term: Term = 0
        self._ahead = 0.0

    def at(self, applied: float, term: Term, now: float) -> float:
        """Convert the local time *now* to the cluster's time, which is at least *applied*."""
        if term != self._term or now + self._ahead < applied:
            self._term, self._ahead = term, applied - now
        return now + self._ahead
