"""Wait until the nodes of a target serve requests, at the start of a run and after its faults."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Coroutine
from dataclasses import replace
from enum import Enum, auto
from typing import Any, Final, TypeVar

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

SLOW_SHARE: Final = 0.1
"""A node is only slow if its probes had no error but timeouts in this last share of a wait."""

Result = TypeVar("Result")


class _Service(Enum):
    """The result of a wait that has succeeded. None means that it was cancelled."""

    WORKS = auto()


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
        self._latest: Unready | None = None
        """The result of the latest `serving`, whether a gate or a fault asked for it."""

    @property
    def missing(self) -> tuple[str, ...]:
        """The nodes at which the latest wait has failed. Later stages wait less for them."""
        return self._latest.nodes if self._latest else ()

    async def set_up(self, within: float) -> Unready | None:
        """Wait for new nodes, and set up the workload. Return why they do not serve."""

        def has_exited() -> bool:
            return not self._cluster.supervisor.is_active and self._exits() > 0

        return await self._unless_exited(has_exited, self._await_set_up(within))

    async def serving(self, within: float, clock: Clock | None = None) -> Unready | None:
        """Wait until the nodes are ready, serve and listen. Return why they do not.

        With a *clock*, the clients are running.
        """
        if clock:  # A write is usually in flight, and costs less than a probe.
            await self._cluster.until(self._have_written, RETRY_SECONDS)
        self._latest, exits = None, self._exits()
        service = self._await_service(within, clock)
        unready = await self._unless_exited(lambda: self._exits() > exits, service)
        if unready is None:
            unready = await self._await_ports(min(within, clock.left()) if clock else within)
        self._latest = unready
        return unready

    async def why_unready(self, within: float) -> str:
        """Wait like `serving`, in the form that a fault needs: return only the text, or ""."""
        unready = await self.serving(within)
        return unready.text if unready else ""

    async def await_recovery(self, within: float, clock: Clock | None = None) -> Unready | None:
        """Wait like `serving`, but repair a node that refuses its damaged disk."""
        if not self._cluster.damaged:
            return await self.serving(within, clock)
        if text := await await_return(self._cluster, self.why_unready, within):
            return replace(self._latest, text=text) if self._latest else Unready(text)
        return None

    async def _unless_exited(
        self, has_exited: Callable[[], bool], wait: Coroutine[Any, Any, Unready | _Service]
    ) -> Unready | None:
        """Return why *wait* failed. Give up as soon as a node *has_exited*, and report that."""
        result = await _unless(has_exited, wait)
        if result is _Service.WORKS:
            return None
        if result:
            raise_if_loop_is_blocked()
            if not has_exited():
                return result
        cluster = self._cluster
        return Unready(
            "; ".join(dict.fromkeys(describe_exits(cluster) + refusals(cluster))),
            tuple(node for node in cluster.nodes if node not in cluster.running()),
            are_to_blame=result is None or result.are_to_blame,
        )

    def _exits(self) -> int:
        return len(self._cluster.unexpected_ends) + len(self._cluster.excused_ends)

    async def _await_set_up(self, within: float) -> Unready | _Service:
        try:
            left = await self._ready.wait(within, None)
        except ClusterNotReady as failure:
            return Unready(str(failure), tuple(self._cluster.unready))
        try:
            async with asyncio.timeout(max(left, 0)):
                await self._load.set_up()
                await self._load.probe()
        except TimeoutError:
            return Unready(self._describe_errors(within), are_to_blame=False)
        return _Service.WORKS

    async def _await_service(self, within: float, clock: Clock | None) -> Unready | _Service:
        try:
            left = await self._ready.wait(within, clock)
        except ClusterNotReady as failure:
            return Unready(str(failure), tuple(self._cluster.unready))
        deadline = asyncio.get_running_loop().time() + max(left, clock.moment if clock else 0)
        try:
            async with asyncio.timeout_at(deadline):
                await (self._await_responses() if clock else self._load.probe())
        except TimeoutError:
            unserved = self._load.unserved(self._only_slow(deadline - SLOW_SHARE * within))
            if unserved is not None:
                return self._failed_probes(unserved, clock.seconds if clock else within)
        return _Service.WORKS

    def _have_written(self) -> bool:
        return len(self._writers()) >= self._load.serving

    async def _await_responses(self) -> None:
        """Wait until enough nodes have accepted a write or served a probe."""
        if not self._have_written():
            await _unless(self._have_written, self._load.probe())

    def _only_slow(self, since: float) -> set[str]:
        """Return the nodes that accept writes, and whose probes have only timed out *since* then.

        A probe may read all the data. A node that is only slow at that has come back.
        """
        slow = {node for node, begin in self._load.probing_since.items() if begin < since}
        return slow.intersection(self._writers())

    def _failed_probes(self, unserved: Collection[str], waited: float) -> Unready:
        """Blame the nodes whose ports are closed. The *unserved* ones may only pass an error on."""
        text, serving = self._describe_errors(waited), self._load.serving
        if serving > 1:
            text += f"; {serving} nodes served requests at the start"
        closed = self._closed(self._ports_now())
        return Unready(text, closed or tuple(unserved), are_to_blame=bool(closed))

    def _describe_errors(self, waited: float) -> str:
        nodes = "; ".join(f"{node} ({why})" for node, why in self._load.errors.items())
        return f"requests still failed after {waited:g} s at {nodes}"

    async def _await_ports(self, within: float) -> Unready | None:
        await self._cluster.until(lambda: not self._closed(self._ports_now()), within)
        ports = self._ports_now()
        if not (closed := self._closed(ports)):
            return None
        text = f"after {round(within, 1):g} s, {not_reopened(self._open_ports, ports)}"
        return Unready(text, closed)

    def _ports_now(self) -> set[tuple[str, str]]:
        return open_ports(self._cluster.members.values())

    def _closed(self, ports: set[tuple[str, str]]) -> tuple[str, ...]:
        """Return the nodes that had a port open before the faults, which *ports* lack."""
        return tuple(sorted({node for node, _ in closed_ports(self._open_ports, ports)}))


async def _unless(
    is_hopeless: Callable[[], bool], work: Coroutine[Any, Any, Result]
) -> Result | None:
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
