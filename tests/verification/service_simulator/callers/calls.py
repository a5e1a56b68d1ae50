"""Repeats one kind of call in a process, and checks its errors and its duration."""

import asyncio
from dataclasses import dataclass
from random import Random

import anyio

from huffleraft import HuffleraftError, OperationFailed
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.callers.client_machines import any_duration
from tests.verification.service_simulator.callers.errors import Errors
from tests.verification.service_simulator.cluster import Process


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
    timeout: float = 0.0
    """The shortest timeout in the present call."""

    @property
    def api(self):
        return self.process.api

    @property
    def life(self):
        return self.process.life


class Calls:
    def __init__(self, world):
        self._world, self.errors = world, Errors(world)

    def repeat(self, kind, call, process):
        """Keep calling `call(caller)`. A node need not have joined yet."""
        caller = Caller(process, self._world.rng(f"{process.name} {kind}"))
        process.tasks.append(self._world.spawn(self._loop(kind, call, caller), process.life))

    def once(self, kind, call, process):
        """Call `call(caller)` in a new task."""
        caller = Caller(process, self._world.rng(f"{process.name} one {kind}"))
        process.tasks.append(self._world.spawn(self._attempt(kind, call, caller), process.life))

    async def _loop(self, kind, call, caller):
        world, process = self._world, caller.process
        is_open = True
        while is_open and not world.is_ending:
            is_open = process.is_open  # the last call meets a closed node
            if await self._attempt(kind, call, caller) and not world.plan.repeats_calls:
                return
            if process.is_open:
                await world.think(caller.rng)

    async def _attempt(self, kind, call, caller):
        """Make one call, check it, and return whether it has ended without an error."""
        world, process, is_open = self._world, caller.process, caller.process.is_open
        caller.began, caller.timeout = world.now, world.environment.timeout
        try:
            with anyio.move_on_after(self._draw_cancellation(caller)):
                await call(caller)
                assert is_open or excuses.call_needs_no_node(world, kind), (
                    "the call succeeded on a closed node"
                )
        except AssertionError as error:
            world.fail("right-result", f"{kind} on {process.name}: {error}")
        except HuffleraftError as error:
            world.counts[f"error: {error.code}"] += 1
            self.errors.check(kind, caller, error)
        else:
            world.counts[f"call: {kind}"] += 1
            return True
        return False

    def _draw_cancellation(self, caller):
        """Return after how many seconds the application gives up the next call, or None."""
        if self._world.plan.is_busy or caller.process.site == "sync" or caller.rng.random() > 0.1:
            return None
        return any_duration(caller.rng, 0.0005, 1)

    async def timed(self, caller, method, *arguments, **options):
        """Call a *method* that takes a timeout on a node, and check that it keeps to it."""
        world, process, seconds = self._world, caller.process, self._world.environment.timeout
        if process.site == "node" and not world.plan.is_busy and caller.rng.random() < 0.15:
            seconds = options["timeout"] = any_duration(caller.rng, 0.001, 2)
            caller.timeout = min(caller.timeout, seconds)
        began, clock = world.now, asyncio.get_running_loop().time
        deadline = clock() + seconds
        try:
            result = await method(*arguments, **options)
        except OperationFailed as error:
            self.errors.check_attempts(process, began, error.attempts)
            raise
        else:
            self.errors.check_attempts(process, began, getattr(result, "attempts", ()))
            return result
        finally:
            late = clock() - deadline
            world.require(
                late < 0.3
                or excuses.blocking_call_waits_for_the_thread(world, process)
                or excuses.process_was_frozen(world, process.life, began),
                "timeout-kept",
                f"{method.__name__} on {process.name} ended {late:.2f} s after its timeout",
            )
