"""The last stages of a target's run: wait for the healed cluster, and read its final state."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.machine.cluster.supervisor import STABLE_SECONDS
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.readiness import Readiness
from jepsen_lite.run_checks.record import CatchUp
from jepsen_lite.workload import Recorder
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.on_target import TargetWorkload
from jepsen_lite.workload.recovery import ATTEMPTS, await_writes

UNRECOVERED_SECONDS: Final = 2.0
"""How long a stage is retried if the cluster has already failed to recover."""


@dataclass
class Aftermath:
    """Each stage may take *within* seconds. The other fields are results, as in `TargetEnd`."""

    cluster: BaseCluster
    load: TargetWorkload
    readiness: Readiness
    within: float
    settled_ns: int | None = None
    unready: str = ""
    missing: tuple[str, ...] = ()
    stopped_writing: bool = False
    stuck_workers: tuple[str, ...] = ()
    unread: dict[str, str] = field(default_factory=dict)
    catch_up: CatchUp | None = None
    earlier_wait: CatchUp | None = None
    """Set if the run has just waited in vain for missing writes, and need not do so again."""
    stuck: str = ""
    responders: tuple[str, ...] = ()
    gaps: list[Gap] = field(default_factory=list)

    async def await_writers(self, activity: Activity, writers: int, requests: int) -> str:
        """Wait until as many nodes accept writes as before the faults. Return what is missing."""
        cluster, since_ns = self.cluster, self.cluster.now()

        async def wait(within: float) -> str:
            return await await_writes(
                cluster, activity, writers=writers, requests=requests, within=within
            )

        problem = await cluster.operator.attend(wait, self.within)
        ever, now = activity.writers_since(0), activity.writers_since(since_ns)
        if problem and now and len(ever) == writers:  # So the others are not standbys.
            self.missing = tuple(sorted(ever - now))
        # A request that is handled but fails, such as one for a lock that is taken, does not count.
        is_unhandled = bool(problem and activity.stuck_since(since_ns, ATTEMPTS))
        self.stopped_writing = is_unhandled and not (now or cluster.damaged)
        return problem

    async def await_nodes(self, healed_ns: int, *, has_failed: bool) -> None:
        """Wait until the nodes are ready and serve requests, but briefly if that *has_failed*."""
        within = min(self.within, UNRECOVERED_SECONDS) if has_failed else self.within
        operator = self.cluster.operator
        if problem := await operator.attend(self.readiness.recovery, within):
            self.unready = "; ".join(filter(None, (operator.error, problem)))
            self.missing = tuple(sorted(set(self.readiness.missing) - self.cluster.damaged))
        else:
            self.settled_ns = self.cluster.now() - healed_ns
            await self._rule_out_crash_loops()

    async def _rule_out_crash_loops(self) -> None:
        """Wait until the restarted nodes stay up. Otherwise, the cluster has not recovered."""
        if not self.unready and (loops := await self.cluster.supervisor.crash_loops(self.within)):
            self.settled_ns = None
            self.unready = "; ".join(
                f"{node} is in a crash loop: it exited {crashes} time{'s' * (crashes > 1)} "
                f"without staying up for {STABLE_SECONDS:g} s"
                for node, crashes in loops.items()
            )

    async def read(self, recorder: Recorder, new_watch: Callable[[], LagWatch | None]) -> None:
        """Send the workload's final requests to every node, and confirm that it makes progress.

        If *new_watch* returns a watch, repeat them while writes are missing. A run that was stopped
        early waits too, because the checker takes the last reads as final.
        """
        cluster, load = self.cluster, self.load
        within = min(self.within, UNRECOVERED_SECONDS) if self.unready else self.within
        before = await cluster.proxy.report()
        standbys = await self._read(recorder, within, new_watch())
        if refusing := cluster.damaged.intersection(load.errors):
            await cluster.repair(refusing)  # They may have found the damage only now.
            await self.readiness.serving(within)
            standbys = await self._read(recorder, within, new_watch())
        self.unread = load.errors
        if not self.unread:
            self.stuck = await load.confirm_progress(recorder, within)
        self.responders = (await cluster.proxy.report()).responders_since(before)
        if standbys:
            subject = f"the final state of {', '.join(standbys)}"
            self.gaps.append(Gap(GapCode.NOT_APPLICABLE, subject, "requests were refused"))

    async def _read(
        self, recorder: Recorder, within: float, watch: LagWatch | None
    ) -> tuple[str, ...]:
        """Send the final requests, note what *watch* saw, and return the standbys."""
        self.catch_up = None if self.unready else self.earlier_wait
        if watch is None or self.catch_up:
            standbys = await self.load.read_finally(recorder, within, repeats=not self.catch_up)
            await self._rule_out_crash_loops()
            return standbys
        standbys = await self.load.read_finally(recorder, within, watch.is_behind)
        down = set(self.cluster.nodes).difference(self.cluster.running())
        down.update(self.cluster.supervisor.unstable())
        await self._rule_out_crash_loops()
        nodes = sorted({*down, *self.missing, *self.stuck_workers, *self.load.errors})
        self.catch_up = watch.summary(nodes or (["some node"] if self.unready else []))
        return standbys
