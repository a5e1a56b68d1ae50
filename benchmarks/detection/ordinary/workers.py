"""Workers that fetch jobs from a broker with long polls. Each job is finished at least once."""

import asyncio
from contextlib import suppress
from typing import NamedTuple

from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import POLL_SECONDS, RETRY_SECONDS, RefusedError, Server
from benchmarks.detection.ordinary.storage import Table

_REDELIVERY_SECONDS = 1
_GIVE_UP_SECONDS = 20
_PREFETCH_JOBS = 4
_WORK_SECONDS = 0.02


class _Batch(NamedTuple):
    """The jobs that one *incarnation* of a worker took together."""

    jobs: list[int]
    incarnation: str
    due: float


class Broker(Server):
    """The broker, which has a queue for each worker. It stores who finished each job, or ""."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._table = Table(host)
        self._taken: dict[str, list[_Batch]] = {worker: [] for worker in host.peers}
        self._queues = {worker: asyncio.Queue[int]() for worker in sorted(host.peers)}
        for job in self._finished_by(""):
            self._queue(job)

    async def on_submit(self, job: int) -> None:
        """Store and queue *job*."""
        self._table.update({str(job): ""})
        self._queue(job)

    async def on_take(self, worker: str, incarnation: str) -> list[int]:
        """Wait a while for a job, and return up to four. Queue the worker's overdue jobs again."""
        jobs, queue, taken = [], self._queues[worker], self._taken[worker]
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_SECONDS):
                jobs.append(await queue.get())
        while len(jobs) < _PREFETCH_JOBS and not queue.empty():
            jobs.append(queue.get_nowait())
        now = asyncio.get_running_loop().time()
        if jobs:
            taken.append(_Batch(jobs, incarnation, now + _REDELIVERY_SECONDS))
        elif self.host.bug == "reclaim-needs-traffic":
            return []
        while taken and taken[0].due <= now:
            batch = taken.pop(0)
            self._reclaim(batch.jobs, has_died=batch.incarnation != incarnation)
        return jobs

    async def on_finish(self, job: int, worker: str) -> None:
        """Record that *worker* has finished *job*."""
        self._table.update({str(job): worker})

    async def on_finished(self) -> dict[str, list[int]]:
        """Return the finished jobs by worker."""
        return {worker: self._finished_by(worker) for worker in self.host.peers}

    async def on_pending(self) -> list[int]:
        """Return the other jobs."""
        return self._finished_by("")

    def _reclaim(self, jobs: list[int], *, has_died: bool) -> None:
        for job in jobs:
            if not self._table.rows[str(job)]:
                self._queue(job)
                if has_died and self.host.bug == "prefetched-jobs-dropped":
                    return

    def _queue(self, job: int) -> None:
        queues = list(self._queues.values())
        queues[job % len(queues)].put_nowait(job)

    def _finished_by(self, worker: str) -> list[int]:
        return [int(job) for job, name in self._table.rows.items() if name == worker]


class Worker(Server):
    """A worker. If a bug makes it give up, its process keeps running."""

    async def background(self) -> None:
        """Take and finish jobs, and connect again after an error."""
        [broker], bug, now = self.pools("broker"), self.host.bug, asyncio.get_running_loop().time
        timeout = None if bug == "poll-without-timeout" else 2 * POLL_SECONDS
        has_connected, last_contact = False, now()
        name, incarnation = self.host.name, self.host.incarnation
        while True:
            jobs = []
            try:
                with broker.connection() as connection:
                    jobs = await connection.call("take", name, incarnation, timeout=timeout)
                    has_connected, last_contact = True, now()
                    for job in jobs:
                        await asyncio.sleep(_WORK_SECONDS)
                        await connection.call("finish", job, name, timeout=timeout)
            except (OSError, RefusedError) as error:
                self.host.log(str(error))
                if bug == "eof-stops-worker" and not jobs and isinstance(error.__cause__, EOFError):
                    return
                if bug == "start-not-retried" and not has_connected:
                    return
                if bug == "retries-exhausted" and now() > last_contact + _GIVE_UP_SECONDS:
                    return
                await asyncio.sleep(RETRY_SECONDS)
