"""Wait for the evidence that the clients' requests give: writes, and a series of successes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass, replace
from itertools import chain

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.nemeses.gate import WritesStopped, await_patiently
from jepsen_lite.nemeses.observer import Look
from jepsen_lite.run.health.judgement import Clock, Judgement, State
from jepsen_lite.run.health.reliability import CLOSE_SERIES, Reliability
from jepsen_lite.run.health.samples import FEW, Result, Share
from jepsen_lite.run_checks.record import Symptom
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names
from jepsen_lite.workload.activity import ATTEMPTS, Activity
from jepsen_lite.workload.clients.target_client import Extension


@dataclass(frozen=True)
class Requests:
    """One *look* at the *activity*. Before the faults, *writers* nodes accepted writes."""

    cluster: BaseCluster
    activity: Activity
    reliability: Reliability
    extension: Extension
    writers: int
    clock: Clock
    look: Look

    async def await_writes(self, within: float) -> Judgement | None:
        """Wait for a write. A full look wants all writers, and every kind of operation."""
        cluster, activity, is_full = self.cluster, self.activity, self.look is Look.FULL
        since_ns, goal = cluster.now(), activity.completed + CLOSE_SERIES
        writers = max(self.writers * is_full, min(1, activity.writes))

        def has_every_kind() -> bool:
            has_tried = activity.completed >= goal or seconds(cluster.now() - since_ns) >= 1
            refused = {*activity.stuck_since(since_ns, CLOSE_SERIES)} - self._failed_kinds(since_ns)
            return has_tried and refused.issuperset(activity.stuck_since(since_ns, 1))

        def is_shown() -> bool:
            has_writers = len(activity.writers_since(since_ns)) >= writers
            return has_writers and (not is_full or has_every_kind())

        # In the end, a system that cannot meet the usual timeouts is late.
        extend = (
            nullcontext if is_full and not self.clock.is_second_wait else self.extension.granted
        )
        await await_patiently(cluster, is_shown, within, extend)
        return self._judge_writes(since_ns, writers)

    async def await_series(self, unless: Callable[[], bool], within: float) -> Judgement | None:
        """Wait until no node is a suspect. Only later requests can tell whether one is late."""
        cluster, reliability, clock = self.cluster, self.reliability, self.clock
        series, enough, begin_ns = CLOSE_SERIES, clock.moment, cluster.now()
        if clock.is_second_wait:
            within += clock.moment  # A node that recovers just in time must get to show it.
        elif self.look is Look.BRIEF:
            series, enough = FEW, min(0.5, clock.moment)

        def is_decided() -> bool:
            if reliability.suspects(series):
                return unless()
            return reliability.has_series(series) or seconds(cluster.now() - begin_ns) >= enough

        if await cluster.until(
            is_decided, 0 if clock.is_second_wait else min(within, clock.moment)
        ):
            return None
        with self.extension.granted():  # A node that is only slow then responds.
            if await cluster.until(is_decided, within - seconds(cluster.now() - begin_ns)):
                return None
        nodes = join_names(reliability.suspects(series), "and")
        doubt = Judgement(
            State.CANNOT_TELL, f"requests still failed at {nodes} after {clock.seconds:g} s"
        )
        return self._judge_writes(clock.begin_ns, self.writers - len(cluster.damaged)) or doubt

    def _judge_writes(self, since_ns: int, writers: int) -> Judgement | None:
        activity, samples = self.activity, self.reliability.samples
        now, ever = activity.writers_since(since_ns), activity.writers_since(0)
        found = Judgement(State.BROKEN, symptom=Symptom.SERVICE)
        if writers > 0 and not now:
            # A request that is handled but fails, such as a compare-and-set, proves nothing.
            state = State.BROKEN if activity.stuck_since(since_ns) else State.LATE
            found, what = Judgement(state, error=WritesStopped), "no write succeeded"
        elif len(now) < writers:
            what = f"only {', '.join(sorted(now))} accepted writes, instead of {writers} nodes,"
            if len(ever) == writers:  # So the others are not standbys.
                found = Judgement(State.BROKEN, nodes=tuple(sorted(ever - now)))
        elif self.look is Look.FULL and (kinds := sorted(self._failed_kinds(since_ns))):
            what = f"the system handled no {' and no '.join(kinds)}"
        else:
            return None
        failed = Counter({node: Share.of(samples[node]).failed for node in samples})
        if self.cluster.damaged or (failed.total() and failed <= self.reliability.connections):
            found = replace(found, state=State.LATE)
        return replace(found, problem=activity.explain(f"{what} for {self.clock.seconds:g} s"))

    def _failed_kinds(self, since_ns: int) -> set[str]:
        """Return the kinds of operation that are stuck, and not only because they are refused."""
        stuck = self.activity.stuck_since(since_ns)
        samples = chain(*self.reliability.samples.values()) if stuck else ()
        failed = Counter(
            one.request.f
            for one in samples
            if one.sent_ns >= since_ns and one.result in Result.FAILED
        )
        return {kind for kind in stuck if failed[kind] >= ATTEMPTS}
