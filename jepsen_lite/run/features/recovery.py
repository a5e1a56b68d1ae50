"""Wait for a target to work again after its faults, first under load and then without.

`jepsen_lite.run.health` decides whether it works. A failure gets two waits in all.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from math import inf
from typing import Final

from jepsen_lite.machine.cluster.supervisor import STABLE_SECONDS
from jepsen_lite.nemeses import Nemesis, heal_all
from jepsen_lite.nemeses.gate import Gate, WritesStopped
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.health.cause import LATE, describe_cause, logged_error
from jepsen_lite.run.health.samples import Sample, Share
from jepsen_lite.run.health.writes import ATTEMPTS, REQUESTS, await_writes
from jepsen_lite.run.stop import Stop, unless_stopped
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import STOPPED, NoRecovery, RunEnd, StopCode, Suspicion, Symptom
from jepsen_lite.support.clock import seconds

WAITS: Final = 2

UNRECOVERED_SECONDS: Final = 2.0
"""How long a stage is retried if the cluster has already failed to recover."""


@dataclass
class Recovery(Component):
    """The fields after *load* are results, as in `RunEnd`."""

    system: TargetSystem
    load: TargetLoad
    healed_ns: int | None = None
    settled_ns: int | None = None
    no_recovery: NoRecovery | None = None
    unwritten: str = ""
    stopped_writing: bool = False
    unready: str = ""
    missing: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()
    suspicion: Suspicion | None = None
    cause: tuple[str, ...] = ()
    is_hopeless: bool = False
    """Whether the nodes have failed to serve in both waits, so that no stage waits again."""
    _was_late: bool = False
    _failing: dict[str, tuple[Share, list[Sample]]] = field(default_factory=dict)

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Require the system to work as it did before, or give it its second wait under load."""
        cluster, health = live.cluster, self.load.health
        if failure := stop.failure if stop else None:
            self.unwritten = str(failure)
        if isinstance(failure, NoRecoveryFromPowerLoss):
            self.no_recovery = NoRecovery(failure.fault, str(failure))
        # The healing restarts the other nodes, which then deserve a whole wait.
        are_up = {*cluster.running(), *cluster.supervisor.excused}.issuperset(cluster.nodes)
        health.failed_waits += isinstance(failure, WritesStopped)
        waits_again = self.may_accuse() and (isinstance(failure, WritesStopped) or health.idle)
        if stop is None or stop.code is StopCode.TOO_LONG or (failure and waits_again):
            live.progress.phase = "healing"
            await heal_all(cluster)
            self.healed_ns = cluster.now()
            problem = await unless_stopped(self._wait_under_load(nemesis.gate), live.progress.stop)
            if problem is None:
                self.gaps = (Gap(GapCode.STOPPED, "run", STOPPED),)
        self._note_shortfall()
        self._failing = health.reliability.failing()
        is_named = self.stopped_writing or self.missing or self.load.readiness.missing
        is_excused = cluster.unexpected_ends or cluster.damaged or not are_up
        self.is_hopeless = bool(health.failed_waits >= WAITS and is_named and not is_excused)

    async def recover(self, live: Live) -> None:
        """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
        cluster, readiness, health = live.cluster, self.load.readiness, self.load.health
        self.healed_ns = self.healed_ns or cluster.now()
        # A gate has already waited for such workers. They get a second wait only before a finding.
        is_stuck = self.unwritten and self._lacks_only_workers() and not self.system.plan.thorough
        within = self.timeout(has_failed=bool(self.no_recovery or is_stuck or self.is_hopeless))
        is_decided = self.no_recovery or self.suspicion or health.shortfall
        if self.unwritten and self.may_accuse() and health.failed_waits < WAITS and not is_decided:
            health.suspect(self.unwritten)
        if problem := await cluster.operator.attend(readiness.recovery, within):
            self.unready = "; ".join(filter(None, (cluster.operator.error, problem)))
            known = self.missing if health.shortfall else ()
            self.missing = tuple(sorted({*known, *readiness.missing} - cluster.damaged))
            if health.failed_waits:
                self.suspect(Symptom.SERVICE, self.unwritten or problem)
        else:
            self.settled_ns = cluster.now() - self.healed_ns
            await self.rule_out_crash_loops()
        if not (self._lacks_only_workers() or self.load.health.has_awaited_jobs):
            await asyncio.sleep(self.system.target.settle_seconds)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the results."""
        return ending.adding(
            self.gaps,
            healed_ns=self.healed_ns,
            settled_ns=self.settled_ns,
            no_recovery=self.no_recovery,
            unwritten=self.unwritten,
            stopped_writing=self.stopped_writing,
            unready=self.unready,
            missing=self.missing,
            suspicion=self.suspicion,
            cause=self.cause,
        )

    async def after_stop(self, live: Live) -> None:
        """Look for the cause of a failure in the logs, which are now complete."""
        faults, load = live.journal.closed, self.load
        has_failed = self.unwritten or self.unready or self.suspicion or load.bound.errors
        if faults and has_failed and not (self.no_recovery or live.cluster.unexpected_ends):
            blamed = *self.missing, *load.health.stuck, *load.health.idle, *load.bound.errors
            self.cause = tuple(describe_cause(live.cluster, faults, self._failing, blamed))
            self.cause += (LATE,) * (self._was_late and not self.unready)
        if lost := next((one for one in faults if one.bit.failover_lost), None):
            others = [node for node in live.cluster.nodes if node not in lost.target]
            logged = logged_error(live.cluster, faults, others, [(lost.begin_ns, lost.end_ns or 0)])
            self.cause = self.cause or tuple(logged)
            waited = seconds((lost.end_ns or 0) - lost.begin_ns)
            self.suspect(
                Symptom.FAILOVER,
                f"no other node took over in {waited:.0f} s of {lost.kind} of "
                f"{', '.join(lost.target)}, although one did in an earlier fault",
            )

    def may_accuse(self) -> bool:
        """Return whether a failure to recover could be a finding, with no crash to explain it."""
        return self.load.health.may_accuse and not self.system.cluster.unexpected_ends

    def suspect(self, symptom: Symptom, problem: str) -> None:
        """Note that *problem* has outlasted both waits, unless an earlier one has."""
        if self.may_accuse() and not (self.suspicion or self.system.cluster.damaged):
            self.suspicion = Suspicion(symptom, problem.splitlines()[0])

    def timeout(self, *, has_failed: bool = False) -> float:
        """Return how many seconds a stage may take. That is brief if the recovery *has_failed*."""
        return min(self.system.target.recovery_seconds, UNRECOVERED_SECONDS if has_failed else inf)

    async def rule_out_crash_loops(self) -> None:
        """Wait until the restarted nodes stay up. Otherwise, the cluster has not recovered."""
        supervisor = self.system.cluster.supervisor
        if not self.unready and (loops := await supervisor.crash_loops(self.timeout())):
            self.settled_ns = None
            self.unready = "; ".join(
                f"{node} is in a crash loop: it exited {crashes} time{'s' * (crashes > 1)} "
                f"without staying up for {STABLE_SECONDS:g} s"
                for node, crashes in loops.items()
            )

    async def _wait_under_load(self, gate: Gate) -> str:
        """Wait for what has not had its waits yet. Set and return `unwritten`."""
        health = self.load.health
        has_stopped = bool(self.unwritten and not health.idle)
        if not self.unwritten:
            self.unwritten = await self._await_writes()
            has_stopped = bool(self.unwritten and not (self.missing or self.stopped_writing))
            self.unwritten = self.unwritten or await gate.at_end()
        if not (self.may_accuse() and (has_stopped or health.idle)):
            return self.unwritten
        if health.failed_waits < WAITS:
            health.suspect(self.unwritten)
        if idle := set(health.idle):
            if await gate.at_end() and idle.intersection(health.idle):
                self.suspect(Symptom.WORKER, self.unwritten)
        else:
            with self.load.bound.extension.granted():  # A system that is only slow then responds.
                self._was_late = not await self._await_writes()
        return self.unwritten

    async def _await_writes(self) -> str:
        """Wait until as many nodes accept writes as before the faults. Return what is missing."""
        cluster, activity, writers = self.system.cluster, self.load.activity, self.load.writers
        requests, since_ns = min(REQUESTS, int(self.system.plan.rate)), cluster.now()
        health = self.load.health

        async def wait(within: float) -> str:
            return await await_writes(
                cluster, activity, writers=writers, requests=requests, within=within
            )

        within = self.timeout(has_failed=health.failed_waits >= WAITS)
        problem = await cluster.operator.attend(wait, within)
        health.failed_waits = health.failed_waits + 1 if problem else 0
        if not problem or health.reliability.may_be_stale_connections():
            return problem
        ever, now = activity.writers_since(0), activity.writers_since(since_ns)
        if now and len(ever) == writers:  # So the others are not standbys.
            self.missing = tuple(sorted(ever - now))
        # A request that is handled but fails, such as one for a lock that is taken, does not count.
        is_unhandled = bool(activity.stuck_since(since_ns, ATTEMPTS))
        self.stopped_writing = is_unhandled and not (now or cluster.damaged)
        if now and health.failed_waits >= WAITS:
            self.suspect(Symptom.SERVICE, problem)
        return problem

    def _note_shortfall(self) -> None:
        if self.load.health.shortfall is None:
            return
        found, problem = self.load.health.shortfall
        self.unwritten = self.unwritten or problem
        self._was_late = not (found.is_lasting or self.system.cluster.unexpected_ends)
        if found.is_lasting:
            self.load.health.failed_waits = WAITS
            if found.keys:
                self.suspect(Symptom.DATA, problem)
            else:
                self.missing = found.nodes

    def _lacks_only_workers(self) -> bool:
        """Return whether the latest wait for readiness failed only at nodes without clients."""
        missing = set(self.load.readiness.missing)
        return bool(missing) and missing.isdisjoint(self.system.cluster.with_clients())
