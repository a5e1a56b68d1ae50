"""The gate between faults, at which a system must show that it works.

Without it, a fault could hit a node that is still starting, and so test nothing. It could also hide
what the previous fault did, for example by restarting a worker that is stuck.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Coroutine
from contextlib import AbstractContextManager, asynccontextmanager, suppress
from functools import partial
from typing import Any, Final

from jepsen_lite.machine.cluster.interface import POLL_SECONDS, BaseCluster, ClusterNotReady
from jepsen_lite.machine.cluster.returning import await_return
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.observer import Expectations, Look
from jepsen_lite.plan import REPLAY
from jepsen_lite.workload.activity import Activity

LULL_SECONDS: Final = (0.3, 5.0)
"""How long a lull waits after the last job, and at most for the jobs."""


class WorkUnfinished(ClusterNotReady):
    """The nodes serve requests, but a worker or a job makes no progress."""


class RequestsFail(ClusterNotReady):
    """The nodes respond, but some fail more requests than before the faults."""


class WritesStopped(ClusterNotReady):
    """No write has succeeded since a fault was healed."""


class Gate:
    """Decides when the system must show that it works. The clients must be running.

    If *expected* has no `health`, a successful write is enough.
    """

    def __init__(
        self, cluster: BaseCluster, journal: Journal, activity: Activity, expected: Expectations
    ) -> None:
        self._cluster = cluster
        self._journal = journal
        self._activity = activity
        self._expected = expected
        self._health, self._workers = expected.health, expected.workers
        self._checking = asyncio.Lock()
        self._passed_after: int | None = None
        """How many faults had ended when the system last passed."""
        self._seconds = 0.0
        """How long that took."""
        self.on_lasting_doubt: Callable[[int], None] = lambda _: None
        """Called with the start of a check that let requests go on failing without any fault."""
        self.inspect: Callable[[], Coroutine[Any, Any, None]] | None = None
        """Called before a gap, if the system has passed. It is cancelled if a fault begins."""
        self._inspecting_seconds = 0.0

    async def before_fault(self) -> None:
        """Check the nodes, unless a fault is active or they have worked since the latest one."""
        closed = self._journal.closed
        when = _after(closed[-1].kind) if closed else "before the first fault"
        await self._check(
            when, Look.BRIEF, insists=bool(self._health and self._health.has_doubts())
        )

    async def after_fault(self, kind: str, *, still_active: int = 0, closely: bool = False) -> bool:
        """Check the nodes after a fault of *kind*. While others are active, a write is enough.

        Raise `ClusterNotReady` if the system fails although no fault is active. If the caller
        itself keeps some faults *still_active*, they may be the cause, so return False instead.
        """
        cluster, activity, journal = self._cluster, self._activity, self._journal
        if kind == REPLAY and journal.closed:
            kind = journal.closed[-1].kind
        since_ns, within = cluster.now(), self._expected.recovery_seconds

        def has_written() -> bool:
            return bool(activity.writers_since(since_ns)) or not activity.writes

        def is_over() -> bool:
            return has_written() or bool(self._health and not journal.active)

        look = Look.CLOSE if closely else Look.BRIEF
        while not (await self._check(_after(kind), look) or has_written()):
            faults = len(journal.closed)
            if await await_patiently(cluster, is_over, within, self._expected.extend_timeouts):
                continue
            if len(journal.active) <= still_active and len(journal.closed) == faults:
                if still_active:
                    return False
                problem = f"no write succeeded in the {within:g} s {_after(kind)}"
                raise WritesStopped(activity.explain(problem))
        if not journal.active:
            cluster.supervisor.excused.clear()
        return True

    async def recheck(self, when: str, look: Look = Look.CLOSE) -> None:
        """Check the nodes, even if they have passed since the latest fault."""
        await self._check(when, look, insists=True)

    async def at_end(self) -> str:
        """Check the nodes once more, because one may fail late. Return the problem, or ""."""
        try:
            await self.recheck("at the end", Look.FULL)
        except ClusterNotReady as failure:
            return str(failure)
        return ""

    @property
    def excused_seconds(self) -> float:
        """The time at this gate that must not be taken from the faults."""
        return self._inspecting_seconds + (self._health.excused_seconds if self._health else 0)

    async def rest(self, seconds: float) -> None:
        """Leave a gap of *seconds* between two faults. Checking the nodes is part of it."""
        spent, self._seconds = self._seconds, 0.0
        await self._inspect()
        await asyncio.sleep(max(seconds - spent, seconds / 4))

    async def drain(self) -> str:
        """Wait only for the outstanding jobs, which needs no clients. Return the problem, or ""."""
        try:
            if self._workers:
                await self._workers.drain()
        except WorkUnfinished as failure:
            return str(failure)
        return ""

    @asynccontextmanager
    async def lull(self) -> AsyncIterator[None]:
        """Pause the clients, and enter the block once the workers have run out of jobs."""
        least, most = LULL_SECONDS
        async with self._expected.pause_clients():
            if not self._journal.active:  # Overlapping faults of a schedule keep their timing.
                with suppress(TimeoutError):
                    await asyncio.wait_for(self.drain(), most)
                await asyncio.sleep(least)
            yield

    async def unstarted(self, nodes: Collection[str]) -> tuple[str, ...]:
        """Return those of *nodes* that are running, but have not finished starting."""
        return await self._workers.unstarted(nodes) if self._workers else ()

    async def readiness(self, within: float | None = None, *, restart: bool = True) -> str:
        """Wait until all nodes are back from a fault of their disks, by default as for a recovery.

        Return why they are not, or "". No fault may keep a node down. If *restart* is true, a node
        that has exited gets one more chance, as it would under a service manager.
        """
        cluster = self._cluster
        if self._is_quiet_since(self._passed_after) and cluster.running() == tuple(cluster.nodes):
            return ""
        wait = partial(await_return, cluster, self._expected.await_ready, restart=restart)
        if within is not None:
            return await wait(within)
        return await cluster.operator.attend(wait, self._expected.recovery_seconds)

    async def _check(self, when: str, look: Look, *, insists: bool = False) -> bool:
        """Require every node to work. Return False if a fault is active, or begins meanwhile."""
        if self._health is None:
            return False
        async with self._checking:
            faults, begin_ns = len(self._journal.closed), self._cluster.now()
            again = self._passed_after == faults
            if self._journal.active or (again and not insists):
                return not self._journal.active
            self._passed_after, excused = None, self.excused_seconds
            checking = await self._while_quiet(self._health.require(when, look, again=again))
            if self._is_quiet_since(faults):
                checking.result()
                self._passed_after, self._seconds = faults, (self._cluster.now() - begin_ns) / 1e9
                if self.excused_seconds > excused:
                    self.on_lasting_doubt(begin_ns)
            return self._is_quiet_since(faults)

    async def _inspect(self) -> None:
        if self.inspect is None:
            return
        async with self._checking:
            if self._is_quiet_since(self._passed_after):
                begin_ns = self._cluster.now()
                inspecting = await self._while_quiet(self.inspect())
                self._inspecting_seconds += (self._cluster.now() - begin_ns) / 1e9
                if not inspecting.cancelled():
                    inspecting.result()

    async def _while_quiet(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run *work* until it ends or a fault begins, and return its finished task."""
        faults, task = len(self._journal.closed), asyncio.create_task(work)
        try:
            while self._is_quiet_since(faults) and not task.done():
                await asyncio.wait([task], timeout=POLL_SECONDS)
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        return task

    def _is_quiet_since(self, faults: int | None) -> bool:
        return not self._journal.active and len(self._journal.closed) == faults


async def await_patiently(
    cluster: BaseCluster,
    condition: Callable[[], bool],
    within: float,
    extend_timeouts: Callable[[], AbstractContextManager[object]],
) -> bool:
    """Wait like `cluster.until`, with longer timeouts for the clients in the middle of the wait.

    Clients that give up and retry can keep a slow node from ever clearing its backlog. At both
    ends, they must give up soon, because their connections may be dead.
    """
    await cluster.until(condition, within / 6)
    with extend_timeouts():
        await cluster.until(condition, within * 4 / 6)
    return await cluster.until(condition, within / 6)


def _after(kind: str) -> str:
    return f"after the fault {kind} was healed"
