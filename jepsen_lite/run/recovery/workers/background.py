"""Evidence for the work that no response shows: jobs, and the nodes that have no clients.

- A worker, whose role is known to finish jobs, must finish one.
- A server without which no write has to succeed, such as a database, is shown by a write.
- A relay, without which no job is finished, is shown by the finished jobs.
- Any other server, such as a backend of a load balancer, must respond to its callers.
- The traffic of the remaining nodes shows only that they have started, so their work is unseen.

The target's `ready` replaces the last two rules, but never the first. Nor does it excuse a server
that responds only with errors. A node that does nothing may be a standby, so a role is only
expected to keep as many nodes at work as it did before.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from dataclasses import dataclass, field, replace

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.observations import HiddenWork, Unseen
from jepsen_lite.run.recovery.workers.backends import Backends
from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.relays import stalls_jobs
from jepsen_lite.run.recovery.workers.roles import Roles
from jepsen_lite.run.recovery.workers.standbys import Standbys, Working, lacks_nodes
from jepsen_lite.run.recovery.workers.starts import Starts
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.run.recovery.workers.unfinished import UnfinishedWork, idle_workers, overdue_jobs
from jepsen_lite.run.recovery.workers.unseen import UnseenNodes
from jepsen_lite.run.recovery.workers.watch import STANDBY_SECONDS, Watched, Watcher
from jepsen_lite.support.clock import seconds
from jepsen_lite.target import Target, defines
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.backlog_reader import BacklogReader
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.on_target import TargetWorkload


@dataclass(frozen=True, slots=True)
class Progress:
    """What the waits so far have shown."""

    jobs: JobWatch
    """The jobs as the latest wait saw them."""
    stuck: tuple[str, ...] = ()
    """The workers that stopped although jobs were waiting, if the latest wait failed for that."""
    finished: int = 0
    """How many jobs had been finished at the latest gate."""
    has_fallen_behind: bool = False
    working: Working = field(default_factory=dict)
    work: dict[str, int] = field(default_factory=dict)
    """How many jobs each node of `working` has finished in all, or how many bytes a server sent."""


class Background:
    """Remembers what the nodes of *cluster* did at earlier gates."""

    def __init__(self, cluster: BaseCluster, target: Target, load: TargetWorkload) -> None:
        has_ready, needs_workers = defines(target, "ready"), isinstance(load.workload, Set)
        self.cluster, self._start_seconds = cluster, target.start_seconds
        self._job_seconds = max(target.recovery_seconds, target.settle_seconds)
        self.reader = BacklogReader(load, tuple(cluster.with_clients()))
        self.unseen = UnseenNodes(cluster)
        self._roles, self._starts = Roles(cluster), Starts(cluster, has_ready)
        self._standbys, self._backends = Standbys(), Backends(cluster, has_ready=has_ready)
        self._watcher = Watcher(
            cluster, self.reader, self._roles, self._starts, self._standbys, needs_workers
        )
        self.progress = Progress(JobWatch(self._job_seconds))

    def observed(self) -> HiddenWork:
        """Return what the gates so far have left unproven."""
        return HiddenWork(dict(self.unseen.reasons), self.progress.has_fallen_behind)

    async def wait(self, within: float, *, is_last: bool, may_pause: bool) -> UnfinishedWork | None:
        """Wait for all the evidence, for about *within* seconds. Return what is missing.

        The last wait has its full length, however long the nodes took to come back, because a
        queue may start its redelivery timer only then. It is longer if the target allows more time
        for settling, or for a first start. If *may_pause* is true, nodes are paused to find relays.
        """
        if is_last:
            within = max(self._job_seconds, self._start_seconds if self._starts.is_first else 0)
        async with self.reader:
            if self._standbys.are_counted:
                missing = await self._watch_and_recount(within)
            else:
                missing = await self._watch_and_count(within)
                if may_pause and not missing:
                    missing = await self._find_relays(within)
        if missing:
            return missing
        failing = await self._backends.await_answers(within, known=self.unseen.reasons)
        self.unseen.add(failing, Unseen.ONLY_ERRORS)
        self._starts.note_gate()
        return None

    async def unstarted(self, nodes: Collection[str]) -> tuple[str, ...]:
        """Return those of *nodes* that are running, but have shown no sign of life yet."""
        return await self._starts.unstarted(nodes)

    async def drain(self) -> str:
        """Wait only for the jobs that are outstanding now. Describe those that are left, if any."""
        jobs = JobWatch(self._job_seconds)
        self.progress = replace(self.progress, jobs=jobs)
        async with self.reader:
            if (seen := await self._watcher.drain(jobs)) is None:
                return ""
        return seen.failed_read.error if seen.failed_read else jobs.describe(seen.waited)

    async def stuck_workers(self, unready: Collection[str]) -> tuple[str, ...]:
        """After the final reads, return the running workers that are *unready* or still stuck."""
        stuck = self.progress.stuck
        async with self.reader:
            backlog = await self.reader.read() if stuck else None
        were_slow = isinstance(backlog, Backlog) and backlog.finished > self.progress.finished
        failed = {*unready, *(() if were_slow else stuck)}.intersection(self.cluster.running())
        workers = self._roles.workers(await Traffic.of(self.cluster))
        return tuple(sorted(failed.intersection(workers)))

    async def _watch_and_count(self, within: float) -> UnfinishedWork | None:
        """Find out at the first gate which nodes are standbys."""
        begin_ns = self.cluster.now()
        if missing := await self._watch(within):
            return missing
        if self._roles.finishers:
            # A standby may have helped with the first backlog, or until its primary had started.
            # The later the last worker began, the more likely it is that a handover is in progress.
            if not lacks_nodes(self.progress.working):
                await asyncio.sleep(min(seconds(self.cluster.now() - begin_ns), STANDBY_SECONDS))
            missing = await self._watch(within)
        unseen = set(self.cluster.nodes).difference(*self.progress.working)
        self._standbys.finish_count(unseen, self.progress.work)
        return missing

    async def _watch_and_recount(self, within: float) -> UnfinishedWork | None:
        if missing := await self._watch(within):
            return missing
        if woken := self._standbys.woken(self.progress.work):
            missing = await self._recount(within)
            self._standbys.finish_recount(woken)
        return missing

    async def _recount(self, within: float) -> UnfinishedWork | None:
        """Find out whether a supposed standby has taken over, or works beside the others."""
        for pause in (0, STANDBY_SECONDS):  # Both work for a moment during a handover.
            await asyncio.sleep(pause)
            missing = await self._watch(within, wants_all=True)
            if missing or not self._standbys.grown(self.progress.working):
                return missing
        for group, nodes in self._standbys.grown(self.progress.working).items():
            self._standbys.expect(group, nodes)
            self.unseen.note_work(nodes)
        return None

    async def _find_relays(self, within: float) -> UnfinishedWork | None:
        """Find each unseen node that all jobs need. Its role must have no other node."""
        unproven = self.unseen.reasons.keys() & self._roles.unproven(await Traffic.of(self.cluster))
        for node, *others in self._roles:
            if others or node not in unproven or not self.progress.finished:
                continue
            for _ in range(2):  # One pause may have caught it with a lock that the workers need.
                begin_ns = self.cluster.now()
                if missing := await self._watch(within):
                    return missing
                latency = seconds(self.cluster.now() - begin_ns)
                is_relay = await stalls_jobs(self.cluster, node, self.reader.read, latency)
                if missing := await self._watch(within):
                    return missing
                if not is_relay:
                    break
            else:
                self._roles.relays.add(node)
                self.unseen.remove(node)
        return None

    async def _watch(self, within: float, *, wants_all: bool = False) -> UnfinishedWork | None:
        """Wait once, and note what that has shown."""
        jobs, is_behind = JobWatch(within), self.progress.has_fallen_behind
        self.progress = replace(self.progress, jobs=jobs, stuck=())
        seen = await self._watcher.watch(jobs, wants_all=wants_all, awaits_backlog=not is_behind)
        finished = jobs.total if jobs.was_read else self.progress.finished
        self.progress = replace(self.progress, finished=finished)
        if seen.lacks_jobs and (seen.failed_read or not jobs.is_shrinking(seen.waited)):
            missing = overdue_jobs(seen, jobs, self._roles, has_ever_finished=finished > 0)
            self.progress = replace(self.progress, stuck=missing.stuck)
            return missing
        self.progress = replace(
            self.progress,
            has_fallen_behind=is_behind or seen.lacks_jobs,
            working=seen.working,
            work=self._work(seen, jobs),
        )
        self._starts.silent.update(self._starts.awaited(seen.traffic, jobs.workers))
        self._note_unproven(seen, has_jobs=jobs.was_read and not self._watcher.needs_workers)
        return self._note_idle(seen)

    def _work(self, seen: Watched, jobs: JobWatch) -> dict[str, int]:
        do_jobs, sent = self._roles.do_jobs, seen.traffic.sent
        return {
            node: jobs.by_node.get(node, 0) if do_jobs(group) else sent(node)
            for group in seen.working
            for node in group
        }

    def _note_unproven(self, seen: Watched, *, has_jobs: bool) -> None:
        is_only_worker = has_jobs and len(seen.traffic.callers()) == 1 and not self._roles.finishers
        if not (self._starts.has_ready or is_only_worker):
            reason = Unseen.NO_NAMED_JOBS if has_jobs else Unseen.ONLY_STARTED
            self.unseen.add(self._roles.unproven(seen.traffic), reason)

    def _note_idle(self, seen: Watched) -> UnfinishedWork | None:
        """Return the idle workers of a role that had no standby. Others may be standbys."""
        standbys, finishers = self._standbys, self._roles.finishers
        for group, nodes in seen.working.items():
            idle = [node for node in group if node not in nodes]
            had_no_standby = standbys.are_counted and standbys.spare.isdisjoint(group)
            if idle and had_no_standby and self._roles.do_jobs(group):
                return idle_workers(idle, seen.waited)
            for node in idle:
                self.unseen.add([node], Unseen.STOPPED if node in finishers else Unseen.IDLE)
        standbys.lower(seen.working)
        return None
