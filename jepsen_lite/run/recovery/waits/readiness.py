"""Wait until the nodes of a target serve requests, at the start of a run and after its faults."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Coroutine, Sequence
from typing import Any

from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.interface import ClusterNotReady, describe_exits, refusals
from jepsen_lite.machine.cluster.open_ports import closed_ports, not_reopened, open_ports
from jepsen_lite.machine.cluster.returning import await_return
from jepsen_lite.run.recovery.observations import Unready
from jepsen_lite.run.recovery.waits.clock import Clock
from jepsen_lite.run.recovery.waits.ready_wait import ReadyWait
from jepsen_lite.run.stop import unless_stopped
from jepsen_lite.user_code.hooks import raise_if_loop_is_blocked
from jepsen_lite.workload.on_target import RETRY_SECONDS, TargetWorkload


class Readiness:
    """Waits for up to *within* seconds, which `ReadyWait` may grant twice.

    *writers* returns the nodes that have accepted a write since the latest fault. *ports* are those
    that were open before the faults, and must open again.
    """

    def __init__(
        self,
        cluster: CommandCluster,
        load: TargetWorkload,
        ready: ReadyWait,
        writers: Callable[[], Collection[str]] = tuple,
        ports: Collection[tuple[str, str]] = (),
    ) -> None:
        self._cluster, self._load, self._ready = cluster, load, ready
        self._writers, self._open_ports = writers, set(ports)
        self._missing: Sequence[str] = ()
        self._are_to_blame = True

    @property
    def missing(self) -> tuple[str, ...]:
        """The nodes at which the latest wait has failed, as far as they are known."""
        return tuple(self._missing)

    async def set_up(self, within: float) -> str:
        """Wait for new nodes, and set up the workload. Return why they do not serve, or ""."""
        return await self._become_ready(within, set_up=True)

    async def serving(self, within: float, clock: Clock | None = None) -> str:
        """Wait until the nodes are ready, serve and listen. Return why they do not, or "".

        With a *clock*, the clients are running.
        """
        if clock:  # A write is usually in flight, and costs less than a probe.
            await self._cluster.until(self._have_written, RETRY_SECONDS)
        problem = await self._become_ready(within, clock)
        return problem or await self._await_ports(min(within, clock.left()) if clock else within)

    async def await_recovery(self, within: float, clock: Clock | None = None) -> Unready | None:
        """Wait like `serving`, but repair a node that refuses its damaged disk."""
        if self._cluster.damaged:
            problem = await await_return(self._cluster, self.serving, within)
        else:
            problem = await self.serving(within, clock)
        return Unready(problem, self.missing, self._are_to_blame) if problem else None

    def _have_written(self) -> bool:
        return len(self._writers()) >= self._load.serving

    async def _await_responses(self) -> None:
        """Wait until enough nodes have accepted a write or served a probe."""
        if not self._have_written():
            await _unless(self._have_written, self._load.probe())

    async def _become_ready(
        self, within: float, clock: Clock | None = None, *, set_up: bool = False
    ) -> str:
        """Wait for `ready` and for responses, but give up as soon as a node exits."""
        cluster = self._cluster
        ends = 0 if set_up else len(describe_exits(cluster) + refusals(cluster))
        self._missing, self._are_to_blame = (), True

        def exited() -> bool:
            if set_up and cluster.supervisor.is_active:
                return False
            return len(cluster.unexpected_ends) + len(cluster.excused_ends) > ends

        if why := await _unless(exited, self._await_service(within, clock, set_up=set_up)):
            raise_if_loop_is_blocked()
        if why is None or (why and exited()):
            self._missing = [node for node in cluster.nodes if node not in cluster.running()]
            return "; ".join(dict.fromkeys(describe_exits(cluster) + refusals(cluster)))
        return why

    async def _await_service(self, within: float, clock: Clock | None, *, set_up: bool) -> str:
        load = self._load
        try:
            left = await self._ready.wait(within, clock)
        except ClusterNotReady as failure:
            self._missing = self._cluster.unready
            return str(failure)
        deadline = asyncio.get_running_loop().time() + max(left, clock.moment if clock else 0)
        try:
            async with asyncio.timeout_at(deadline):
                if set_up:
                    await load.set_up()
                await (self._await_responses() if clock else load.probe())
        except TimeoutError:
            unserved = [] if set_up else load.unserved(self._only_slow(deadline, within))
            if unserved is None:
                return ""
            closed = self._closed()
            self._missing, self._are_to_blame = closed or unserved, bool(closed)
            nodes = "; ".join(f"{node} ({why})" for node, why in load.errors.items())
            if not set_up and load.serving > 1:
                nodes += f"; {load.serving} nodes served requests at the start"
            waited = clock.seconds if clock else within
            return f"requests still failed after {waited:g} s at {nodes}"
        return ""

    def _only_slow(self, deadline: float, within: float) -> set[str]:
        """Return the nodes that accept writes, and whose probes have lately only timed out.

        A probe may read all the data. A node that is only slow at that has come back.
        """
        probing = self._load.probing_since.items()
        slow = {node for node, since in probing if since < deadline - within / 10}
        return slow.intersection(self._writers())

    async def _await_ports(self, within: float) -> str:
        def missing() -> str:
            return not_reopened(self._open_ports, open_ports(self._cluster.members.values()))

        await self._cluster.until(lambda: not missing(), within)
        self._missing = self._closed()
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
