"""One wait for the jobs, and for the nodes that should work."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from jepsen_lite.machine.cluster.interface import POLL_SECONDS, BaseCluster
from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.record import WorkRecord
from jepsen_lite.run.recovery.workers.standbys import Group, Working, lacks_nodes
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.run.recovery.workers.unfinished import JobsOverdue, describe_left
from jepsen_lite.run.recovery.workers.watched import Watched
from jepsen_lite.support.clock import seconds
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.backlog_reader import BacklogReader, FailedRead

PAUSE_DIVISOR: Final = 10
PAUSE_SECONDS_MAX: Final = 0.5
"""A poll may read every job, so the pause after it grows: it is the time waited so far, divided by
`PAUSE_DIVISOR`, up to `PAUSE_SECONDS_MAX`."""

STANDBY_SECONDS: Final = 4.0
STANDBY_JOBS: Final = 5
"""A node that has started is taken for a standby once it has been idle for `STANDBY_SECONDS`, and
the others have finished `STANDBY_JOBS` jobs for each worker."""


@dataclass(frozen=True, slots=True)
class Watcher:
    """Waits for the work in *cluster*, and adds what it sees to *record*."""

    cluster: BaseCluster
    reader: BacklogReader
    record: WorkRecord
    needs_workers: bool
    """Whether the backlog is of ordinary writes, and is read only if a node may be a worker."""

    async def watch(self, within: float, *, wants_all: bool = False) -> Watched:
        """Wait for the jobs, and for the nodes that should work, or raise `WorkUnfinished`.

        If it *wants_all* nodes, it also waits briefly for those that may be standbys.
        """
        jobs, progress = JobWatch(within), self.record.progress
        progress.jobs, progress.stuck = jobs, ()
        seen = await self._await_work(jobs, wants_all=wants_all)
        self.record.note(seen, has_jobs=jobs.was_read and not self.needs_workers)
        return seen

    async def drain(self, within: float) -> None:
        """Wait only for the jobs that are outstanding now, or raise `JobsOverdue`."""
        jobs = self.record.progress.jobs = JobWatch(within)
        begin_ns = self.cluster.now()
        if not self._has_jobs(await Traffic.of(self.cluster)):
            return
        while (backlog := await self.reader.read()) is not None:
            waited = seconds(self.cluster.now() - begin_ns)
            if isinstance(backlog, Backlog):
                jobs.note(backlog, waited)
                if not jobs.awaited:
                    return
            if jobs.is_overdue(waited):
                if isinstance(backlog, FailedRead):
                    raise JobsOverdue(backlog.error)
                raise JobsOverdue(describe_left(jobs, waited))
            await _pause(waited)

    async def _await_work(self, jobs: JobWatch, *, wants_all: bool) -> Watched:
        """Poll until nothing is awaited any more, or the *jobs* have used up their time."""
        first = traffic = await Traffic.of(self.cluster)
        begin_ns, started_at, starts = self.cluster.now(), 0.0, self.record.starts
        while True:
            seen = await self._poll(jobs, begin_ns, first, traffic)
            starting = starts.awaited(traffic, jobs.workers)
            if starting or not starts.have_started(_idle_nodes(seen.working), traffic):
                started_at = seen.waited
            awaits_nodes = self._awaits_nodes(seen, started_at, wants_all=wants_all)
            if not (starting or seen.lacks_jobs or awaits_nodes) or jobs.is_overdue(seen.waited):
                return seen
            await _pause(seen.waited)
            traffic = await Traffic.of(self.cluster)

    async def _poll(
        self, jobs: JobWatch, begin_ns: int, first: Traffic, traffic: Traffic
    ) -> Watched:
        """Read the backlog, and return the work since *begin_ns*, when the traffic was *first*."""
        record = self.record
        backlog = await self.reader.read() if self._has_jobs(traffic) else None
        waited = seconds(self.cluster.now() - begin_ns)
        if isinstance(backlog, Backlog):
            jobs.note(backlog, waited)
            record.roles.finishers.update(filter(backlog.by_node.get, self.cluster.nodes))
        record.starts.note_traffic(traffic)
        working = dict(self._working(jobs, first, traffic))
        awaits_backlog = bool(jobs.awaited) and not record.progress.has_fallen_behind
        return Watched(
            waited=waited,
            traffic=traffic,
            jobs=jobs,
            working=working,
            work={
                node: jobs.by_node.get(node, 0)
                if record.roles.do_jobs(group)
                else traffic.sent(node)
                for group in working
                for node in group
            },
            lacks_jobs=backlog is not None and (jobs.finished_at is None or awaits_backlog),
            failed_read=backlog if isinstance(backlog, FailedRead) else None,
        )

    def _has_jobs(self, traffic: Traffic) -> bool:
        return not self.needs_workers or any(map(traffic.is_hidden, self.cluster.nodes))

    def _awaits_nodes(self, seen: Watched, started_at: float, *, wants_all: bool) -> bool:
        """Return whether some idle node must still get time to work."""
        standbys = self.record.standbys
        if self._has_had_its_chance(seen, started_at):
            return standbys.are_counted and lacks_nodes(seen.working, standbys.spare)
        return lacks_nodes(seen.working, () if wants_all else standbys.spare)

    def _has_had_its_chance(self, seen: Watched, started_at: float) -> bool:
        """Return whether a node that is still idle has had enough time and jobs to be a standby.

        One that was slow to start, until *started_at*, gets as long again to begin its work.
        """
        has_waited = seen.waited - started_at >= max(STANDBY_SECONDS, started_at)
        workers = len(self.record.roles.job_nodes())
        return has_waited and seen.jobs.finished >= STANDBY_JOBS * workers

    def _working(
        self, jobs: JobWatch, first: Traffic, traffic: Traffic
    ) -> Iterator[tuple[Group, set[str]]]:
        """Yield each role whose work can be seen, with its nodes that have worked since *first*."""
        record = self.record
        for group in record.roles.groups(record.standbys.spare):
            if record.roles.do_jobs(group):
                yield group, jobs.workers.intersection(group)
            elif not record.starts.has_ready and all(
                traffic.is_hidden(node) and traffic.is_server(node) for node in group
            ):
                yield group, {node for node in group if traffic.sent(node) > first.sent(node)}


def _idle_nodes(working: Working) -> list[str]:
    return [node for group, nodes in working.items() for node in group if node not in nodes]


async def _pause(waited: float) -> None:
    await asyncio.sleep(min(max(POLL_SECONDS, waited / PAUSE_DIVISOR), PAUSE_SECONDS_MAX))
