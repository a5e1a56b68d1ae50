"""Workers that fetch jobs from a broker with long polls. Each job is finished at least once."""

import asyncio
from contextlib import suppress

from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import POLL_SECONDS, RETRY_SECONDS, RefusedError, Server
from benchmarks.detection.ordinary.storage import Table

_REDELIVERY_SECONDS = 1
_GIVE_UP_SECONDS = 20


class Broker(Server):
    """The broker, which has a queue for each worker. It stores who finished each job, or ""."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._table = Table(host)
        self._taken: dict[int, float] = {}
        self._queues = {worker: asyncio.Queue[int]() for worker in sorted(host.peers)}
        for job in self._finished_by(""):
            self._queue(job)

    async def on_submit(self, job: int) -> None:
        """Store and queue *job*."""
        self._table.update({str(job): ""})
        self._queue(job)

    async def on_take(self, worker: str) -> int | None:
        """Wait a while for a job, and return it or None. Queue the overdue jobs again."""
        job = None
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_SECONDS):
                job = await self._queues[worker].get()
        now = asyncio.get_running_loop().time()
        if job is not None:
            self._taken[job] = now + _REDELIVERY_SECONDS
        elif self.host.bug == "reclaim-needs-traffic":
            return None
        for overdue in [one for one, due in self._taken.items() if due <= now]:
            del self._taken[overdue]
            self._queue(overdue)
        return job

    async def on_finish(self, job: int, worker: str) -> None:
        """Record that *worker* has finished *job*."""
        self._table.update({str(job): worker})
        self._taken.pop(job, None)

    async def on_finished(self) -> dict[str, list[int]]:
        """Return the finished jobs by worker."""
        return {worker: self._finished_by(worker) for worker in self.host.peers}

    async def on_pending(self) -> list[int]:
        """Return the other jobs."""
        return self._finished_by("")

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
        while True:
            try:
                with broker.connection() as connection:
                    job = await connection.call("take", self.host.name, timeout=timeout)
                    has_connected, last_contact = True, now()
                    if job is not None:
                        await connection.call("finish", job, self.host.name, timeout=timeout)
            except (OSError, RefusedError) as error:
                self.host.log(str(error))
                if bug == "start-not-retried" and not has_connected:
                    return
                if bug == "retries-exhausted" and now() > last_contact + _GIVE_UP_SECONDS:
                    return
                await asyncio.sleep(RETRY_SECONDS)
