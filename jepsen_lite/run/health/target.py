"""The loop that waits for a target to work, between faults and after the last one."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import TypeAlias

from jepsen_lite.machine.cluster import BaseCluster, ClusterNotReady
from jepsen_lite.nemeses.gate import RequestsFail, WorkUnfinished
from jepsen_lite.nemeses.observer import Look
from jepsen_lite.run.health.judgement import Clock, Judgement, State
from jepsen_lite.run.health.readiness import Readiness
from jepsen_lite.run.health.reliability import Reliability
from jepsen_lite.run.health.requests import Requests
from jepsen_lite.run.health.samples import Result
from jepsen_lite.run.health.shortfall import Shortfall
from jepsen_lite.run.workers.background import Background
from jepsen_lite.run.workers.traffic import Traffic
from jepsen_lite.run_checks.record import Symptom
from jepsen_lite.support.clock import seconds
from jepsen_lite.target import Target
from jepsen_lite.user_code.added_names import added
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.on_target import TargetWorkload

Evidence: TypeAlias = Callable[[float], Awaitable[Judgement | None]]
"""Waits for up to some seconds. Returns what is missing, and what it means if it stays so."""


class TargetHealth:
    """The `Health` of *target*: its nodes must be ready, serve clients and do their other work."""

    activity: Activity

    def __init__(
        self,
        target: Target,
        cluster: BaseCluster,
        load: TargetWorkload,
        readiness: Readiness,
        *,
        may_pause: bool = False,
        is_thorough: bool = False,
        has_control: bool = False,
    ) -> None:
        self._cluster, self._readiness, self._extension = cluster, readiness, load.extension
        self._expected, self._has_control = added(target).expected_failures, has_control
        self.clock = Clock(cluster.now, target.recovery_seconds)
        self.background = Background(cluster, target, load, may_pause)
        self.reliability = Reliability(cluster, target)
        self.may_accuse = is_thorough and "no-rejoin" not in self._expected
        """Whether a failure to recover can become a finding, so that it gets two waits."""
        self.say: Callable[[str], None] = lambda _message: None
        self.writers = 0
        """How many nodes accepted writes before the faults."""
        self.failure: Judgement | None = None
        """The latest judgement that was late or broken."""
        self.doubts: list[tuple[Shortfall, Judgement]] = []
        """What could not be told, each with its meaning if refusals count as failures."""
        self.excused_seconds = 0.0
        self._has_lost_node = False

    def suspect(self, problem: str) -> None:
        """Announce the second wait, before which *problem* is only a suspicion."""
        self.say(f"suspicion: {problem.splitlines()[0]}; waiting once more")

    def has_doubts(self) -> bool:
        """Return whether a node has failed requests of late."""
        return not self._is_excused() and bool(self.reliability.suspects())

    async def require(self, when: str, look: Look, *, again: bool) -> None:
        """Raise `ClusterNotReady` if `judge` finds the system late or broken."""
        begin_ns = self._cluster.now()
        found = await self.judge(when, look, again=again)
        if found.state is State.CANNOT_TELL and not found.is_over:  # Later gates will not wait.
            self.excused_seconds += seconds(self._cluster.now() - begin_ns)
        elif found.state >= State.LATE:
            is_expected = "no-rejoin" in self._expected
            # It is enough if a node that is expected to stay away is back at the end.
            if not (is_expected and found.nodes and found.error is ClusterNotReady):
                self.failure = found
                if not (is_expected and found.error is RequestsFail):
                    raise found.error(found.problem)
            self._has_lost_node = True
            reason = f"a node did not rejoin {when}, so later faults waited only for a write"
            self.background.narrow(found.nodes, reason, "define intervene() to repair it")
        self.reliability.connections |= (await Traffic.of(self._cluster)).connections_behind()

    async def judge(self, when: str, look: Look, *, again: bool) -> Judgement:
        """Give the system `recovery_seconds` to work, and as long again before it is broken."""
        cluster, reliability = self._cluster, self.reliability
        clock = self.clock = self.clock.for_next_look(again=again)
        requests = Requests(
            cluster, self.activity, reliability, self._extension, self.writers, clock, look
        )
        series = partial(requests.await_series, self._has_seen_enough)
        overdue: list[Judgement] = []  # what was missing after the first wait
        lasting: list[Judgement] = []  # what was missing when the waiting ended
        for evidence in (requests.await_writes, self._await_nodes, self._await_work, series):
            attend = partial(self._attend, evidence, is_series=evidence is series)
            if (lack := await attend()) and self._gets_second_wait(lack):
                if lack.state >= State.LATE:
                    overdue.append(Judgement(State.LATE, lack.problem, lack.error, is_over=True))
                if overdue or reliability.is_failing():
                    self.suspect(f"{when}, {lack.problem}")
                clock.is_second_wait = True
                clock.restart()
                lack = await attend()
            if lack and lack.state >= State.LATE:
                lasting.append(lack if clock.is_second_wait else replace(lack, state=State.LATE))
            # Jobs may be unfinished only because requests fail, so those are still judged.
            if self._is_excused() or (lack and lack.error is not WorkUnfinished):
                break
        found = [*lasting, *overdue, Judgement(State.WORKS)]
        if not self._is_excused():
            found += self._judge_requests(when, has_failed=bool(lasting))
        worst = max(found, key=lambda one: (one.state, not one.is_over, not one.symptom))
        # A power loss and a sweep ask what failed first.
        error = (*overdue, *lasting, worst)[0].error
        return replace(self._concluded(worst, when), error=error)

    def _concluded(self, found: Judgement, when: str) -> Judgement:
        """Return *found*, which is broken only after both waits, and if all nodes stay up."""
        cluster = self._cluster
        are_up = {*cluster.running(), *cluster.supervisor.excused}.issuperset(cluster.nodes)
        is_final = self.clock.is_second_wait and are_up and not cluster.supervisor.unstable()
        state = found.state if self.may_accuse and is_final else min(found.state, State.LATE)
        return replace(found, state=state, problem=f"{when}, {found.problem}")

    def _gets_second_wait(self, lack: Judgement) -> bool:
        # The end of the run restarts a node that has crashed, and its final reads await lost jobs.
        has_crashed = self._cluster.unexpected_ends and lack.error is not RequestsFail
        has_lost_jobs = lack.error is WorkUnfinished and not lack.nodes
        may_be_finding = self.may_accuse and not (has_crashed or has_lost_jobs)
        return not self.clock.is_second_wait and (may_be_finding or lack.state is State.CANNOT_TELL)

    def _has_seen_enough(self) -> bool:
        """Return whether more requests could not change the verdict."""
        may_stop = self.clock.is_second_wait and not self._has_control
        found = self.reliability.shortfalls(self.clock.due_ns) if may_stop else ()
        proven = {node for one in found if one.state is State.BROKEN for node in one.evidence}
        return self._is_excused() or bool(proven and proven.issuperset(self.reliability.suspects()))

    async def _attend(self, evidence: Evidence, *, is_series: bool) -> Judgement | None:
        """Wait for *evidence*. If the operator steps in, the clock starts again."""
        operator, clock, calls = self._cluster.operator, self.clock, self._cluster.operator.calls

        def needs_help() -> bool:
            return not is_series or (not clock.is_second_wait and self.reliability.is_failing())

        def last_wait() -> float:
            return clock.left() if operator.calls == calls else clock.restart()

        return await operator.attend(evidence, clock.left(), needs_help, last_wait)

    async def _await_nodes(self, within: float) -> Judgement | None:
        readiness = self._readiness
        if not (problem := await readiness.recovery(within, self.clock)) or self._is_excused():
            return None
        state = State.LATE if self._cluster.damaged else State.BROKEN
        nodes, symptom = tuple(readiness.missing), None if readiness.missing else Symptom.SERVICE
        return Judgement(state, problem, ClusterNotReady, nodes, readiness.are_to_blame, symptom)

    async def _await_work(self, within: float) -> Judgement | None:
        background, is_last = self.background, self.clock.is_used_up_by(within)
        if not (problem := await background.wait(within, is_last=is_last)):
            return None
        nodes = background.stuck or background.idle
        symptom = Symptom.WORKER if background.idle else None
        return Judgement(
            State.BROKEN if nodes else State.LATE, problem, WorkUnfinished, nodes, True, symptom
        )

    def _judge_requests(self, when: str, *, has_failed: bool) -> Iterator[Judgement]:
        """Judge the requests since the deadline. Note what only narrows a pass."""
        for shortfall in list(self.reliability.shortfalls(self.clock.due_ns)):
            found = shortfall.judgement(self.clock.seconds)
            if found.state >= State.LATE and shortfall.kind is Result.FAILED:
                yield found
            elif not has_failed:
                self.doubts.append((shortfall, self._concluded(found, when)))
                self.reliability.tolerate(shortfall)
                yield replace(found, state=State.CANNOT_TELL)

    def _is_excused(self) -> bool:
        """Return whether the run already reports a failed node, and goes on to find a violation."""
        cluster = self._cluster
        crashed = {end.node for end in cluster.unexpected_ends}.difference(cluster.running())
        return self._has_lost_node or (bool(crashed) and "crash" not in self._expected)
