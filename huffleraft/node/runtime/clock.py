"""A node's clock, and the alarm that wakes the main loop at its next deadline."""

from __future__ import annotations

import time
from collections.abc import Callable

from huffleraft.driver.timers import NEVER, now
from huffleraft.node.ports import Clock
from huffleraft.node.runtime.wakeup import Wakeup

_SHORTEST_SLEEP = 0.001
"""The alarm's minimum sleep, in seconds.

uvloop rounds a shorter sleep down to zero, which would cause a busy-wait.
"""

_LONGEST_SLEEP = 1.0
"""The alarm's maximum sleep, in seconds. After each sleep, the alarm checks the node's clock.

The event loop's clock may stop while the computer is suspended, but the node's clock keeps running.
A single long sleep could therefore end far too late.
"""


class Alarm:
    """Wakes a node's main loop when its earliest deadline arrives.

    A deadline moves later far more often than it moves earlier, because every heartbeat resets the
    election timer. To save work, the alarm does not react when a deadline moves later. It sleeps
    until the earliest time that was passed to `set`. It then calls *next_due* to get the current
    deadline, and goes back to sleep if that deadline is still in the future.
    """

    def __init__(self, clock: Clock, wakeup: Wakeup, next_due: Callable[[], float]) -> None:
        self._clock = clock
        self._wakeup = wakeup
        self._next_due = next_due
        self._due = NEVER
        self._set = Wakeup()

    def set(self, due: float) -> None:
        """Set the alarm for the time *due*, unless it is already set for an earlier time."""
        if due < self._due:
            self._due = due
            self._set.set()

    async def run(self) -> None:
        """Wake the main loop at each deadline, until this task is cancelled."""
        while True:
            now = self._clock.now()
            if self._due <= now:
                self._due = self._next_due()
            if self._due <= now:
                self._due = NEVER
                self._wakeup.set()
                await self._set.wait()
            else:
                await self._set.wait(min(max(self._due - now, _SHORTEST_SLEEP), _LONGEST_SLEEP))


class BoottimeClock:
    """A monotonic clock that, where possible, keeps running while the computer is suspended.

    Suppose that a leader's computer is suspended for a minute. When it resumes, the leader must see
    that its timers have expired before it answers any request (obligation O4).

    On Linux, ``CLOCK_BOOTTIME`` keeps running during suspend. The monotonic clock of macOS stops,
    and we do not know how other systems behave. If the clock may stop, the node must refuse lease
    reads, because their safety depends on measuring time. Guarantees that depend only on messages
    still hold.
    """

    runs_in_sleep: bool = hasattr(time, "CLOCK_BOOTTIME")
    """Whether this system has a clock that keeps running while the computer is suspended."""

    now = staticmethod(now)
