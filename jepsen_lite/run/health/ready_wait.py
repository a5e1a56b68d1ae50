"""Wait for a target's `ready`, with and without load.

A `ready` that means "has caught up" may be true only once the writes stop. Another node catches up
only when the next write arrives. Each therefore gets the whole timeout before a run gives up.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import nullcontext, suppress
from typing import Final

from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.run.health.judgement import Clock
from jepsen_lite.workload.stepping import Stepper

BEFORE_PAUSE_SECONDS: Final = 1.0
"""How long nodes that may need a pause get to become ready without one."""


class ReadyWait:
    """Remembers whether the nodes of *cluster* needed a pause, and tries the same first."""

    def __init__(self, cluster: CommandCluster, recovery_seconds: float) -> None:
        self._cluster, self._recovery_seconds = cluster, recovery_seconds
        self._needs_pause: bool | None = None
        """None until the nodes have been ready since the clients started."""
        self.on_second_attempt: Callable[[str], None] = lambda _problem: None
        self.clients: Callable[[], Stepper | None] = lambda: None
        """Returns the clients, if they may be paused now."""

    async def wait(self, within: float, clock: Clock | None) -> float:
        """Wait for every node, or raise `ClusterNotReady`. Return how much time is left."""
        if self.clients() is None:
            return await self._attempt(within, pauses=False)
        clock = clock or Clock(self._cluster.now, self._recovery_seconds)
        pauses, is_last = self._needs_pause is not False, clock.is_used_up_by(within)
        if pauses and within > BEFORE_PAUSE_SECONDS:
            with suppress(ClusterNotReady):
                left = await self._attempt(BEFORE_PAUSE_SECONDS, pauses=False)
                self._needs_pause = bool(self._needs_pause)  # After a pause, this may be luck.
                return within - BEFORE_PAUSE_SECONDS + left
        try:
            left = await self._attempt(
                clock.restart() if pauses and is_last else within, pauses=pauses
            )
        except ClusterNotReady as failure:
            if not (is_last and set(self._cluster.unready) <= set(self._cluster.running())):
                raise
            self.on_second_attempt(str(failure))
            try:
                left = await self._attempt(clock.restart(), pauses=(pauses := not pauses))
            except ClusterNotReady:
                clock.is_second_wait = True
                raise
        self._needs_pause = pauses
        return left

    async def _attempt(self, within: float, *, pauses: bool) -> float:
        now = asyncio.get_running_loop().time
        clients = self.clients() if pauses else None
        async with clients.paused() if clients else nullcontext():
            deadline = now() + within
            await self._cluster.ready(within)
            return deadline - now()
