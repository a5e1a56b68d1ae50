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

from collections.abc import Collection

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.observations import Unseen
from jepsen_lite.run.recovery.workers.backends import Backends
from jepsen_lite.run.recovery.workers.record import WorkRecord
from jepsen_lite.run.recovery.workers.relays import find_relays
from jepsen_lite.run.recovery.workers.standby_count import count_standbys, recount_standbys
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.run.recovery.workers.watch import Watcher
from jepsen_lite.target import Target, defines
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.backlog_reader import BacklogReader
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.on_target import TargetWorkload


class Background:
    """Waits for the work that the nodes of *cluster* do in the background."""

    def __init__(self, cluster: BaseCluster, target: Target, load: TargetWorkload) -> None:
        has_ready, needs_workers = defines(target, "ready"), isinstance(load.workload, Set)
        self.cluster = cluster
        self._start_seconds = target.start_seconds
        self._job_seconds = max(target.recovery_seconds, target.settle_seconds)
        self.record = WorkRecord.new(cluster, self._job_seconds, has_ready=has_ready)
        """What the waits so far have shown."""
        self._reader = BacklogReader(load, tuple(cluster.with_clients()))
        self._watcher = Watcher(cluster, self._reader, self.record, needs_workers)
        self._backends = Backends(cluster, has_ready=has_ready)

    async def wait(self, within: float, *, is_last: bool, may_pause: bool) -> None:
        """Wait for all the evidence for about *within* seconds, or raise `WorkUnfinished`.

        The last wait has its full length, however long the nodes took to come back, because a
        queue may start its redelivery timer only then. It is longer if the target allows more time
        for settling, or for a first start. If *may_pause* is true, nodes are paused to find relays.
        """
        record = self.record
        if is_last:
            within = max(self._job_seconds, self._start_seconds if record.starts.is_first else 0)
        async with self._reader:
            if record.standbys.are_counted:
                await recount_standbys(self._watcher, within)
            else:
                await count_standbys(self._watcher, within)
                if may_pause:
                    await find_relays(self._watcher, within)
        failing = await self._backends.await_answers(within, known=record.unseen.reasons)
        record.unseen.add(failing, Unseen.ONLY_ERRORS)
        record.starts.note_gate()

    async def drain(self) -> None:
        """Wait only for the jobs that are outstanding now, or raise `WorkUnfinished`."""
        async with self._reader:
            await self._watcher.drain(self._job_seconds)

    async def unstarted(self, nodes: Collection[str]) -> tuple[str, ...]:
        """Return those of *nodes* that are running, but have shown no sign of life yet."""
        return await self.record.starts.unstarted(nodes)

    async def backlog(self) -> Backlog | None:
        """Return the jobs as they are now, or None if there are none or they cannot be read."""
        async with self._reader:
            backlog = await self._reader.read()
        return backlog if isinstance(backlog, Backlog) else None

    async def stuck_workers(self, unready: Collection[str]) -> tuple[str, ...]:
        """After the final reads, return the running workers that are *unready* or still stuck."""
        progress = self.record.progress
        backlog = await self.backlog() if progress.stuck else None
        were_only_slow = backlog is not None and backlog.finished > progress.finished
        failed = set(unready) if were_only_slow else {*unready, *progress.stuck}
        failed.intersection_update(self.cluster.running())
        workers = self.record.roles.workers(await Traffic.of(self.cluster))
        return tuple(sorted(failed.intersection(workers)))
