"""Wait for a target's `ready`, with and without load.

A `ready` that means "has caught up" may be true only once the writes stop. Another node catches up
only when the next write arrives. Each therefore gets the whole timeout before a run gives up.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import nullcontext, suppress
from enum import Enum, auto
from typing import Final

from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.run.recovery.waits.clock import Clock, second_wait_notice
from jepsen_lite.workload.stepping import Stepper

BEFORE_PAUSE_SECONDS: Final = 1.0
"""How long nodes that may need a pause get to become ready without one."""


class Pause(Enum):
    """Whether the nodes need a pause of the clients to become ready."""

    UNKNOWN = auto()
    """They have not been ready since the clients started."""
    NEEDED = auto()
    NEEDLESS = auto()


class ReadyWait:
    """Remembers whether the nodes of *cluster* needed a pause, and tries the same first.

    *clients* returns the clients, if they may be paused now. *say* prints a line.
    """

    def __init__(
        self,
        cluster: CommandCluster,
        recovery_seconds: float,
        clients: Callable[[], Stepper | None] = lambda: None,
        say: Callable[[str], None] = lambda _message: None,
    ) -> None:
        self._cluster, self._recovery_seconds = cluster, recovery_seconds
        self._clients, self._say = clients, say
        self._pause = Pause.UNKNOWN

    async def wait(self, within: float, clock: Clock | None) -> float:
        """Wait for every node, or raise `ClusterNotReady`. Return how much time is left."""
        if self._clients() is None:
            return await self._attempt(within, pauses=False)
        clock = clock or Clock(self._cluster.now, self._recovery_seconds)
        pauses, is_last = self._pause is not Pause.NEEDLESS, clock.is_used_up_by(within)
        if pauses and within > BEFORE_PAUSE_SECONDS:
            with suppress(ClusterNotReady):
                left = await self._attempt(BEFORE_PAUSE_SECONDS, pauses=False)
                if self._pause is Pause.UNKNOWN:  # If they have needed one, this may be luck.
                    self._pause = Pause.NEEDLESS
                return within - BEFORE_PAUSE_SECONDS + left
        if pauses and is_last:
            within = clock.restart()
        try:
            return await self._attempt_and_remember(within, pauses=pauses)
        except ClusterNotReady as failure:
            are_running = set(self._cluster.unready) <= set(self._cluster.running())
            if not (is_last and are_running):
                raise
            self._say(second_wait_notice(str(failure)))
        try:
            return await self._attempt_and_remember(clock.restart(), pauses=not pauses)
        except ClusterNotReady:
            clock.count_as_second_wait()
            raise

    async def _attempt_and_remember(self, within: float, *, pauses: bool) -> float:
        left = await self._attempt(within, pauses=pauses)
        self._pause = Pause.NEEDED if pauses else Pause.NEEDLESS
        return left

    async def _attempt(self, within: float, *, pauses: bool) -> float:
        now = asyncio.get_running_loop().time
        clients = self._clients() if pauses else None
        async with clients.paused() if clients else nullcontext():
            deadline = now() + within
            await self._cluster.ready(within)
            return deadline - now()
