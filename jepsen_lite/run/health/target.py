"""What the nodes of a target must show between faults, and after the last one."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection
from contextlib import asynccontextmanager
from functools import partial

from jepsen_lite.machine.cluster import BaseCluster, ClusterNotReady
from jepsen_lite.machine.proxy import ProxyReport
from jepsen_lite.nemeses.gate import RequestsFail, WorkUnfinished
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.health.background import Background, Read
from jepsen_lite.run.health.job_watch import JobWatch, SecondWait
from jepsen_lite.run.health.readiness import Readiness
from jepsen_lite.run.health.reliability import Reliability, Shortfall
from jepsen_lite.run.health.traffic import Traffic
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names, show
from jepsen_lite.target import Target, defines
from jepsen_lite.user_code.added_names import added
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.backlog_reader import BacklogReader
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.on_target import TargetWorkload


class TargetHealth:
    """The `Health` of *target*: its nodes must be ready, serve clients and do their other work."""

    def __init__(
        self,
        target: Target,
        cluster: BaseCluster,
        load: TargetWorkload,
        readiness: Readiness,
        *,
        may_pause: bool = False,
        is_thorough: bool = False,
    ) -> None:
        self._target = target
        self._cluster = cluster
        self._readiness = readiness
        self._reader = BacklogReader(load, tuple(cluster.with_clients()))
        self._background = Background(
            cluster,
            defines(target, "ready"),
            needs_workers=isinstance(load.workload, Set),
            may_pause=may_pause,
        )
        self._job_seconds = max(target.recovery_seconds, target.settle_seconds)
        self._started: dict[str, ProxyReport | None] = {}
        """The `traffic_at_start` of the latest incarnation of each node that passed a gate."""
        self._has_lost_node = False
        self._expects_loss = "no-rejoin" in added(target).expected_failures
        self._gaps: list[Gap] = []
        self.may_accuse = is_thorough and not self._expects_loss
        """Whether a failure to recover can become a finding, so that it gets two waits."""
        self.say: Callable[[str], None] = lambda _message: None
        self.reliability = Reliability(cluster, load.extension, target)
        self.shortfall: tuple[Shortfall, str] | None = None
        """The nodes that have become unreliable, if any, and a sentence on them."""
        self.failed_waits = 0
        """How many whole waits have been in vain since the nodes last served requests."""
        self.second_wait: SecondWait | None = None
        """This is set if the latest wait for jobs has given up on some."""
        self.has_awaited_jobs = False
        """Whether a gate has waited for jobs in vain, so that they need no more time to settle."""

    @property
    def gaps(self) -> tuple[Gap, ...]:
        """What the gates could not see."""
        return (*self._background.gaps.values(), *self._gaps)

    @property
    def stuck(self) -> tuple[str, ...]:
        """The workers that stopped although jobs were waiting."""
        return self._background.stuck

    @property
    def idle(self) -> tuple[str, ...]:
        """The workers that finished no job in the latest wait, while the others did."""
        return self._background.idle

    def suspect(self, problem: str) -> None:
        """Announce the second wait, before which *problem* is only a suspicion."""
        self.say(f"suspicion: {problem.splitlines()[0]}; waiting once more")

    def has_doubts(self) -> bool:
        """Return whether a node has failed requests of late."""
        return not self._is_excused() and bool(self.reliability.suspects())

    async def require(self, when: str, *, closely: bool) -> None:
        """Wait until every node has shown that it works, or raise `ClusterNotReady`."""
        if not self._is_excused():
            await self._require_service(when)
        if not self._is_excused():
            await self._require_reliability(when, closely=closely)
        if not self._is_excused():
            await self._require_work(when)

    async def drain(self) -> str:
        """Wait for the jobs that are outstanding now. Return the problem, or ""."""
        async with self._awaiting_jobs() as read:
            return await self._background.drain(read, self._job_seconds)

    async def is_wait_futile(self, waited: float) -> bool:
        """Return whether final reads that have *waited* that long need not wait for jobs again.

        A worker that seems stuck gets both waits, and so do the jobs of a node that has crashed.
        """
        if not self.second_wait or self.stuck or self._cluster.unexpected_ends:
            return False
        async with self._reader as read:
            backlog = await read()
        return isinstance(backlog, Backlog) and self.second_wait.is_futile(backlog, waited)

    async def unstarted(self, nodes: Collection[str]) -> tuple[str, ...]:
        """Return those of *nodes* that are running, but have shown no sign of life yet.

        This takes no time after a gate, so a fault can still come right after an acknowledgement.
        """
        starts, running = self._cluster.traffic_at_start, self._cluster.running()
        new = [
            one for one in nodes if one in running and self._started.get(one) is not starts.get(one)
        ]
        if not new:
            return ()
        traffic = await Traffic.of(self._cluster)
        return tuple(one for one in new if traffic.is_visible(one) and not traffic.has_started(one))

    async def stuck_workers(self, unready: Collection[str]) -> tuple[str, ...]:
        """After the final reads, return the running workers that are *unready* or still `stuck`."""
        async with self._reader as read:
            await self._background.confirm_stuck(read)
        failed = {*unready, *self.stuck}.intersection(self._cluster.running())
        workers = self._background.workers(await Traffic.of(self._cluster))
        return tuple(node for node in workers if node in failed)

    async def _require_service(self, when: str) -> None:
        wait = partial(self._readiness.recovery, under_load=True)
        problem = await self._cluster.operator.attend(wait, self._target.recovery_seconds)
        if not problem or self._is_excused():
            self.failed_waits = 0
            return
        if not (self._readiness.missing and self._expects_loss):
            self.failed_waits += 1 + self._readiness.ready.has_failed_twice
            raise ClusterNotReady(f"{when}, {problem}")
        self._go_on_without(self._readiness.missing, when)

    async def _require_reliability(self, when: str, *, closely: bool) -> None:
        reliability, within = self.reliability, self._target.recovery_seconds

        async def settle(seconds: float) -> str:
            await reliability.settle(seconds, self._is_excused, closely=closely)
            nodes = [] if self._is_excused() else reliability.suspects(closely=closely)
            return f"requests still failed at {join_names(nodes, 'and')}" if nodes else ""

        if problem := await self._cluster.operator.attend(settle, within, reliability.is_failing):
            if reliability.is_failing():
                self.suspect(f"{when}, {problem} after {within:g} s")
            found = await reliability.second_wait(to_the_end=self.may_accuse)
            if found and not self._is_excused():
                self._report(found, when)
        await reliability.count_connections()

    def _report(self, found: Shortfall, when: str) -> None:
        keys = join_names([show(key) for key in found.keys], "and")
        requests = f"the requests for {keys}" if keys else "more requests than before"
        problem = (
            f"{when}, {requests} failed at {join_names(found.nodes, 'and')} for over "
            f'{self._target.recovery_seconds:g} s, mostly with "{found.error}"'
        )
        if not found.is_certain:
            reason = (
                f"{problem}, but chance, slowness, stale connections or the design may explain that"
            )
            remedy = "read the logs, and raise --rate or the client's timeouts"
            self._gaps.append(Gap(GapCode.PARTLY_CHECKED, "recovery", reason, remedy))
            self.reliability.tolerate(found.nodes)
            return
        self.shortfall = found, problem
        if not self._expects_loss:
            raise RequestsFail(problem)
        self._go_on_without(found.nodes, when)

    def _go_on_without(self, nodes: Collection[str], when: str) -> None:
        self._has_lost_node = True
        reason = f"a node did not rejoin {when}, so later faults waited only for a write"
        self._background.narrow(nodes, reason, "define intervene() to repair it")

    async def _require_work(self, when: str) -> None:
        cluster, background = self._cluster, self._background
        is_first_start = not (self._started or cluster.supervisor.unstable())
        within = max(self._job_seconds, self._target.start_seconds if is_first_start else 0)
        async with self._awaiting_jobs() as read:
            problem = await cluster.operator.attend(partial(background.wait, read), within)
        if problem:
            self.has_awaited_jobs = True
            raise WorkUnfinished(f"{when}, {problem}")
        for node in cluster.nodes:
            if background.has_ready or node not in background.silent:
                self._started[node] = cluster.traffic_at_start.get(node)

    @asynccontextmanager
    async def _awaiting_jobs(self) -> AsyncIterator[Read]:
        """Yield a reader of the backlog. Remember the jobs that outlast the block."""
        jobs, begin_ns, self.second_wait = JobWatch(self._job_seconds), self._cluster.now(), None

        async def read_and_note() -> Backlog | str | None:
            if isinstance(backlog := await read(), Backlog):
                jobs.note(backlog, seconds(self._cluster.now() - begin_ns))
            return backlog

        async with self._reader as read:
            yield read_and_note
        self.second_wait = SecondWait(jobs) if jobs.abandoned() else None

    def _is_excused(self) -> bool:
        """Return whether the run already reports a failed node, and goes on to find a violation."""
        cluster = self._cluster
        crashed = {end.node for end in cluster.unexpected_ends}.difference(cluster.running())
        is_restarted = "crash" in added(self._target).expected_failures
        return self._has_lost_node or (bool(crashed) and not is_restarted)
