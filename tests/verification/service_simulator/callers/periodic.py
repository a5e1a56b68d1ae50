"""The manual's periodic task, which must run on time and with rising fencing tokens."""

import asyncio
import math
from types import SimpleNamespace

import anyio

from examples.scheduler.scheduler import run_periodically


class Periodic:
    def __init__(self, world):
        self._world, self._rng = world, world.rng("periodic")
        self._period = self._rng.choice([0.3, 2, 5]) * world.place.pace
        self._tokens = {}
        """The last token of each term."""
        self._ran_at = math.inf
        world.checks.append(self._check_on_time)

    async def run(self, leadership):
        """Run the recipe on a node, with the checked form of its method *leadership*."""
        world = self._world
        self._ran_at = min(self._ran_at, world.now)
        machine = SimpleNamespace(leadership=leadership)
        await run_periodically(machine, self._task, self._period, lambda: world.now)

    async def _task(self, lead, token):
        world = self._world
        world.counts["leadership: periodic run"] += 1
        for term, other in self._tokens.items():
            text = f"term {lead.term} has the token {token}, and term {term} had {other}"
            world.require((other < token) == (term <= lead.term), "fence-holds", text)
        if self._tokens and world.conditions.calm(self._ran_at):
            is_early = (
                world.now - self._ran_at < 0.9 * self._period - 2 * world.place.round_trip - 0.02
            )
            world.require(not is_early, "leader-works", "the periodic task ran too early")
        self._tokens[lead.term], self._ran_at = token, world.now
        seconds = self._rng.random() * self._period / 2
        if self._rng.random() < 0.5:
            await asyncio.gather(asyncio.sleep(seconds), asyncio.sleep(0), return_exceptions=True)
        else:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(anyio.sleep, seconds)
                tasks.start_soon(lead.call, "next_run")

    def _check_on_time(self):
        world = self._world
        since = world.now - world.place.prompt
        if self._ran_at + 1.1 * self._period < since and not world.is_ending:
            world.require(not world.conditions.calm(since), "leader-works", "the task is overdue")
