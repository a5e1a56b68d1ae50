"""Wait for a target to work again after its faults, first under load and then without.

`jepsen_lite.run.health` decides whether it works. This records what that means for the run.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import inf
from typing import Final

from jepsen_lite.machine.cluster.supervisor import STABLE_SECONDS
from jepsen_lite.nemeses import Nemesis, heal_all
from jepsen_lite.nemeses.gate import WorkUnfinished
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.cause import (
    advice_on_hangs,
    describe_fault,
    describe_logs,
    describe_requests,
    logged_errors,
)
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.health.judgement import Judgement, State
from jepsen_lite.run.health.samples import Sample
from jepsen_lite.run.stop import Stop, unless_stopped
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import STOPPED, NoRecovery, RunEnd, StopCode, Suspicion, Symptom
from jepsen_lite.support.clock import seconds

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
    failing_at: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()
    suspicion: Suspicion | None = None
    cause: tuple[str, ...] = ()
    judgement: Judgement = field(default=Judgement(State.WORKS))
    """What the system did under load."""
    probe_errors: tuple[str, ...] = ()
    """Why the probes failed after the load, if they did."""
    failing: Mapping[str, Sequence[Sample]] = field(default_factory=dict)
    """The requests since the fault, for each node at which too many of them failed."""

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Require the system to work as it did before, unless the run has already failed."""
        cluster, health = live.cluster, self.load.health
        if failure := stop.failure if stop else None:
            self.unwritten = str(failure)
        if isinstance(failure, NoRecoveryFromPowerLoss):
            self.no_recovery = NoRecovery(failure.fault, str(failure))
        if stop is None or stop.code is StopCode.TOO_LONG:
            live.progress.phase = "healing"
            await heal_all(cluster)
            self.healed_ns = cluster.now()
            if await unless_stopped(nemesis.gate.at_end(), live.progress.stop) is None:
                self.gaps = (Gap(GapCode.STOPPED, "run", STOPPED),)
        reliability = health.reliability
        failing = {node: list(reliability.samples[node]) for node in reliability.suspects()}
        self.accept(health.failure or self.judgement, failing)

    def accept(self, found: Judgement, failing: Mapping[str, Sequence[Sample]]) -> None:
        """Record what was *found*."""
        self.judgement, self.failing = found, failing
        self.unwritten = self.unwritten or found.problem
        if found.state is not State.BROKEN:
            return
        if found.symptom:
            self.suspect(found.symptom, found.problem)
        elif found.nodes:
            self._note_missing(found.nodes, are_to_blame=found.are_to_blame)
        else:
            self.stopped_writing = True

    async def recover(self, live: Live) -> None:
        """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
        cluster, readiness = live.cluster, self.load.readiness
        self.healed_ns = self.healed_ns or cluster.now()
        has_awaited_jobs = self.judgement.error is WorkUnfinished
        # A gate has already waited for such nodes. They get another wait only before a finding.
        is_unready = readiness.missing and self.load.health.clock.is_second_wait
        is_stuck = (
            self.unwritten
            and (is_unready or self._lacks_only_workers())
            and not self.system.plan.thorough
        )
        has_finding = self.no_recovery or self.stopped_writing or self.missing
        within = self.timeout(has_failed=bool(is_stuck or (has_finding and not has_awaited_jobs)))
        if problem := await cluster.operator.attend(readiness.recovery, within):
            self.unready = "; ".join(filter(None, (cluster.operator.error, problem)))
            self._note_missing(readiness.missing, are_to_blame=readiness.are_to_blame)
            self.probe_errors = tuple(self.load.bound.errors.values())
            if self.unwritten:
                self.suspect(Symptom.SERVICE, self.unwritten)
        else:
            self.settled_ns = cluster.now() - self.healed_ns
            await self.rule_out_crash_loops()
        if not (self._lacks_only_workers() or has_awaited_jobs):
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
            failing_at=self.failing_at,
            suspicion=self.suspicion,
            cause=self.cause,
        )

    async def after_stop(self, live: Live) -> None:
        """Look for the cause of a failure in the logs, which are now complete."""
        faults, load = live.journal.closed, self.load
        has_failed = self.unwritten or self.unready or self.suspicion or load.bound.errors
        if faults and has_failed and not (self.no_recovery or live.cluster.unexpected_ends):
            self.explain(faults, live.cluster.now())
        if lost := next((one for one in faults if one.bit.failover_lost), None):
            others = [node for node in live.cluster.nodes if node not in lost.target]
            logged = logged_errors(
                live.cluster, faults, others, [(lost.begin_ns, lost.end_ns or 0)]
            )
            self.cause = self.cause or tuple(logged)
            waited = seconds((lost.end_ns or 0) - lost.begin_ns)
            self.suspect(
                Symptom.FAILOVER,
                f"no other node took over in {waited:.0f} s of {lost.kind} of "
                f"{', '.join(lost.target)}, although one did in an earlier fault",
            )

    def explain(self, faults: Sequence[FaultRecord], until_ns: int) -> None:
        """Set `cause` to what happened between the last of *faults* and *until_ns*."""
        cluster, found = self.system.cluster, self.judgement
        found = replace(found, is_over=found.is_over and not self.unready)
        blamed = {*self.missing, *found.nodes * found.are_to_blame} - {*self.failing_at}
        fronts = {*self.failing, *self.failing_at, *self.load.bound.errors} - blamed
        baseline = self.load.health.reliability.baseline
        self.cause = (
            describe_fault(faults[-1]),
            *describe_requests(found, self.failing, baseline, self.timeout()),
            *describe_logs(cluster, faults, self.timeout(), until_ns, blamed, fronts),
            *advice_on_hangs(faults[-1], self.failing),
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

    def _note_missing(self, nodes: Sequence[str], *, are_to_blame: bool) -> None:
        blamed = {*self.missing} - {*self.failing_at} | {*(nodes if are_to_blame else ())}
        self.missing = tuple(sorted({*self.missing, *nodes} - self.system.cluster.damaged))
        self.failing_at = tuple(node for node in self.missing if node not in blamed)

    def _lacks_only_workers(self) -> bool:
        """Return whether the latest wait for readiness failed only at nodes without clients."""
        missing = set(self.load.readiness.missing)
        return bool(missing) and missing.isdisjoint(self.system.cluster.with_clients())
