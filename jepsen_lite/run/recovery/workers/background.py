"""Evidence for the work that no response shows: jobs, and the nodes that have no clients.

- A worker, whose role is known to finish jobs, must finish one.
- A server without which no write has to succeed, such as a database, is shown by a write.
- A relay, without which no job is finished, is shown by the finished jobs.
- Any other server, such as a backend of a load balancer, must respond to its callers.
- The traffic of the remaining nodes shows only that they have started, which narrows the pass.

The target's `ready` replaces the last two rules, but never the first. A node that does nothing may
be a standby, so a role is only expected to keep as many nodes at work as it did before.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import InitVar, dataclass, field
from typing import Final, TypeAlias

from jepsen_lite.machine.cluster.interface import POLL_SECONDS, BaseCluster
from jepsen_lite.machine.proxy.links import ProxyReport
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.relays import stalls_jobs
from jepsen_lite.run.recovery.workers.standbys import Group, Standbys, Working, lacks_nodes
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names
from jepsen_lite.target import Target, defines
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.backlog_reader import BacklogReader
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.on_target import TargetWorkload

Read: TypeAlias = Callable[[], Awaitable[Backlog | str | None]]
"""Returns the backlog, or why it could not be read, or None if the workload has no jobs."""

PAUSE_SECONDS_MAX: Final = 0.5

STANDBY_SECONDS: Final = 4.0
STANDBY_JOBS: Final = 5
"""A node that has started is taken for a standby once it has been idle for `STANDBY_SECONDS`, and
the others have finished `STANDBY_JOBS` jobs for each worker."""

_IDLE: Final = "no work was seen, which is normal only for a standby"
_STOPPED: Final = "it finished some jobs and then no more for a long time, so it may be stuck"
_IDLE_REMEDY: Final = "read the log, unless this is a standby"
_JOBS_REMEDY: Final = "list the finished jobs by node.name, or define ready() if it takes no jobs"
_OVERLOADED: Final = Gap(
    GapCode.PARTLY_CHECKED,
    "the jobs between faults",
    "the workers did not catch up, so a restart may have released a stuck job",
    "lower --rate, or raise the target's recovery_seconds",
)


@dataclass(frozen=True, slots=True)
class UnfinishedWork:
    """Why a wait for the jobs and the workers failed."""

    text: str
    stuck: tuple[str, ...]
    """The workers that stopped although jobs were waiting."""
    idle: tuple[str, ...]
    """The workers that left all jobs to the others."""


@dataclass
class Background:
    """Remembers what the nodes of *cluster* did at earlier gates."""

    cluster: BaseCluster
    target: Target
    load: InitVar[TargetWorkload]
    gaps: dict[str, Gap] = field(default_factory=dict)
    stuck: tuple[str, ...] = ()
    """The workers that stopped although jobs were waiting, if the latest wait failed for that."""
    _idle: tuple[str, ...] = ()
    _workers: set[str] = field(default_factory=set)
    """The nodes that have ever finished a job."""
    _relays: set[str] = field(default_factory=set)
    _finished: int = 0
    _standbys: Standbys = field(default_factory=Standbys)
    _at_work: Working = field(default_factory=dict)
    """The nodes that worked during the latest wait."""
    _work: dict[str, int] = field(default_factory=dict)
    """How many jobs each of those nodes has finished in all, or how many bytes a server sent."""
    _narrowed_in: dict[str, ProxyReport | None] = field(default_factory=dict)
    """The `traffic_at_start` of the incarnation in which each node got its gap."""
    silent: set[str] = field(default_factory=set)
    """The nodes whose start was awaited in vain, and is not awaited again."""
    _started: dict[str, ProxyReport | None] = field(default_factory=dict)
    """The `traffic_at_start` of the latest incarnation of each node that passed a gate."""

    def __post_init__(self, load: TargetWorkload) -> None:
        self.reader = BacklogReader(load, tuple(self.cluster.with_clients()))
        self.has_ready = defines(self.target, "ready")
        self.needs_workers = isinstance(load.workload, Set)
        """Whether the backlog is of ordinary writes, and is read only if a node may be a worker."""
        self._job_seconds = max(self.target.recovery_seconds, self.target.settle_seconds)
        self.jobs = JobWatch(self._job_seconds)
        """The jobs as the latest wait saw them."""

    async def wait(self, within: float, *, is_last: bool, may_pause: bool) -> UnfinishedWork | None:
        """Wait for all the evidence, for about *within* seconds. Return what is missing.

        The last wait has its full length, however long the nodes took to come back, because a
        queue may start its redelivery timer only then. It is longer if the target allows more time
        for settling, or for a first start. If *may_pause* is true, nodes are paused to find relays.
        """
        cluster = self.cluster
        if is_last:
            within = self._job_seconds
            is_first_start = not (self._started or cluster.supervisor.unstable())
            if is_first_start:
                within = max(within, self.target.start_seconds)
        async with self.reader as read:
            if problem := await self._watch_and_count(read, within, may_pause=may_pause):
                return UnfinishedWork(problem, self.stuck, self._idle)
        for node in cluster.nodes:
            if self.has_ready or node not in self.silent:
                self._started[node] = cluster.traffic_at_start.get(node)
        return None

    async def unstarted(self, nodes: Collection[str]) -> tuple[str, ...]:
        """Return those of *nodes* that are running, but have shown no sign of life yet.

        This takes no time after a gate, so a fault can still come right after an acknowledgement.
        """
        starts, running = self.cluster.traffic_at_start, self.cluster.running()
        new = [
            one for one in nodes if one in running and self._started.get(one) is not starts.get(one)
        ]
        if not new:
            return ()
        traffic = await Traffic.of(self.cluster)
        return tuple(one for one in new if traffic.is_visible(one) and not traffic.has_started(one))

    async def _watch_and_count(self, read: Read, within: float, *, may_pause: bool) -> str:
        standbys, begin_ns = self._standbys, self.cluster.now()
        if problem := await self._watch(read, within):
            return problem
        if standbys.are_counted:
            woken = standbys.woken(self._work)
            problem = await self._recount(read, within) if woken else ""
            standbys.finish_recount(woken)
            return problem
        if self._workers:
            # A standby may have helped with the first backlog, or until its primary had started.
            # The later the last worker began, the more likely it is that a handover is in progress.
            if not lacks_nodes(self._at_work):
                await asyncio.sleep(min(seconds(self.cluster.now() - begin_ns), STANDBY_SECONDS))
            problem = await self._watch(read, within)
        standbys.finish_count(set(self.cluster.nodes).difference(*self._at_work), self._work)
        return problem if problem or not may_pause else await self._find_relays(read, within)

    async def _find_relays(self, read: Read, within: float) -> str:
        """Remove the gap of each node that all jobs need. Its role must have no other node."""
        unproven = set(self._unproven(await Traffic.of(self.cluster))).intersection(self.gaps)
        for node, *others in self._roles():
            if others or node not in unproven or not self._finished:
                continue
            for _ in range(2):  # One pause may have caught it with a lock that the workers need.
                begin_ns = self.cluster.now()
                if problem := await self._watch(read, within):
                    return problem
                latency = seconds(self.cluster.now() - begin_ns)
                is_relay = await stalls_jobs(self.cluster, node, read, latency)
                if problem := await self._watch(read, within):
                    return problem
                if not is_relay:
                    break
            else:
                self._relays.add(node)
                self.gaps.pop(node, None)
        return ""

    async def _recount(self, read: Read, within: float) -> str:
        """Find out whether a supposed standby has taken over, or works beside the others."""
        for pause in (0, STANDBY_SECONDS):  # Both work for a moment during a handover.
            await asyncio.sleep(pause)
            problem = await self._watch(read, within, wants_all=True)
            if problem or not self._standbys.grown(self._at_work):
                return problem
        for group, nodes in self._standbys.grown(self._at_work).items():
            self._standbys.expect(group, nodes)
            for node in nodes.intersection(self.gaps):
                # Otherwise, it may have been stuck until a restart.
                if self._narrowed_in[node] is self.cluster.traffic_at_start.get(node):
                    del self.gaps[node], self._narrowed_in[node]
        return ""

    async def _watch(self, read: Read, within: float, *, wants_all: bool = False) -> str:
        """Wait for the jobs, and for the nodes that should work. Wait briefly for the others."""
        first = traffic = await Traffic.of(self.cluster)
        jobs = self.jobs = JobWatch(within)
        begin_ns, self.stuck = self.cluster.now(), ()
        standbys, started_at, self._idle = self._standbys, 0.0, ()
        while True:
            backlog = await read() if self._has_jobs(traffic) else None
            waited = seconds(self.cluster.now() - begin_ns)
            if isinstance(backlog, Backlog):
                jobs.note(backlog, waited)
                self._finished = backlog.finished
                self._workers.update(filter(backlog.by_node.get, self.cluster.nodes))
            working = dict(self._working(jobs, first, traffic))
            starting = self._starting(traffic, jobs.workers)
            lacks_jobs = backlog is not None and not self._is_done(jobs)
            if starting or not self._have_started(working, traffic):
                started_at = waited
            if self._has_had_its_chance(jobs, waited, started_at):
                awaits_nodes = standbys.are_counted and lacks_nodes(working, standbys.spare)
            else:
                awaits_nodes = lacks_nodes(working, () if wants_all else standbys.spare)
            if not (starting or lacks_jobs or awaits_nodes) or jobs.is_overdue(waited):
                break
            await _pause(waited)
            traffic = await Traffic.of(self.cluster)
        if lacks_jobs and isinstance(backlog, str):
            return f"the finished jobs could not be read: {backlog}"
        if lacks_jobs and (problem := self._judge_jobs(jobs, traffic, waited)):
            return problem
        self.silent.update(starting)
        self._note_work(working, jobs.by_node, traffic)
        self._note_unproven(traffic, has_jobs=jobs.was_read and not self.needs_workers)
        return self._judge_roles(working, waited)

    def _has_had_its_chance(self, jobs: JobWatch, waited: float, started_at: float) -> bool:
        """Return whether a node that is still idle has had enough time and jobs to be a standby.

        One that was slow to start, until *started_at*, gets as long again to begin its work.
        """
        has_waited = waited - started_at >= max(STANDBY_SECONDS, started_at)
        return has_waited and jobs.finished >= STANDBY_JOBS * len(self._job_nodes())

    async def drain(self) -> str:
        """Wait only for the jobs that are outstanding now. Return the problem, or ""."""
        jobs = self.jobs = JobWatch(self._job_seconds)
        begin_ns, has_jobs = self.cluster.now(), self._has_jobs(await Traffic.of(self.cluster))
        async with self.reader as read:
            while has_jobs and (backlog := await read()) is not None:
                waited = seconds(self.cluster.now() - begin_ns)
                if isinstance(backlog, Backlog):
                    jobs.note(backlog, waited)
                    if not jobs.awaited:
                        break
                if jobs.is_overdue(waited):
                    return backlog if isinstance(backlog, str) else jobs.describe(waited)
                await _pause(waited)
        return ""

    async def stuck_workers(self, unready: Collection[str]) -> tuple[str, ...]:
        """After the final reads, return the running workers that are *unready* or still `stuck`."""
        async with self.reader as read:
            backlog = await read() if self.stuck else None
        were_slow = isinstance(backlog, Backlog) and backlog.finished > self._finished
        failed = {*unready, *(() if were_slow else self.stuck)}.intersection(self.cluster.running())
        return tuple(sorted(failed.intersection(self.workers(await Traffic.of(self.cluster)))))

    def workers(self, traffic: Traffic) -> tuple[str, ...]:
        """Return the nodes that finish or relay jobs, or else those that only call other nodes."""
        if finishing := self._job_nodes():
            return tuple(sorted({*finishing, *self._relays}))
        return self._callers(traffic)

    def _job_nodes(self) -> Group:
        return tuple(node for role in self._roles() if self._do_jobs(role) for node in role)

    def _callers(self, traffic: Traffic) -> tuple[str, ...]:
        return tuple(node for node in self.cluster.nodes if not traffic.is_server(node))

    def _groups(self) -> list[Group]:
        """Return the roles. If a role of standbys has taken over jobs, all workers form a group."""
        roles = list(self._roles())
        if any(self._do_jobs(role) and self._standbys.spare.issuperset(role) for role in roles):
            return [self._job_nodes(), *(role for role in roles if not self._do_jobs(role))]
        return roles

    def _roles(self) -> Iterator[Group]:
        roles, nodes = self.cluster.roles, self.cluster.nodes
        for role in dict.fromkeys(map(roles.get, nodes)):
            yield tuple(node for node in nodes if roles.get(node) == role)

    def _do_jobs(self, group: Group) -> bool:
        return not self._workers.isdisjoint(group)

    def _is_hidden(self, node: str, traffic: Traffic) -> bool:
        """Return whether clients may get all their responses although *node* does not work."""
        role = self.cluster.roles.get(node)
        return bool(role and not role.clients and (role.failover or not traffic.is_server(node)))

    def _has_jobs(self, traffic: Traffic) -> bool:
        hidden = (self._is_hidden(node, traffic) for node in self.cluster.nodes)
        return not self.needs_workers or any(hidden)

    def _is_done(self, jobs: JobWatch) -> bool:
        is_excused = _OVERLOADED.subject in self.gaps
        return jobs.finished_at is not None and (is_excused or not jobs.awaited)

    def _working(
        self, jobs: JobWatch, first: Traffic, traffic: Traffic
    ) -> Iterator[tuple[Group, set[str]]]:
        """Yield each role whose work can be seen, with its nodes that have worked since *first*."""
        for group in self._groups():
            if self._do_jobs(group):
                yield group, jobs.workers.intersection(group)
            elif not self.has_ready and all(
                self._is_hidden(node, traffic) and traffic.is_server(node) for node in group
            ):
                yield group, {node for node in group if traffic.sent(node) > first.sent(node)}

    def _note_work(self, working: Working, jobs: Mapping[str, int], traffic: Traffic) -> None:
        self._at_work = working
        self._work = {
            node: jobs.get(node, 0) if self._do_jobs(group) else traffic.sent(node)
            for group in working
            for node in group
        }

    def _have_started(self, working: Working, traffic: Traffic) -> bool:
        """Return whether each idle node has shown that it has started, or is no longer awaited."""
        idle = {node for group, nodes in working.items() for node in group if node not in nodes}
        return self.has_ready or all(map(traffic.has_started, idle - self.silent))

    def _starting(self, traffic: Traffic, working: Collection[str]) -> list[str]:
        """Return the nodes whose start is still awaited. `ready` may be true too early."""
        self.silent = {node for node in self.silent if not traffic.has_started(node)}
        return [
            node
            for node in self._callers(traffic)
            if not (node in working or node in self.silent or traffic.has_started(node))
            and (traffic.is_visible(node) or not self.has_ready)
        ]

    def _judge_jobs(self, jobs: JobWatch, traffic: Traffic, waited: float) -> str:
        if jobs.is_shrinking(waited):
            self.gaps[_OVERLOADED.subject] = _OVERLOADED
            return ""
        if jobs.is_moving(waited):
            idle = sorted(self._workers - jobs.workers)
            suspects = (
                f"; {join_names(idle, 'and')} finished none, and may be stuck" if idle else ""
            )
            return f"{jobs.describe(waited)}, although later ones were{suspects}"
        if self._finished:  # Otherwise, the target is more likely to be wrong than the workers.
            self.stuck = self.workers(traffic)
        quiet = waited - (jobs.finished_at or 0)
        return f"no job was finished for {quiet:.0f} s, although the system had accepted more"

    def _judge_roles(self, working: Working, waited: float) -> str:
        standbys = self._standbys
        for group, nodes in working.items():
            idle = [node for node in group if node not in nodes]
            had_no_standby = standbys.are_counted and standbys.spare.isdisjoint(group)
            if idle and had_no_standby and self._do_jobs(group):
                self._idle = tuple(idle)
                return (
                    f"{join_names(idle, 'and')} finished no job for {waited:.0f} s, although all "
                    "workers shared the jobs before, so a worker may be stuck"
                )
            for node in idle:
                self.narrow([node], _STOPPED if node in self._workers else _IDLE, _IDLE_REMEDY)
        standbys.lower(working)
        return ""

    def _note_unproven(self, traffic: Traffic, *, has_jobs: bool) -> None:
        callers = self._callers(traffic)
        is_only_worker = has_jobs and len(callers) == 1 and not self._workers
        if not (self.has_ready or is_only_worker):
            self.narrow(self._unproven(traffic), remedy=_JOBS_REMEDY if has_jobs else "")

    def _unproven(self, traffic: Traffic) -> list[str]:
        known = {*self._job_nodes(), *self._relays}
        return [node for node in self._callers(traffic) if node not in known]

    def narrow(self, nodes: Iterable[str], reason: str = "", remedy: str = "") -> None:
        """Record that *nodes* went through a gate without showing that they work."""
        for node in nodes:
            self.gaps[node] = Gap(GapCode.WORK_UNSEEN, node, reason, remedy)
            self._narrowed_in.setdefault(node, self.cluster.traffic_at_start.get(node))


async def _pause(waited: float) -> None:
    """Wait before the next poll, and longer as time passes, because a poll may read every job."""
    await asyncio.sleep(min(max(POLL_SECONDS, waited / 10), PAUSE_SECONDS_MAX))
