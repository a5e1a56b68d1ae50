"""The state that the workloads of one run share, and the machines that their clients run on."""

import asyncio
import itertools
import math
import traceback
from collections import Counter

import anyio

from huffleraft.client import Client
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket
from tests.verification.client_simulator.change_log import ChangeLog
from tests.verification.client_simulator.faults import Faults

PROMPT = 1.0
"""Seconds within which something must happen when there is no fault."""

_CHECK_SECONDS = 0.05
_CLOCK_DRIFT = 0.1


class World:
    def __init__(self, seed):
        self.seed = seed
        self._numbers = itertools.count(1)
        self.network = SimulatedSocket.network
        self.cluster = None
        self.level = None
        self.worst = None
        """The severity of the worst faults of this run."""
        self.poll_pause = 0.0
        """How long a client may pause between polls, because there is no room for long ones."""
        self.hosts = []
        self.log = ChangeLog(lambda: self.now)
        self.faults = Faults(self)
        self.counts = Counter()
        """How often each situation occurred."""
        self.failures = {}
        """The first failure of each check."""
        self.checks = []
        """Functions that are called many times a second."""
        self._tasks = []

    @property
    def now(self):
        """The simulation's reference time. The clocks of nodes and hosts drift from it."""
        return self.network.loop.now

    @property
    def endpoints(self):
        return list(self.cluster.addresses.values())

    def rng(self):
        return derive_rng(self.seed, str(next(self._numbers)))

    def unique(self, key):
        """Return a unique value for *key*."""
        return f"{key}#{next(self._numbers)}".encode()

    def require(self, condition, check, message):
        if not condition:
            self.failures.setdefault(check, f"at {self.now:.3f} s, {message}")

    def fail(self, check, message):
        self.require(False, check, message)

    def spawn(self, coroutine, context=None):
        """Run *coroutine* in the background.  An exception in it is a failure."""
        task = self.network.loop.create_task(self._report_errors(coroutine), context=context)
        self._tasks.append(task)  # a task of a killed host must not be finalized
        return task

    async def _report_errors(self, coroutine):
        try:
            await coroutine
        except Exception:  # noqa: BLE001  # it is reported
            self.fail("no-crash", traceback.format_exc())

    async def keep_checking(self):
        while True:
            await asyncio.sleep(_CHECK_SECONDS)
            for check in self.checks:
                check()


class Host:
    """A simulated client machine, with its own clock and network links.

    It runs *programs*, which are async functions that share one client. Each is called with that
    client and a random generator, and is called again whenever the host restarts.
    """

    def __init__(self, world, programs, patience=None):
        self.name = f"c{len(world.hosts) + 1}"
        self.life = None
        self._world = world
        self._programs = programs
        self._patience = patience
        self._clock = MachineClock(_CLOCK_DRIFT)
        world.hosts.append(self)
        self.start()

    def start(self):
        self.life = Incarnation(self.name, 1, self._clock)
        self._world.spawn(self._run(), self.life.context())

    async def _run(self):
        world = self._world
        async with Client(world.endpoints, patience=self._patience) as client:
            await asyncio.wait([world.spawn(one(client, world.rng())) for one in self._programs])


def with_new_clients(world, program):
    """Wrap the async function *program* so that it runs in a loop, with a new client each time.

    A new client may connect to any node, whereas a client that has written stays with the leader.
    Nothing else may run on the same `Host`.
    """

    async def repeat(_client, rng):
        while True:
            async with Client(world.endpoints) as client:
                await program(client, rng)
            await asyncio.sleep(0.1)
            left = len(NODE.get().sockets)
            world.require(not left, "connections-closed", f"a closed client left {left} open")

    return repeat


def any_duration(rng, shortest, longest):
    """Return a random number of seconds, with each order of magnitude equally likely."""
    return math.exp(rng.uniform(math.log(shortest), math.log(longest)))


async def cancel_after(rng, seconds, coroutine, start=None):
    """Run *coroutine*, and cancel it after the given number of seconds.

    If *start* is a future, the countdown begins when that future is done. The method of
    cancellation is random: an anyio cancel scope or `Task.cancel`, called once or twice.
    """
    scope = anyio.CancelScope()

    async def run():
        with scope:
            await coroutine

    task = asyncio.create_task(run())
    if start is not None:
        await asyncio.wait([task, start], return_when=asyncio.FIRST_COMPLETED)
    await asyncio.wait([task], timeout=seconds)
    cancel = rng.choice([scope.cancel, task.cancel])
    cancel()
    if rng.random() < 0.3:
        await asyncio.sleep(rng.choice([0, 0.002]))
        cancel()
    await asyncio.wait([task])
    if not task.cancelled():
        task.result()
