"""The clocks of a simulated machine: a monotonic one that drifts, and a wall clock that jumps."""

from __future__ import annotations

import random
from typing import Final

START_TIME: Final = 1_800_000_000
"""The wall-clock time at which every simulation starts, as a Unix timestamp."""

UPTIME_SECONDS_MAX: Final = 100_000.0
"""The maximum uptime of a machine when the simulation starts."""

WALL_ERROR_SECONDS: Final = 3_600.0
"""The maximum error of a machine's wall clock, in either direction."""

JUMP_SECONDS: Final = 10.0
"""The interval between random jumps of a machine's wall clock."""


class MachineClock:
    """The monotonic clock and the wall clock of one simulated machine.

    The clocks of any two machines differ in speed by at most the fraction *drift*.
    """

    def __init__(self, drift: float) -> None:
        rng = random.Random()
        self._rate = rng.uniform(1 - drift / 2, 1 + drift / 2)
        self._offset = rng.uniform(0, UPTIME_SECONDS_MAX)
        self._seed = rng.getrandbits(64)

    def local_time(self, seconds: float) -> float:
        """Convert *seconds* from the simulation's reference time to this monotonic clock's time."""
        return self._offset + self._rate * seconds

    def true_time(self, local: float) -> float:
        """Convert *local* from this monotonic clock's time to the simulation's reference time.

        One nanosecond is added to the result, so that rounding never makes a timer fire early.
        """
        return (local - self._offset) / self._rate + 1e-9

    def wall(self, seconds: float) -> float:
        """Convert *seconds* from the simulation's reference time to this machine's Unix time.

        The result includes a random error, which changes every `JUMP_SECONDS`.
        """
        rng = random.Random(f"{self._seed} {seconds // JUMP_SECONDS}")
        return START_TIME + seconds + rng.uniform(-WALL_ERROR_SECONDS, WALL_ERROR_SECONDS)

    def set_rate(self, rate: float, seconds: float) -> None:
        """Make the monotonic clock run at a new *rate*, without changing its current reading.

        *seconds* is the simulation's reference time at the moment of the change.
        """
        self._offset += (self._rate - rate) * seconds
        self._rate = rate
