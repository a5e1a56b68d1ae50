"""Wait for the evidence that the clients' requests give: writes, and a series of successes.

The waits return what they saw, and `recovery.diagnosis` says what that means.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from contextlib import nullcontext
from itertools import chain
from typing import Final, NamedTuple

from jepsen_lite.nemeses.gate import await_patiently
from jepsen_lite.nemeses.observer import Look
from jepsen_lite.run.recovery.observations import Unrecovered, Writes
from jepsen_lite.run.recovery.statistics.samples import Result, share_of
from jepsen_lite.run.recovery.statistics.series import BRIEF_SERIES, CLOSE_SERIES, LONGEST_SERIES
from jepsen_lite.run.recovery.waits.clock import Clock
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.support.clock import seconds
from jepsen_lite.workload.activity import ATTEMPTS

BRIEF_SECONDS: Final = 0.5
"""How long a brief look waits for its series, if no request fails."""

TURN_SECONDS: Final = 1.0
"""Each kind of operation has had its turn after this long, or after `CLOSE_SERIES` requests."""


class Goal(NamedTuple):
    """Each node must serve a *series* of requests, or else fail none for *seconds*."""

    series: int
    seconds: float


class Requests:
    """One *look* at the requests, at a gate whose time is kept by *clock*."""

    def __init__(self, monitors: Monitors, clock: Clock, look: Look) -> None:
        self._monitors, self._clock, self._look = monitors, clock, look

    async def await_writes(self, within: float) -> Writes:
        """Wait for a write. A full look wants all writers, and every kind of operation."""
        cluster, activity = self._monitors.cluster, self._monitors.activity
        since_ns, completed = cluster.now(), activity.completed
        is_full = self._look is Look.FULL
        wanted = max(1 if activity.writes else 0, self._monitors.writers if is_full else 0)

        def is_shown() -> bool:
            has_writers = len(activity.writers_since(since_ns)) >= wanted
            return has_writers and (not is_full or self._has_every_kind(since_ns, completed))

        # In the end, a system that cannot meet the usual timeouts is late.
        keeps_timeouts = is_full and not self._clock.is_second_wait
        extend = nullcontext if keeps_timeouts else self._monitors.workload.extension.granted
        await await_patiently(cluster, is_shown, within, extend)
        return self._writes_since(since_ns, wanted)

    async def await_series(self, unless: Callable[[], bool], within: float) -> Unrecovered | None:
        """Wait until every node has recovered, *unless* that no longer matters.

        Return what was seen if the time ran out first.
        """
        monitors, goal = self._monitors, self._goal()
        cluster, reliability = monitors.cluster, monitors.reliability
        begin_ns = cluster.now()

        def is_decided() -> bool:
            if reliability.unrecovered(goal.series):
                return unless()
            has_waited = seconds(cluster.now() - begin_ns) >= goal.seconds
            return has_waited or reliability.has_series(goal.series)

        if await self._until(is_decided, within):
            return None
        writes = self._writes_since(self._clock.begin_ns, monitors.writers - len(cluster.damaged))
        return Unrecovered(tuple(reliability.unrecovered(goal.series)), writes)

    def _goal(self) -> Goal:
        clock = self._clock
        if self._look is Look.FULL and self._monitors.reliability.has_relapsed:
            return Goal(LONGEST_SERIES, clock.moment)  # Rare errors slip through a shorter one.
        if self._look is Look.BRIEF and not clock.is_second_wait:
            return Goal(BRIEF_SERIES, min(BRIEF_SECONDS, clock.moment))
        return Goal(CLOSE_SERIES, clock.moment)

    async def _until(self, condition: Callable[[], bool], within: float) -> bool:
        """Wait like `cluster.until`. Only the start of the first wait has the usual timeouts."""
        cluster, clock = self._monitors.cluster, self._clock
        begin_ns, with_usual_timeouts = cluster.now(), min(within, clock.moment)
        if clock.is_second_wait:  # A node that recovers just in time must get to show it.
            within, with_usual_timeouts = within + clock.moment, 0
        if await cluster.until(condition, with_usual_timeouts):
            return True
        with self._monitors.workload.extension.granted():  # A node that is only slow then responds.
            return await cluster.until(condition, within - seconds(cluster.now() - begin_ns))

    def _has_every_kind(self, since_ns: int, completed: int) -> bool:
        """Return whether each kind of operation has been handled again, or is steadily refused.

        The wait began at *since_ns*, when so many requests had *completed*.
        """
        activity, waited = self._monitors.activity, seconds(self._monitors.cluster.now() - since_ns)
        if activity.completed < completed + CLOSE_SERIES and waited < TURN_SECONDS:
            return False
        steadily_unhandled = set(activity.stuck_since(since_ns, attempts=CLOSE_SERIES))
        refused = steadily_unhandled - self._failed_kinds(since_ns)
        return refused.issuperset(activity.stuck_since(since_ns, attempts=1))

    def _writes_since(self, since_ns: int, writers_wanted: int) -> Writes:
        activity = self._monitors.activity
        return Writes(
            writers_wanted=writers_wanted,
            writers=frozenset(activity.writers_since(since_ns)),
            all_writers=frozenset(activity.writers_since(0)),
            has_stuck_kind=bool(activity.stuck_since(since_ns)),
            failed_kinds=self._failed_kinds(since_ns) if self._look is Look.FULL else frozenset(),
            may_be_stale_connections=self._may_be_stale_connections(),
        )

    def _may_be_stale_connections(self) -> bool:
        reliability = self._monitors.reliability
        failed = Counter({node: share_of(own).failed for node, own in reliability.samples.items()})
        return failed.total() > 0 and failed <= reliability.connections

    def _failed_kinds(self, since_ns: int) -> frozenset[str]:
        """Return the kinds of operation that are stuck, and not only because they are refused."""
        if not (stuck := self._monitors.activity.stuck_since(since_ns)):
            return frozenset()
        failed = Counter(
            one.request.f
            for one in chain(*self._monitors.reliability.samples.values())
            if one.sent_ns >= since_ns and one.result in Result.FAILED
        )
        return frozenset(kind for kind in stuck if failed[kind] >= ATTEMPTS)
