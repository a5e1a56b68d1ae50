"""Wait for a target to work again after its faults, first under load and then without."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from math import inf
from typing import Final

from jepsen_lite.machine.cluster.supervisor import STABLE_SECONDS
from jepsen_lite.nemeses import Nemesis, heal_all
from jepsen_lite.nemeses.gate import Gate, WritesStopped
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.health.writes import ATTEMPTS, REQUESTS, await_writes
from jepsen_lite.run.stop import Stop, unless_stopped
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import STOPPED, NoRecovery, RunEnd, StopCode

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

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Require the system to work as it did before, unless it has already failed.

        In a thorough test, writes that have stopped are a finding, so they get a second wait.
        """
        if failure := stop.failure if stop else None:
            self.unwritten = str(failure)
        if isinstance(failure, NoRecoveryFromPowerLoss):
            self.no_recovery = NoRecovery(failure.fault, str(failure))
        may_be_finding = self.system.plan.thorough and not live.cluster.unexpected_ends
        waits_again = may_be_finding and isinstance(failure, WritesStopped)
        if stop and not (stop.code is StopCode.TOO_LONG or waits_again):
            return
        live.progress.phase = "healing"
        await heal_all(live.cluster)
        self.healed_ns = live.cluster.now()
        problem = await unless_stopped(self._pass_last_gate(nemesis.gate), live.progress.stop)
        if problem is None:
            self.gaps = (Gap(GapCode.STOPPED, "run", STOPPED),)
        self.unwritten = self.unwritten or problem or ""

    async def recover(self, live: Live) -> None:
        """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
        cluster, readiness = live.cluster, self.load.readiness
        self.healed_ns = self.healed_ns or cluster.now()
        # A gate has already waited for such workers. They get a second wait only before a finding.
        is_stuck = self.unwritten and self._lacks_only_workers() and not self.system.plan.thorough
        within = self.timeout(has_failed=bool(self.no_recovery or is_stuck))
        if problem := await cluster.operator.attend(readiness.recovery, within):
            self.unready = "; ".join(filter(None, (cluster.operator.error, problem)))
            self.missing = tuple(sorted(set(readiness.missing) - cluster.damaged))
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
        )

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

    async def _pass_last_gate(self, gate: Gate) -> str:
        """Wait until as many nodes work as before the faults. Return what is missing."""
        cluster, activity, writers = self.system.cluster, self.load.activity, self.load.writers
        requests, since_ns = min(REQUESTS, int(self.system.plan.rate)), cluster.now()

        async def wait(within: float) -> str:
            return await await_writes(
                cluster, activity, writers=writers, requests=requests, within=within
            )

        problem = await cluster.operator.attend(wait, self.timeout())
        ever, now = activity.writers_since(0), activity.writers_since(since_ns)
        if problem and now and len(ever) == writers:  # So the others are not standbys.
            self.missing = tuple(sorted(ever - now))
        # A request that is handled but fails, such as one for a lock that is taken, does not count.
        is_unhandled = bool(problem and activity.stuck_since(since_ns, ATTEMPTS))
        self.stopped_writing = is_unhandled and not (now or cluster.damaged)
        return problem or await gate.at_end()

    def _lacks_only_workers(self) -> bool:
        """Return whether the latest wait for readiness failed only at nodes without clients."""
        missing = set(self.load.readiness.missing)
        return bool(missing) and missing.isdisjoint(self.system.cluster.with_clients())
