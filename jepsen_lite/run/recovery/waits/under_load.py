"""Wait for a target to work while its clients run: between faults, and after the last one."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TypeAlias

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.gate import Gate, WorkUnfinished
from jepsen_lite.nemeses.inject import heal_all
from jepsen_lite.nemeses.observer import Look
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.judgement import doubts_at, ends_faults, gets_second_wait, judge
from jepsen_lite.run.recovery.observations import GateWait, OtherCauses, UnderLoad, Unseen
from jepsen_lite.run.recovery.problem import Problem, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.waits.clock import Clock, second_wait_notice
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.run.recovery.waits.requests import Requests
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.run.recovery.workers.unfinished import JobsOverdue, WorkersIdle
from jepsen_lite.run.stop import Stop, unless_stopped
from jepsen_lite.run.sweep.checkpoint import Unreadable
from jepsen_lite.run.sweep.sweep import SweepStopped
from jepsen_lite.run_checks.record import NoRecovery, StopCode, Symptom
from jepsen_lite.support.clock import seconds

Evidence: TypeAlias = Callable[[float], Awaitable[Problem | None]]
"""Waits for up to some seconds, and returns what is still missing."""


class TargetHealth:
    """The `Health` at each gate: the nodes must be ready, serve clients and do their other work.

    If *may_pause* is true, a node may be paused to find out whether it is a relay. *say* prints.
    """

    def __init__(
        self, monitors: Monitors, settings: Settings, say: Callable[[str], None], *, may_pause: bool
    ) -> None:
        self.monitors, self._cluster, self._settings = monitors, monitors.cluster, settings
        self._say, self._may_pause = say, may_pause
        self._clock = Clock(self._cluster.now, settings.recovery_seconds)
        self._has_lost_node = False
        self.gates: tuple[GateWait, ...] = ()
        """The gates at which anything was wrong."""
        self.excused_seconds = 0.0

    @property
    def had_second_wait(self) -> bool:
        """Whether the latest gate has used its second wait."""
        return self._clock.is_second_wait

    def announce_second_wait(self, problem: str) -> None:
        """Print that *problem* gets another wait."""
        self._say(second_wait_notice(problem))

    def has_doubts(self) -> bool:
        """Return whether a node has failed requests of late."""
        return not self._is_excused() and bool(self.monitors.reliability.unrecovered())

    async def require(self, when: str, look: Look, *, again: bool) -> None:
        """Wait for the system to work. Raise `ClusterNotReady` if the faults must end."""
        reliability, begin_ns = self.monitors.reliability, self._cluster.now()
        self._clock = self._clock.for_next_gate(again=again)
        gate = await self._wait(when, look)
        problem = judge(gate, self._settings)
        if problem.state is not State.WORKS:
            self.gates += (gate,)
        for doubt in doubts_at(gate, self._settings):
            reliability.tolerate(doubt.shortfall)
        if ends_faults(problem, self._settings):
            raise problem.error(problem.text)
        if problem.state >= State.LATE:
            self._has_lost_node = True
            self.monitors.background.record.unseen.add(problem.nodes, Unseen.ABSENT)
        elif problem.state is State.UNCLEAR and not problem.has_ended:  # Later gates will not wait.
            self.excused_seconds += seconds(self._cluster.now() - begin_ns)
        reliability.note_connections((await Traffic.of(self._cluster)).connections_behind())

    async def _wait(self, when: str, look: Look) -> GateWait:
        """Wait for each kind of evidence in turn. They share the first wait, and the second."""
        clock, reliability = self._clock, self.monitors.reliability
        requests = Requests(self.monitors, clock, look)
        series = partial(requests.await_series, self._has_seen_enough)
        before_second_wait = None
        after_only_wait: list[Problem] = []
        after_second_wait: list[Problem] = []
        for evidence in (requests.await_writes, self._await_nodes, self._await_work, series):
            attend = partial(self._attend, evidence, is_series=evidence is series)
            problem = await attend()
            if problem and self._may_wait_again(problem):
                before_second_wait = problem
                if problem.state >= State.LATE or reliability.is_failing():
                    self.announce_second_wait(f"{when}, {problem.text}")
                clock.begin_second_wait()
                problem = await attend()
            if problem:
                (after_second_wait if clock.is_second_wait else after_only_wait).append(problem)
            # Jobs may be unfinished only because requests fail, so those are still examined.
            if self._is_excused() or (problem and problem.error is not WorkUnfinished):
                break
        return GateWait(
            when=when,
            after_only_wait=tuple(after_only_wait),
            before_second_wait=before_second_wait,
            after_second_wait=tuple(after_second_wait),
            had_second_wait=clock.is_second_wait,
            shortfalls=() if self._is_excused() else reliability.shortfalls(clock.due_ns),
            nodes_stayed_up=self._nodes_stay_up(),
        )

    def _may_wait_again(self, problem: Problem) -> bool:
        has_exits = bool(self._cluster.unexpected_ends)
        is_first = not self._clock.is_second_wait
        return is_first and gets_second_wait(problem, self._settings, has_exits=has_exits)

    async def _attend(self, evidence: Evidence, *, is_series: bool) -> Problem | None:
        """Wait for *evidence*. If the operator steps in, the clock starts again."""
        operator, clock, calls = self._cluster.operator, self._clock, self._cluster.operator.calls

        def needs_help() -> bool:
            if not is_series:
                return True
            return not clock.is_second_wait and self.monitors.reliability.is_failing()

        def last_wait() -> float:
            return clock.left() if operator.calls == calls else clock.restart()

        return await operator.attend(evidence, clock.left(), needs_help, last_wait)

    async def _await_nodes(self, within: float) -> Problem | None:
        """Wait until the nodes are ready. One with a damaged disk is right to refuse."""
        unready = await self.monitors.readiness.await_recovery(within, self._clock)
        if unready is None or self._is_excused():
            return None
        return Problem(
            State.LATE if self._cluster.damaged else State.BROKEN,
            unready.text,
            ClusterNotReady,
            unready.nodes,
            unready.are_to_blame,
            symptom=None if unready.nodes else Symptom.SERVICE,
        )

    async def _await_work(self, within: float) -> Problem | None:
        """Wait for the jobs. If no worker is to blame, the final reads show if any is lost."""
        is_last = self._clock.is_used_up_by(within)
        try:
            await self.monitors.background.wait(within, is_last=is_last, may_pause=self._may_pause)
        except JobsOverdue as failure:
            state = State.BROKEN if failure.stuck else State.LATE
            return Problem(state, str(failure), WorkUnfinished, failure.stuck, are_to_blame=True)
        except WorkersIdle as failure:
            return Problem(
                State.BROKEN, str(failure), WorkUnfinished, failure.idle, True, Symptom.WORKER
            )
        return None

    def _has_seen_enough(self) -> bool:
        """Return whether more requests could not change the verdict.

        If a control cluster follows, it needs all of them.
        """
        if self._is_excused():
            return True
        if self._settings.has_control or not self._clock.is_second_wait:
            return False
        reliability = self.monitors.reliability
        shortfalls = reliability.shortfalls(self._clock.due_ns)
        broken = {node for one in shortfalls if one.state is State.BROKEN for node in one.evidence}
        return bool(broken) and broken.issuperset(reliability.unrecovered())

    def _nodes_stay_up(self) -> bool:
        """Return whether each node runs or is allowed to exit, and none has crashed of late."""
        cluster, supervisor = self._cluster, self._cluster.supervisor
        are_up = {*cluster.running(), *supervisor.excused}.issuperset(cluster.nodes)
        return are_up and not supervisor.unstable()

    def _is_excused(self) -> bool:
        """Return whether the run already reports a failed node, and goes on to find a violation."""
        cluster = self._cluster
        crashed = {end.node for end in cluster.unexpected_ends}.difference(cluster.running())
        expects_crashes = "crash" in self._settings.expected_failures
        return self._has_lost_node or (bool(crashed) and not expects_crashes)


async def finish_load(live: Live, gate: Gate, stop: Stop | None, health: TargetHealth) -> UnderLoad:
    """Heal and wait at the last *gate*, unless *stop* has ended the faults for another reason."""
    healed_ns, was_stopped = None, False
    if stop is None or stop.code is StopCode.TOO_LONG:
        live.progress.phase = "healing"
        await heal_all(live.cluster)
        healed_ns = live.cluster.now()
        was_stopped = await unless_stopped(gate.at_end(), live.progress.stop) is None
    failure, no_recovery = stop.failure if stop else None, None
    if isinstance(failure, NoRecoveryFromPowerLoss):
        no_recovery = NoRecovery(failure.fault, str(failure))
    reliability = health.monitors.reliability
    return UnderLoad(
        gates=health.gates,
        stop_problem=str(failure) if failure else "",
        no_recovery=no_recovery,
        healed_ns=healed_ns,
        was_stopped=was_stopped,
        failing={node: tuple(reliability.samples[node]) for node in reliability.unrecovered()},
        hidden_work=health.monitors.background.record.hidden_work(),
        had_second_wait=health.had_second_wait,
        sweep_catch_up=stop.catch_up if isinstance(stop, SweepStopped) else None,
        sweep_could_not_read=isinstance(failure, Unreadable),
        other_causes=OtherCauses.of(live.cluster),
    )
