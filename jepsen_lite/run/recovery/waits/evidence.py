"""The waits at one gate, for each kind of evidence in turn."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import NamedTuple

from jepsen_lite.nemeses.observer import Look
from jepsen_lite.run.recovery.diagnosis import (
    problem_of_nodes,
    problem_of_series,
    problem_of_work,
    problem_of_writes,
)
from jepsen_lite.run.recovery.judgement import gets_second_wait
from jepsen_lite.run.recovery.observations import GateWait, OtherCauses, Writes
from jepsen_lite.run.recovery.problem import Lack, Problem, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.waits.clock import Clock
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.run.recovery.waits.requests import Requests
from jepsen_lite.run.recovery.workers.unfinished import JobsOverdue, WorkersIdle


class Evidence(NamedTuple):
    """One thing that a gate waits for."""

    wait: Callable[[float], Awaitable[Problem | None]]
    """Waits for up to some seconds, and returns what is still missing."""
    needs_help: Callable[[], bool] = lambda: True
    """Returns whether the operator should step in, if it is missing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GateWaiter:
    """Takes one *look* at the system, in the time that *clock* allows."""

    monitors: Monitors
    settings: Settings
    clock: Clock
    look: Look
    may_pause: bool
    """Whether a node may be paused to find out whether it is a relay."""
    is_excused: Callable[[], bool]
    """Returns whether the run already reports a failed node, so that it needs no evidence."""
    announce_second_wait: Callable[[str], None]

    async def wait(self, when: str) -> GateWait:
        """Wait for each kind of evidence in turn. They share the first wait, and the second."""
        clock, reliability = self.clock, self.monitors.reliability
        before_second_wait = None
        after_only_wait: list[Problem] = []
        after_second_wait: list[Problem] = []
        for evidence in self._kinds_of_evidence():
            problem = await self._attend(evidence)
            if problem and self._may_wait_again(problem):
                before_second_wait = problem
                if problem.state >= State.LATE or reliability.is_failing():
                    self.announce_second_wait(f"{when}, {problem.text}")
                clock.begin_second_wait()
                problem = await self._attend(evidence)
            if problem:
                (after_second_wait if clock.is_second_wait else after_only_wait).append(problem)
            # Jobs may be unfinished only because requests fail, so those are still examined.
            if self.is_excused() or (problem and problem.lack is not Lack.WORK):
                break
        return GateWait(
            when=when,
            after_only_wait=tuple(after_only_wait),
            before_second_wait=before_second_wait,
            after_second_wait=tuple(after_second_wait),
            had_second_wait=clock.is_second_wait,
            shortfalls=() if self.is_excused() else reliability.shortfalls(clock.due_ns),
            nodes_stayed_up=self._nodes_stay_up(),
        )

    def _kinds_of_evidence(self) -> tuple[Evidence, ...]:
        return (
            Evidence(self._await_writes),
            Evidence(self._await_nodes),
            Evidence(self._await_work),
            Evidence(self._await_series, needs_help=self._is_failing_in_first_wait),
        )

    def _may_wait_again(self, problem: Problem) -> bool:
        has_exits, is_first = self._other_causes().has_exits, not self.clock.is_second_wait
        return is_first and gets_second_wait(problem, self.settings, has_exits=has_exits)

    async def _attend(self, evidence: Evidence) -> Problem | None:
        """Wait for *evidence*. If the operator steps in, the clock starts again."""
        operator, clock = self.monitors.cluster.operator, self.clock
        calls = operator.calls

        def last_wait() -> float:
            return clock.left() if operator.calls == calls else clock.restart()

        return await operator.attend(evidence.wait, clock.left(), evidence.needs_help, last_wait)

    async def _await_writes(self, within: float) -> Problem | None:
        writes = await Requests(self.monitors, self.clock, self.look).await_writes(within)
        return self._problem_of_writes(writes)

    async def _await_nodes(self, within: float) -> Problem | None:
        unready = await self.monitors.readiness.await_recovery(within, self.clock)
        if unready is None or self.is_excused():
            return None
        return problem_of_nodes(unready, self._other_causes())

    async def _await_work(self, within: float) -> Problem | None:
        is_last = self.clock.is_used_up_by(within)
        try:
            await self.monitors.background.wait(within, is_last=is_last, may_pause=self.may_pause)
        except (JobsOverdue, WorkersIdle) as failure:
            return problem_of_work(failure)
        return None

    async def _await_series(self, within: float) -> Problem | None:
        requests = Requests(self.monitors, self.clock, self.look)
        if (unrecovered := await requests.await_series(self._has_seen_enough, within)) is None:
            return None
        problem = self._problem_of_writes(unrecovered.writes)
        return problem or problem_of_series(unrecovered.nodes, self.clock.seconds)

    def _problem_of_writes(self, writes: Writes) -> Problem | None:
        """Return what *writes* lack, with the clients' latest error."""
        problem = problem_of_writes(writes, self._other_causes(), self.clock.seconds)
        return problem and replace(problem, text=self.monitors.activity.explain(problem.text))

    def _other_causes(self) -> OtherCauses:
        return OtherCauses.of(self.monitors.cluster)

    def _is_failing_in_first_wait(self) -> bool:
        return not self.clock.is_second_wait and self.monitors.reliability.is_failing()

    def _has_seen_enough(self) -> bool:
        """Return whether more requests could not change the verdict.

        If a control cluster follows, it needs all of them.
        """
        if self.is_excused():
            return True
        if self.settings.has_control or not self.clock.is_second_wait:
            return False
        reliability = self.monitors.reliability
        shortfalls = reliability.shortfalls(self.clock.due_ns)
        broken = {node for one in shortfalls if one.state is State.BROKEN for node in one.evidence}
        return bool(broken) and broken.issuperset(reliability.unrecovered())

    def _nodes_stay_up(self) -> bool:
        """Return whether each node runs or is allowed to exit, and none has crashed of late."""
        cluster = self.monitors.cluster
        are_up = {*cluster.running(), *cluster.supervisor.excused}.issuperset(cluster.nodes)
        return are_up and not cluster.supervisor.unstable()
