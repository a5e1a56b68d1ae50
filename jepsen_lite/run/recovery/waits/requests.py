"""Wait for the evidence that the clients' requests give: writes, and a series of successes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from itertools import chain
from typing import Final

from jepsen_lite.nemeses.gate import WritesStopped, await_patiently
from jepsen_lite.nemeses.observer import Look
from jepsen_lite.run.recovery.problem import Problem, State
from jepsen_lite.run.recovery.statistics.samples import Result, Share
from jepsen_lite.run.recovery.statistics.series import BRIEF_SERIES, CLOSE_SERIES, LONGEST_SERIES
from jepsen_lite.run.recovery.waits.clock import Clock
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.run_checks.record import Symptom
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names
from jepsen_lite.workload.activity import ATTEMPTS

BRIEF_SECONDS: Final = 0.5
"""How long a brief look waits for its series, if no request fails."""


class Requests:
    """One *look* at the requests, at a gate whose time is kept by *clock*."""

    def __init__(self, monitors: Monitors, clock: Clock, look: Look) -> None:
        self._cluster, self._activity = monitors.cluster, monitors.activity
        self._reliability, self._writers = monitors.reliability, monitors.writers
        self._extend_timeouts = monitors.workload.extension.granted
        self._clock, self._look = clock, look

    async def await_writes(self, within: float) -> Problem | None:
        """Wait for a write. A full look wants all writers, and every kind of operation."""
        activity, is_full = self._activity, self._look is Look.FULL
        since_ns, goal = self._cluster.now(), activity.completed + CLOSE_SERIES
        writers = 1 if activity.writes else 0
        if is_full:
            writers = max(writers, self._writers)

        def is_shown() -> bool:
            has_writers = len(activity.writers_since(since_ns)) >= writers
            return has_writers and (not is_full or self._has_every_kind(since_ns, goal))

        # In the end, a system that cannot meet the usual timeouts is late.
        keeps_timeouts = is_full and not self._clock.is_second_wait
        extend = nullcontext if keeps_timeouts else self._extend_timeouts
        await await_patiently(self._cluster, is_shown, within, extend)
        return self._missing_writes(since_ns, writers)

    async def await_series(self, unless: Callable[[], bool], within: float) -> Problem | None:
        """Wait until every node has recovered. Only later requests show whether one is late."""
        cluster, reliability, clock = self._cluster, self._reliability, self._clock
        series, enough, begin_ns = CLOSE_SERIES, clock.moment, cluster.now()
        if self._look is Look.FULL and reliability.has_relapsed:
            series = LONGEST_SERIES  # Rare errors would slip through a shorter one.
        if clock.is_second_wait:
            within += clock.moment  # A node that recovers just in time must get to show it.
        elif self._look is Look.BRIEF:
            series, enough = BRIEF_SERIES, min(BRIEF_SECONDS, clock.moment)

        def is_decided() -> bool:
            if reliability.unrecovered(series):
                return unless()
            return reliability.has_series(series) or seconds(cluster.now() - begin_ns) >= enough

        with_usual_timeouts = 0 if clock.is_second_wait else min(within, clock.moment)
        if await cluster.until(is_decided, with_usual_timeouts):
            return None
        with self._extend_timeouts():  # A node that is only slow then responds.
            if await cluster.until(is_decided, within - seconds(cluster.now() - begin_ns)):
                return None
        if problem := self._missing_writes(clock.begin_ns, self._writers - len(cluster.damaged)):
            return problem
        nodes = join_names(reliability.unrecovered(series), "and")
        return Problem(State.UNCLEAR, f"requests still failed at {nodes} after {clock.seconds:g} s")

    def _has_every_kind(self, since_ns: int, goal: int) -> bool:
        """Return whether each kind of operation has been handled again, or is steadily refused.

        Every kind has had its turn once *goal* requests have completed, or after a second.
        """
        activity = self._activity
        has_tried = activity.completed >= goal or seconds(self._cluster.now() - since_ns) >= 1
        refused = set(activity.stuck_since(since_ns, CLOSE_SERIES)) - self._failed_kinds(since_ns)
        return has_tried and refused.issuperset(activity.stuck_since(since_ns, 1))

    def _missing_writes(self, since_ns: int, writers: int) -> Problem | None:
        """Return a problem unless *writers* nodes have written, and no operation is stuck."""
        activity = self._activity
        now, ever = activity.writers_since(since_ns), activity.writers_since(0)
        if writers > 0 and not now:
            # A request that is handled but fails, such as a compare-and-set, proves nothing.
            state = State.BROKEN if activity.stuck_since(since_ns) else State.LATE
            problem = Problem(state, "no write succeeded", WritesStopped)
        elif len(now) < writers:
            text = f"only {', '.join(sorted(now))} accepted writes, instead of {writers} nodes,"
            if len(ever) == writers:  # So the others are not standbys.
                problem = Problem(State.BROKEN, text, nodes=tuple(sorted(ever - now)))
            else:
                problem = Problem(State.BROKEN, text, symptom=Symptom.SERVICE)
        elif self._look is Look.FULL and (kinds := sorted(self._failed_kinds(since_ns))):
            text = f"the system handled no {' and no '.join(kinds)}"
            problem = Problem(State.BROKEN, text, symptom=Symptom.SERVICE)
        else:
            return None
        if self._cluster.damaged or self._may_be_stale_connections():
            problem = replace(problem, state=State.LATE)
        text = activity.explain(f"{problem.text} for {self._clock.seconds:g} s")
        return replace(problem, text=text)

    def _may_be_stale_connections(self) -> bool:
        """Return whether requests have failed, but at no node more than it has connections."""
        samples = self._reliability.samples
        failed = Counter({node: Share.of(samples[node]).failed for node in samples})
        return failed.total() > 0 and failed <= self._reliability.connections

    def _failed_kinds(self, since_ns: int) -> set[str]:
        """Return the kinds of operation that are stuck, and not only because they are refused."""
        stuck = self._activity.stuck_since(since_ns)
        samples = chain(*self._reliability.samples.values()) if stuck else ()
        failed = Counter(
            one.request.f
            for one in samples
            if one.sent_ns >= since_ns and one.result in Result.FAILED
        )
        return {kind for kind in stuck if failed[kind] >= ATTEMPTS}
