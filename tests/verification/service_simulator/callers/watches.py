"""A workload of client watches, each compared with the changes that the nodes applied."""

import asyncio
from contextlib import contextmanager

import anyio

from huffleraft.client import OperationFailed, Patience
from huffleraft.errors import HistoryGone
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.callers.client_machines import (
    ClientMachine,
    any_duration,
    cancel_after,
    with_new_clients,
)
from tests.verification.service_simulator.callers.requests import KEYS

PREFIXES = ("data/", "data/a/", "data/b/")

_HASTY_SECONDS = 0.3

_START_SECONDS = 0.1
"""Without a fault, a watch has started this long after it has reached a node."""


class Cursor:
    """Checks the changes that one watch delivers.

    The exact log index at which the watch starts may be unknown. It lies between the attributes
    `earliest` and `latest`. If the watch stays with one node, *machine* is where that runs.
    """

    def __init__(self, world, name, *, key=None, prefix="", after=None, machine=None):
        self._world, self._life, self._machine = world, NODE.get(), machine
        self.name = f"{name} of {key or prefix} (began at {world.now:.3f} s, after={after})"
        self._matches = (lambda one: one == key) if key else (lambda one: one.startswith(prefix))
        self.earliest = world.log.acknowledged if after is None else after
        self.latest = after

    def has_started(self, at=None):
        """Record that the watch has started. *at* is the start index, if one was reported."""
        if at is not None:
            is_in_time = at >= self.earliest
            self._world.require(is_in_time, "watch-exact", f"{self.name} claims to start at {at}")
            self.earliest = at
        if self.latest is None:
            self.latest = self._world.log.last if at is None else at

    def pending(self):
        """Return the next change that the watch must deliver, if there is one."""
        if self.latest is None:
            return None
        return self._world.log.next_change(self.latest, self._matches)

    def deliver(self, change):
        world, index = self._world, change.index
        expected = world.log.next_change(index - 1, self._matches)
        world.require(change == expected, "watch-exact", f"{self.name}: {change} != {expected}")
        world.require(index > self.earliest, "watch-exact", f"{self.name} repeats index {index}")
        self._require_complete(index - 1)
        self.earliest = self.latest = index

    def advance(self, index):
        """Check that the watch has really delivered every change up to *index*."""
        self._require_complete(index)
        self.earliest = self.latest = max(self.latest, index)

    def _require_complete(self, index):
        if (pending := self.pending()) and pending.index <= index:
            self._world.fail("watch-complete", f"{self.name} skipped {pending}")

    def waiting(self):
        """Check that changes arrive promptly for as long as the `with` block waits for them."""
        world, began, life = self._world, self._world.now, self._life

        def check():
            if (life and life.is_dead) or not (pending := self.pending()):
                return
            waited = world.now - max(began, world.log.applied_at[pending.index])
            is_late = waited > world.environment.prompt
            if is_late and not excuses.of_late_change(world, life, self._machine, waited):
                world.fail("watch-prompt", f"{self.name} still lacks {pending}")

        return world.checking(check)

    @contextmanager
    def checking_errors(self):
        """Catch any error that ends a watch, and check that the error was justified."""
        world = self._world
        try:
            yield
        except HistoryGone as error:
            world.counts["watch: history gone"] += 1
            is_gone = excuses.history_is_gone(world, self.earliest)
            world.require(is_gone, "watch-survives", f"{self.name} ended: {error}")
        except OperationFailed as error:
            world.counts["watch: no node answered"] += 1
            is_excused = excuses.faults_end_a_watch(world, self._life)
            world.require(is_excused, "watch-survives", f"{self.name} ended: {error}")


def draw_keys(rng):
    return {"key": rng.choice(KEYS)} if rng.random() < 0.6 else {"prefix": rng.choice(PREFIXES)}


def draw_start(rng, log):
    return None if rng.random() < 0.7 else max(1, log.last - rng.choice([0, 5, 100]))


class Watches:
    def __init__(self, world, requests):
        self._world = world
        self._requests = requests

    def start(self, rng):
        """Start the watching clients.

        One of them may open more watches than it has connections, while it also makes requests.
        """
        count = 10 if self._world.environment.has_hasty_readers else rng.choice([2, 10])
        many = [self._watch_again_and_again] * count
        ClientMachine(self._world, [*many, self._requests.bursts])
        for _ in range(3):
            ClientMachine(self._world, [with_new_clients(self._world, self._watch_once)])
        ClientMachine(self._world, [self._requests.bursts])

    async def _watch_again_and_again(self, client, rng):
        while True:
            await cancel_after(
                rng,
                any_duration(rng, 0.5, 30) * self._world.environment.pace,
                self._watch(client, rng),
            )
            await asyncio.sleep(0.1)

    async def _watch_once(self, client, rng):
        await cancel_after(
            rng, rng.choice([1, 4, 25]) * self._world.environment.pace, self._watch(client, rng)
        )

    async def _watch(self, client, rng):
        world, began = self._world, self._world.now
        asked = {**draw_keys(rng), "after": draw_start(rng, world.log)}
        cursor = Cursor(world, "a watch", **asked)
        watch = client.watch(**asked)
        with cursor.checking_errors():
            if rng.random() < 0.5:
                async with watch as changes:
                    cursor.has_started(at=changes.after)
                    await asyncio.sleep(rng.choice([0, 1]))
                    await self._follow(changes, cursor, rng)
            else:
                # The client pauses after each of its endpoints at which no node runs.
                pauses = len(world.cluster.free_machines) * max(Patience().pause)
                seconds = _START_SECONDS + pauses + world.environment.prompt - 1
                asyncio.get_running_loop().call_later(seconds, self._start, cursor, began)
                await self._follow(watch, cursor, rng)

    def _start(self, cursor, began):
        if cursor.latest is None and not excuses.event_delays_the_start_of_a_watch(
            self._world, NODE.get(), began
        ):
            cursor.has_started()

    async def _follow(self, changes, cursor, rng):
        is_slow = rng.random() < 0.2
        timeout = (
            any_duration(rng, 0.3, 1.2) * self._world.environment.prompt
            if rng.random() < 0.4
            else None
        )
        if self._world.environment.has_hasty_readers:
            timeout = _HASTY_SECONDS
        if timeout is not None:
            cursor.name += f", whose reader cancels each wait after {timeout:.2f} s,"
        while True:
            change = None
            with cursor.waiting():
                while change is None:
                    with anyio.move_on_after(timeout) as scope:
                        change = await anext(changes)
                    self._world.counts["watch: wait cancelled"] += scope.cancelled_caught
            cursor.deliver(change)
            self._world.counts["watch: change delivered"] += 1
            if is_slow:
                await asyncio.sleep(rng.uniform(0, 0.5))
