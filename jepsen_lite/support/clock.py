"""The clock of a run, which puts its history, faults and status samples on one time axis."""

from __future__ import annotations

import time


class RunClock:
    """A monotonic clock that starts at zero.

    `wall_ns` is the Unix time, in nanoseconds, at which the clock started.
    """

    def __init__(self) -> None:
        self.wall_ns = time.time_ns()
        self._origin = time.monotonic_ns()

    def now(self) -> int:
        """Return the nanoseconds since the run began."""
        return time.monotonic_ns() - self._origin


def seconds(nanoseconds: int) -> float:
    """Convert *nanoseconds* to seconds."""
    return nanoseconds / 1e9
