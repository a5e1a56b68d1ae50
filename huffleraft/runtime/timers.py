"""Time for a node: its clock, the core's timers as deadlines on it, and the alarm.

A timer is a number, and resetting it stores another: no callback to cancel, no race between a
task that fires and one that resets.  What is due is asked for, one timer at a time and earliest
first, so a timer that an earlier expiry resets or cancels is never delivered (obligation O4).
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from huffleraft.core.types import Timer
from huffleraft.ports import Clock, Dice
from huffleraft.runtime.wakeup import Wakeup
from huffleraft.settings import NodeSettings

NEVER = math.inf
"""The deadline of what is not awaited."""


def duration(timer: Timer, settings: NodeSettings, dice: Dice, *, alone: bool) -> float:
    """How long *timer* runs, in seconds.

    Stickiness lasts equally long everywhere, an election timeout at least as long, and a lease
    shorter by more than the clocks' drift over it (O5).  A server that is the only voter has nobody
    to wait for and nobody to depose: it runs at once.
    """
    if timer is Timer.HEARTBEAT:
        return settings.heartbeat
    if timer is Timer.CHECK_QUORUM:
        return settings.check_quorum
    if timer is Timer.TRANSFER:
        return settings.transfer
    if timer is Timer.LEASE:
        return settings.lease
    if alone:
        return 0.0
    if timer is Timer.STICKINESS:
        return settings.stickiness
    return dice(settings.election_min, settings.election_max)


class Timers:
    """When each running timer falls due."""

    __slots__ = ("_deadlines", "_duration", "next_due")

    def __init__(self, duration_of: Callable[[Timer], float]) -> None:
        self._deadlines: dict[Timer, float] = {}
        self._duration = duration_of
        self.next_due = NEVER
        """When the first timer falls due; `NEVER` if none runs."""

    def reset(self, timer: Timer, now: float) -> None:
        """Start *timer* afresh from *now*; an expiry not yet delivered is void."""
        before = self._deadlines.get(timer)
        self._deadlines[timer] = due = now + self._duration(timer)
        if due <= self.next_due:
            self.next_due = due
        elif before == self.next_due:
            self.next_due = min(self._deadlines.values())

    def due(self, timer: Timer) -> float:
        """When *timer* falls due; `NEVER` if it does not run."""
        return self._deadlines.get(timer, NEVER)

    def hasten(self, timer: Timer, due: float) -> None:
        """Let *timer* fall *due* then, if it runs and would later."""
        if due < self.due(timer) < NEVER:
            self._deadlines[timer] = due
            self.next_due = min(self.next_due, due)

    def cancel(self, timer: Timer) -> None:
        """Stop *timer*; an expiry not yet delivered is void."""
        self._end(timer)

    def _end(self, timer: Timer) -> None:
        if self._deadlines.pop(timer, None) == self.next_due:
            self.next_due = min(self._deadlines.values(), default=NEVER)

    def take_due(self, now: float) -> Timer | None:
        """Stop and return the timer that fell due first, if any has by *now*."""
        if self.next_due > now:
            return None
        timer = min(self._deadlines, key=self._deadlines.__getitem__)
        self._end(timer)
        return timer


_SHORTEST_SLEEP = 0.001
"""Seconds.  uvloop would round less to none, and the alarm would look until it is time."""

_LONGEST_SLEEP = 1.0
"""Seconds.  The loop's own clock may stand still while the machine sleeps, and ours does not."""


class Alarm:
    """Wakes a node's main loop when the earliest time that it was set to has come.

    Deadlines move later far more often than earlier: every heartbeat puts an election off.  So the
    alarm does not follow them.  It goes off at the earliest time it was ever set to, and is set
    anew if by *next_due* nothing is to be done yet.
    """

    def __init__(self, clock: Clock, wakeup: Wakeup, next_due: Callable[[], float]) -> None:
        self._clock = clock
        self._wakeup = wakeup
        self._next_due = next_due
        self._due = NEVER
        self._set = Wakeup()

    def set(self, due: float) -> None:
        """Go off at *due*, or earlier if it was set to an earlier time since it last did."""
        if due < self._due:
            self._due = due
            self._set.set()

    async def run(self) -> None:
        """Go off whenever it is time, until cancelled."""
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
    """Seconds since the machine booted, sleep included where the system can tell.

    A leader that was suspended for a minute must find, when it wakes, that its timers are due,
    before it answers anybody (obligation O4).  Linux has such a clock, ``CLOCK_BOOTTIME``; macOS's
    monotonic clock stands still in sleep, and elsewhere we do not know.  Where there is none,
    everything that rests on messages still holds, but nothing may rest on time alone (leases are
    to be refused).
    """

    runs_in_sleep: bool = hasattr(time, "CLOCK_BOOTTIME")
    """Whether this system has a clock that runs while the machine sleeps."""

    if runs_in_sleep:

        def now(self) -> float:
            """The time, in seconds; it never goes back."""
            return time.clock_gettime(time.CLOCK_BOOTTIME)

    else:

        def now(self) -> float:
            """The time, in seconds; it never goes back, and may stand still in sleep."""
            return time.monotonic()
