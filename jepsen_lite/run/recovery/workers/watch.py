"""One wait for the jobs, and for the nodes that should work."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from jepsen_lite.machine.cluster.interface import POLL_SECONDS, BaseCluster
from jepsen_lite.run.recovery.workers.job_watch import JobWatch
from jepsen_lite.run.recovery.workers.roles import Roles
from jepsen_lite.run.recovery.workers.standbys import Group, Standbys, Working, lacks_nodes
from jepsen_lite.run.recovery.workers.starts import Starts
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.support.clock import seconds
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.backlog_reader import BacklogReader, FailedRead

PAUSE_SECONDS_MAX: Final = 0.5

STANDBY_SECONDS: Final = 4.0
STANDBY_JOBS: Final = 5
"""A node that has started is taken for a standby once it has been idle for `STANDBY_SECONDS`, and
the others have finished `STANDBY_JOBS` jobs for each worker."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Watched:
    """How things stood when a wait ended."""

    waited: float
    traffic: Traffic
    working: Working
    lacks_jobs: bool
    failed_read: FailedRead | None


@dataclass(frozen=True, slots=True)
class Watcher:
    """Waits for the work in *cluster*. It only adds to *roles* and *starts* what it has seen."""

    cluster: BaseCluster
    reader: BacklogReader
    roles: Roles
    starts: Starts
    standbys: Standbys
    needs_workers: bool
    """Whether the backlog is of ordinary writes, and is read only if a node may be a worker."""

    async def watch(self, jobs: JobWatch, *, wants_all: bool, awaits_backlog: bool) -> Watched:
        """Wait for the *jobs*, and for the nodes that should work. Wait briefly for the others.

        Unless it *awaits_backlog*, any one finished job is enough.
        """
        first = traffic = await Traffic.of(self.cluster)
        begin_ns, started_at, standbys = self.cluster.now(), 0.0, self.standbys
        while True:
            backlog = await self.reader.read() if self._has_jobs(traffic) else None
            waited = seconds(self.cluster.now() - begin_ns)
            if isinstance(backlog, Backlog):
                jobs.note(backlog, waited)
                self.roles.finishers.update(filter(backlog.by_node.get, self.cluster.nodes))
            working = dict(self._working(jobs, first, traffic))
            idle = [node for group, nodes in working.items() for node in group if node not in nodes]
            starting = self.starts.awaited(traffic, jobs.workers)
            is_done = jobs.finished_at is not None and not (awaits_backlog and jobs.awaited)
            lacks_jobs = backlog is not None and not is_done
            if starting or not self.starts.have_started(idle, traffic):
                started_at = waited
            if self._has_had_its_chance(jobs, waited, started_at):
                awaits_nodes = standbys.are_counted and lacks_nodes(working, standbys.spare)
            else:
                awaits_nodes = lacks_nodes(working, () if wants_all else standbys.spare)
            if not (starting or lacks_jobs or awaits_nodes) or jobs.is_overdue(waited):
                return Watched(
                    waited=waited,
                    traffic=traffic,
                    working=working,
                    lacks_jobs=lacks_jobs,
                    failed_read=backlog if isinstance(backlog, FailedRead) else None,
                )
            await _pause(waited)
            traffic = await Traffic.of(self.cluster)

    async def drain(self, jobs: JobWatch) -> Watched | None:
        """Wait only for the *jobs* that are outstanding now. Return None once they are finished."""
        begin_ns, traffic = self.cluster.now(), await Traffic.of(self.cluster)
        has_jobs = self._has_jobs(traffic)
        while has_jobs and (backlog := await self.reader.read()) is not None:
            waited = seconds(self.cluster.now() - begin_ns)
            if isinstance(backlog, Backlog):
                jobs.note(backlog, waited)
                if not jobs.awaited:
                    break
            if jobs.is_overdue(waited):
                failed = backlog if isinstance(backlog, FailedRead) else None
                return Watched(
                    waited=waited, traffic=traffic, working={}, lacks_jobs=True, failed_read=failed
                )
            await _pause(waited)
        return None

    def _has_jobs(self, traffic: Traffic) -> bool:
        return not self.needs_workers or any(map(traffic.is_hidden, self.cluster.nodes))

    def _has_had_its_chance(self, jobs: JobWatch, waited: float, started_at: float) -> bool:
        """Return whether a node that is still idle has had enough time and jobs to be a standby.

        One that was slow to start, until *started_at*, gets as long again to begin its work.
        """
        has_waited = waited - started_at >= max(STANDBY_SECONDS, started_at)
        return has_waited and jobs.finished >= STANDBY_JOBS * len(self.roles.job_nodes())

    def _working(
        self, jobs: JobWatch, first: Traffic, traffic: Traffic
    ) -> Iterator[tuple[Group, set[str]]]:
        """Yield each role whose work can be seen, with its nodes that have worked since *first*."""
        for group in self.roles.groups(self.standbys.spare):
            if self.roles.do_jobs(group):
                yield group, jobs.workers.intersection(group)
            elif not self.starts.has_ready and all(
                traffic.is_hidden(node) and traffic.is_server(node) for node in group
            ):
                yield group, {node for node in group if traffic.sent(node) > first.sent(node)}


async def _pause(waited: float) -> None:
    """Wait before the next poll, and longer as time passes, because a poll may read every job."""
    await asyncio.sleep(min(max(POLL_SECONDS, waited / 10), PAUSE_SECONDS_MAX))
