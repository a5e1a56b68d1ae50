"""Repeats one kind of call in a process, and checks its errors and its duration."""

import asyncio
from dataclasses import dataclass
from random import Random

import anyio

from huffleraft import HuffleraftError
from tests.verification.service_simulator.callers.hosts import any_duration
from tests.verification.service_simulator.cluster import Process

_OF_A_FAULT = (
    *("no-leader", "not-leader", "overloaded", "transfer-pending", "disk-full", "too-stale"),
    *("outcome-unknown", "read-timed-out", "lock-lost", "history-gone", "too-many-watches"),
    *("unreachable", "connection-lost", "timed-out", "session-unknown"),
    *("stopping", "halted", "member-removed", "storage-failed", "storage-full"),
)
"""The only errors that a fault explains."""


@dataclass
class Caller:
    """One loop of calls."""

    process: Process
    rng: Random
    key: str | None = None
    """The key that only this loop writes."""
    session: int | None = None
    sequence: int = 0
    began: float = 0.0
    is_hurried: bool = False
    """Whether the present call has a timeout that may be too short."""

    @property
    def api(self):
        return self.process.api


class Calls:
    def __init__(self, world):
        self._world = world

    def repeat(self, kind, call, process):
        """Keep calling `call(caller)`. A node need not have joined yet."""
        caller = Caller(process, self._world.rng(f"{process.name} {kind}"))
        process.tasks.append(self._world.spawn(self._loop(kind, call, caller), process.life))

    async def _loop(self, kind, call, caller):
        world, process = self._world, caller.process
        while process.is_open and not world.is_ending:
            caller.began, caller.is_hurried = world.now, False
            try:
                with anyio.move_on_after(self._draw_cancellation(caller)):
                    await call(caller)
            except AssertionError as error:
                world.fail("right-result", f"{kind} on {process.name}: {error}")
            except HuffleraftError as error:
                world.counts[f"error: {error.code}"] += 1
                is_excused = caller.is_hurried or not process.stays
                is_excused |= world.conditions.excuses(error, caller.began)
                text = f"{kind} on {process.name}: {type(error).__name__}: {error}"
                world.require(is_excused and error.code in _OF_A_FAULT, "no-error", text)
            else:
                world.counts[f"call: {kind}"] += 1
                if not world.plan.repeats_calls:
                    return
            await world.think(caller.rng)

    def _draw_cancellation(self, caller):
        """Return after how many seconds the application gives up the next call, or None."""
        if self._world.plan.is_busy or caller.process.site == "sync" or caller.rng.random() > 0.1:
            return None
        return any_duration(caller.rng, 0.0005, 1)

    async def timed(self, caller, method, *arguments, **options):
        """Call a *method* that takes a timeout on a node, and check that it keeps to it."""
        world, process, seconds = self._world, caller.process, self._world.place.timeout
        if process.site == "node" and not world.plan.is_busy and caller.rng.random() < 0.15:
            seconds = options["timeout"] = any_duration(caller.rng, 0.001, 2)
            caller.is_hurried = True
        began, clock = world.now, asyncio.get_running_loop().time
        deadline = clock() + seconds
        try:
            return await method(*arguments, **options)
        finally:
            late = clock() - deadline
            # A blocking call also waits for the simulation's only thread.
            if process.site != "sync" and world.conditions.ended(("frozen", process.life)) < began:
                text = f"{method.__name__} on {process.name} ended {late:.2f} s after its timeout"
                world.require(late < 0.3, "timeout-kept", text)
