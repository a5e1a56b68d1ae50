"""What all parts of one run share: its time, its tasks, its journal and its failures."""

import asyncio
import itertools
import traceback
from collections import Counter
from contextlib import contextmanager, suppress
from contextvars import Context

from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket
from tests.verification.service_simulator.change_log import ChangeLog
from tests.verification.service_simulator.cluster import Cluster
from tests.verification.service_simulator.conditions import Conditions
from tests.verification.service_simulator.dependencies import Dependencies
from tests.verification.service_simulator.faults import Faults
from tests.verification.service_simulator.links import Links
from tests.verification.service_simulator.snapshots import Snapshots

_CHECK_SECONDS = 0.05


class World:
    def __init__(self, plan):
        self.plan, self.environment = plan, plan.environment
        self.network = SimulatedSocket.network
        self.counts = Counter()
        """How often each situation occurred."""
        self.failures = {}
        """The first failure of each check."""
        self.journal = []
        self.checks = []
        """Functions that are called many times a second. They check deadlines."""
        self.invariants = []
        """Functions that get a node's process after each iteration of its main loop."""
        self.client_machines = []
        self.is_ending = False
        """Whether the callers should begin no more calls."""
        self.activity = 1.0
        """The share of their work that client machines do. It falls after the last event."""
        self.idle_until = 0.0
        self._event_at, self._stirred = 0.0, asyncio.Event()
        self._numbers, self._streams = itertools.count(1), Counter()
        self._tasks = []
        self.log = ChangeLog(lambda: self.now)
        self.conditions = Conditions(self)
        self.links = Links(self)
        self.cluster = Cluster(self)
        self.dependencies = Dependencies(self)
        self.faults = Faults(self)
        self.snapshots = Snapshots(self)

    @property
    def now(self):
        """The simulation's reference time. The clocks of nodes and clients drift from it."""
        return self.network.loop.now

    def rng(self, name):
        """Return a new random generator, which does not depend on those with other names."""
        self._streams[name] += 1
        return derive_rng(self.plan.seed, name, str(self._streams[name]))

    def unique(self, key):
        """Return a unique value for *key*."""
        return f"{key}#{next(self._numbers)}".encode()

    def note(self, text):
        if not self.failures:
            self.journal.append(f"{self.now:7.3f} {text}")

    def require(self, condition, check, message):
        if not condition:
            self.failures.setdefault(check, f"at {self.now:.3f} s, {message}")

    def fail(self, check, message):
        self.require(False, check, message)

    def spawn(self, coroutine, life=None):
        """Run *coroutine* in the process *life*, or in none. An exception in it is a failure."""
        context = Context()
        context.run(NODE.set, life)
        task = self.network.loop.create_task(coroutine, context=context, name="simulator")
        task.add_done_callback(self._report_error, context=Context())
        self._tasks.append(task)  # a task of a killed process must not be finalized
        return task

    def _report_error(self, task):
        if not task.cancelled() and (error := task.exception()):
            self.fail("no-crash", "".join(traceback.format_exception(error)))

    @contextmanager
    def checking(self, check, *, node=None):
        """Call *check* many times a second, for as long as the block runs.

        If there is a *node*, also call it after each iteration of that process's main loop.
        """
        lists = [self.checks, *([node.invariants] if node else [])]
        for checks in lists:
            checks.append(check)
        try:
            yield
        finally:
            for checks in lists:
                if check in checks:  # the end of a run removes them all
                    checks.remove(check)

    def check_invariants(self, process):
        for check in self.invariants:
            check(process)
        for check in process.invariants:
            check()

    async def keep_checking(self):
        while True:
            await self.sleep(_CHECK_SECONDS)
            for check in self.checks:
                check()

    async def sleep(self, seconds):
        """Sleep for *seconds* at the pace of the environment."""
        await asyncio.sleep(seconds * self.environment.pace)

    async def until(self, condition):
        while not condition():
            await self.sleep(0.01)

    async def until_busy(self):
        if self.now > self._event_at + 0.1 * self.environment.pace:
            await self._stirred.wait()

    def stir(self, seconds=0.0):
        """Tell the callers that an event will happen in so many *seconds*."""
        self._event_at = max(self._event_at, self.now + seconds)
        self._stirred.set()
        self._stirred.clear()

    async def announce(self):
        """Return when an event should happen, so that it meets a call of most callers."""
        self.stir(self.environment.notice)
        await asyncio.sleep(self.environment.notice)

    async def approach(self, rng):
        """If an event is near, sleep until a call would be in flight when it happens."""
        await asyncio.sleep(self._event_at - self.now - rng.random() ** 2 * self.environment.notice)

    async def rest(self, seconds):
        """Sleep, but only until the next event is near. Return whether it is."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds * self.environment.pace):
                return await self._stirred.wait()
        return False

    async def think(self, rng):
        """Pause between two calls. Pauses grow with the time since an event, to save CPU time."""
        if self.plan.is_busy:
            await self.sleep(rng.uniform(0, 0.02))
        else:
            since = (self.now - self._event_at) / self.environment.pace
            await self.rest(rng.uniform(0, min(3, 0.03 + 8 * since)) if since > 0 else 0.005)
            await self.approach(rng)
        await self.until(lambda: self.now >= self.idle_until)
