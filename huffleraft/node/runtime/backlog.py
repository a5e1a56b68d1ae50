"""Estimates how long a node needs to apply the entries that it knows to be committed."""

from __future__ import annotations

from huffleraft.core import LogIndex


class Backlog:
    """Measures the speed of the state machine while it is busy, over at least *period* seconds.

    The time of single commands would not do, because they share the event loop with other work.
    """

    def __init__(self, period: float) -> None:
        self._period = period
        self.seconds = 0.0
        """The latest estimate."""
        # The start of the current measurement.
        self._began = 0.0
        self._applied: LogIndex = 0
        self._committed: LogIndex = 0

    def measure(self, now: float, applied: LogIndex, committed: LogIndex) -> None:
        """Update `seconds`. The state machine has reached *applied*, and must reach *committed*."""
        elapsed, progress = now - self._began, applied - self._applied
        if applied >= self._committed:  # it may have been idle since
            self.seconds = 0.0
        elif elapsed < self._period:
            return
        elif not progress:
            self.seconds = max(self.seconds, elapsed)
            return
        else:
            self.seconds = (committed - applied) * elapsed / progress
        self._began, self._applied, self._committed = now, applied, committed
