"""Wait for a target's `ready`, with and without load.

A `ready` that means "has caught up" may be true only once the writes stop. Another node catches up
only when the next write arrives. Each therefore gets the whole timeout before a run gives up.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import nullcontext
from typing import Final

from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.workload.stepping import Stepper

BEFORE_PAUSE_SECONDS: Final = 1.0
"""How long nodes that may need a pause get to become ready without one."""


class ReadyWait:
    """Remembers whether the nodes of *cluster* needed a pause, and tries the same first."""

    def __init__(self, cluster: CommandCluster) -> None:
        self._cluster = cluster
        self._needs_pause: bool | None = None
        """None until the nodes have been ready since the clients started."""
        self.has_failed_twice = False
        """Whether the latest wait was in vain both with and without load."""
        self.on_second_attempt: Callable[[str], None] = lambda _problem: None
        self.clients: Callable[[], Stepper | None] = lambda: None
        """Returns the clients, if they may be paused now."""

    async def wait(self, within: float) -> float:
        """Wait for every node, or raise `ClusterNotReady`. Return what is left of *within*."""
        self.has_failed_twice = False
        if self.clients() is None:
            return await self._attempt(within, pauses=False)
        pauses = self._needs_pause is not False
        if pauses and within > BEFORE_PAUSE_SECONDS:
            try:
                left = await self._attempt(BEFORE_PAUSE_SECONDS, pauses=False)
            except ClusterNotReady:
                pass
            else:
                self._needs_pause = bool(self._needs_pause)  # After a pause, this may be luck.
                return within - BEFORE_PAUSE_SECONDS + left
        try:
            left = await self._attempt(within, pauses=pauses)
        except ClusterNotReady as failure:
            if not self._gets_second_attempt(within):
                raise
            self.on_second_attempt(str(failure))
            pauses, self.has_failed_twice = not pauses, True
            left = await self._attempt(within, pauses=pauses)
        self._needs_pause, self.has_failed_twice = pauses, False
        return left

    def _gets_second_attempt(self, within: float) -> bool:
        """Return whether the run would give up on running nodes. Shorter waits decide nothing."""
        cluster = self._cluster
        is_last = within >= cluster.target.recovery_seconds
        return is_last and set(cluster.unready) <= set(cluster.running())

    async def _attempt(self, within: float, *, pauses: bool) -> float:
        now = asyncio.get_running_loop().time
        clients = self.clients() if pauses else None
        async with clients.paused() if clients else nullcontext():
            deadline = now() + within
            await self._cluster.ready(within)
            return deadline - now()
