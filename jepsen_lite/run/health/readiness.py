"""Wait until the nodes of a target serve requests, at the start of a run and after its faults."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Coroutine, Sequence
from typing import Any

from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.interface import describe_exits, refusals
from jepsen_lite.machine.cluster.open_ports import closed_ports, not_reopened, open_ports
from jepsen_lite.machine.cluster.returning import await_return
from jepsen_lite.run.health.judgement import Clock
from jepsen_lite.run.health.ready_wait import ReadyWait
from jepsen_lite.run.stop import unless_stopped
from jepsen_lite.user_code.hooks import raise_if_loop_is_blocked
from jepsen_lite.workload.on_target import RETRY_SECONDS, TargetWorkload


class Readiness:
    """Each wait returns why the nodes do not serve after *within* seconds, or "".

    `ReadyWait` may grant that time twice.
    """

    def __init__(self, cluster: CommandCluster, load: TargetWorkload, ready: ReadyWait) -> None:
        self._cluster = cluster
        self._load = load
        self.ready = ready
        self._open_ports: set[tuple[str, str]] = set()
        self.writers: Callable[[], Collection[str]] = tuple
        """Returns the nodes that have accepted a write since the latest fault."""
        self.missing: Sequence[str] = ()
        """The nodes at which the latest wait has failed, as far as they are known."""
        self.are_to_blame = True
        """False if only their requests failed, which a node behind them may have caused."""

    def note_ports(self) -> None:
        """Remember the ports that are open now. From now on, `serving` waits for them."""
        self._open_ports = open_ports(self._cluster.members.values())

    async def set_up(self, within: float) -> str:
        """Wait until the new nodes are ready, set up the workload, and wait until they serve."""
        begin_ns = self._cluster.now()
        problem = await self._become_ready(within, set_up=True)
        self._cluster.restart_seconds = (self._cluster.now() - begin_ns) / 1e9
        return problem

    async def serving(self, within: float, clock: Clock | None = None) -> str:
        """Wait until the nodes are ready, serve and listen. With a *clock*, clients are running."""
        if clock:  # A write is usually in flight, and costs less than a probe.
            await self._cluster.until(self._have_written, RETRY_SECONDS)
        problem = await self._become_ready(within, clock)
        return problem or await self._await_ports(min(within, clock.left()) if clock else within)

    async def recovery(self, within: float, clock: Clock | None = None) -> str:
        """Wait like `serving`, but repair a node that refuses its damaged disk."""
        if self._cluster.damaged:
            return await await_return(self._cluster, self.serving, within)
        return await self.serving(within, clock)

    def _have_written(self) -> bool:
        return len(self.writers()) >= self._load.serving

    async def _await_responses(self) -> None:
        """Wait until enough nodes have accepted a write or served a probe."""
        if not self._have_written():
            await _unless(self._have_written, self._load.probe())

    async def _become_ready(
        self, within: float, clock: Clock | None = None, *, set_up: bool = False
    ) -> str:
        cluster, load = self._cluster, self._load
        ends = 0 if set_up else len(describe_exits(cluster) + refusals(cluster))
        self.missing, self.are_to_blame = (), True

        async def wait() -> str:
            try:
                left = await self.ready.wait(within, clock)
            except ClusterNotReady as failure:
                self.missing = cluster.unready
                return str(failure)
            deadline = asyncio.get_running_loop().time() + max(left, clock.moment if clock else 0)
            try:
                async with asyncio.timeout_at(deadline):
                    if set_up:
                        await load.set_up()
                    await (self._await_responses() if clock else load.probe())
            except TimeoutError:
                # A probe may read all the data. A node that is only slow at that has come back.
                quiet = load.probing_since.items()
                slow = {node for node, since in quiet if since < deadline - within / 10}
                unserved = [] if set_up else load.unserved(slow.intersection(self.writers()))
                if unserved is None:
                    return ""
                self.missing, self.are_to_blame = self._closed() or unserved, bool(self._closed())
                nodes = "; ".join(f"{node} ({why})" for node, why in load.errors.items())
                if not set_up and load.serving > 1:
                    nodes += f"; {load.serving} nodes served requests at the start"
                waited = clock.seconds if clock else within
                return f"requests still failed after {waited:g} s at {nodes}"
            return ""

        def exited() -> bool:
            if set_up and cluster.supervisor.is_active:
                return False
            return len(cluster.unexpected_ends) + len(cluster.excused_ends) > ends

        if why := await _unless(exited, wait()):
            raise_if_loop_is_blocked()
        if why is None or (why and exited()):
            self.missing = [node for node in cluster.nodes if node not in cluster.running()]
            return "; ".join(dict.fromkeys(describe_exits(cluster) + refusals(cluster)))
        return why

    async def _await_ports(self, within: float) -> str:
        def missing() -> str:
            return not_reopened(self._open_ports, open_ports(self._cluster.members.values()))

        await self._cluster.until(lambda: not missing(), within)
        self.missing = self._closed()
        return (problem := missing()) and f"after {round(within, 1):g} s, {problem}"

    def _closed(self) -> list[str]:
        ports = closed_ports(self._open_ports, open_ports(self._cluster.members.values()))
        return sorted({node for node, _ in ports})


async def _unless(
    is_hopeless: Callable[[], bool], work: Coroutine[Any, Any, str | None]
) -> str | None:
    """Return the result of *work*. Cancel it and return None once *is_hopeless* returns true."""
    hopeless = asyncio.Event()

    async def watch() -> None:
        while not is_hopeless():  # noqa: ASYNC110  # there is no event for this
            await asyncio.sleep(RETRY_SECONDS)
        hopeless.set()

    watching = asyncio.create_task(watch())
    try:
        return await unless_stopped(work, hopeless)
    finally:
        watching.cancel()
