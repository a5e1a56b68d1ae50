"""Embedded nodes on jepsen-lite's simulated network, and the failures that a run has found."""

import asyncio
import logging
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count, permutations
from random import Random

from huffleraft import Client, NodeSettings, RaftMachine, RaftStore, command, query
from huffleraft.codec.levels import IDENTITIES_OFF
from huffleraft.core import Limits
from huffleraft.errors import HuffleraftError, MemberRemoved
from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket

MACHINES = [f"n{number}" for number in range(1, 7)]


class Counters:
    """The replicated class."""

    values: dict[str, int]

    def __init__(self):
        self.values = {}

    @command
    def add(self, key: str) -> int:
        self.values[key] = self.values.get(key, 0) + 1
        return self.values[key]

    @query
    def read(self, key: str) -> int:
        return self.values.get(key, 0)


@dataclass(eq=False)
class Process:
    """A client, or one start of a node."""

    name: str
    api: object = None
    incarnation: Incarnation | None = None
    stays: bool = True
    """False once the operator has begun to stop or remove the node. Its calls may then fail."""
    close: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task | None = None

    def run(self, work):
        """Run the coroutine *work* in a task of this process."""
        return asyncio.create_task(work, context=self.incarnation and self.incarnation.context())


@dataclass(eq=False)
class Member:
    id: str
    machine: str
    address: str
    disk: SimulatedDisk
    options: dict
    votes: bool
    process: Process | None = None


class World(logging.Handler):
    def __init__(self, plan, clock):
        super().__init__()
        self.plan, self.clock, self.rng = plan, clock, Random(plan.seed)
        self.counts, self.failures, self.journal = Counter(), {}, []
        self.members = []
        self.on_open = lambda _: None
        self._ids = (f"m{number}" for number in count(1))
        self._processes = {}
        self._network = SimulatedSocket.network
        # Small messages make a joining node pass through the earlier configurations.
        limits = Limits(entries_per_append=64, catch_up_entries=64)
        self._settings = NodeSettings(
            forward=plan.forward,
            lease_reads=plan.lease_reads,
            limits=replace(limits, trailing_entries=10) if plan.has_short_log else limits,
            snapshot_entries=100 if plan.has_short_log else 30_000,
        )
        logging.getLogger("huffleraft").handlers = logging.getLogger("asyncio").handlers = [self]

    def note(self, text):
        if not self.failures:
            self.journal.append(f"{self.clock.seconds:7.3f} {text}")

    def fail(self, check, text):
        self.note(text)
        self.failures.setdefault(check, text)

    def emit(self, record):
        process, text = self._processes.get(NODE.get(), Process("a client")), record.getMessage()
        is_expected = text == IDENTITIES_OFF and self.plan.level
        if (
            record.levelno > (logging.INFO if process.stays else logging.WARNING)
            and not is_expected
        ):
            self.fail("no-warning", f"{process.name} logged: {text}")
        else:
            self.note(f"{process.name}: {text}")

    def spawn(self, process, what, work, check="no-error"):
        """Run *work* in *process*, and report its exception unless the promise allows it."""

        async def checked():
            try:
                await work
            except AssertionError as error:
                self.fail("right-result", f"{what} on {process.name}: {error}")
            except Exception as error:  # noqa: BLE001  # it is reported
                if process.stays or not isinstance(error, HuffleraftError):
                    self.fail(check, f"{what} on {process.name}: {type(error).__name__}: {error}")

        return process.run(checked())

    @property
    def running(self):
        """The members that stay: the leader, and then the others, latest start first."""
        running = [one for one in reversed(self.members) if one.process.stays]
        servers = [one.process.api.server for one in running]
        latest = max(servers, key=lambda server: (server.current_term, bool(server.leader)))
        return sorted(running, key=lambda one: one.id != latest.leader)

    @property
    def free_machines(self):
        return [one for one in MACHINES if all(one != member.machine for member in self.members)]

    def new_member(self, machine, **options):
        disk = SimulatedDisk(slowness=self.plan.disk_seconds)
        address, votes = self._network.addresses[machine], not options.get("learner")
        return Member(next(self._ids), machine, address, disk, options, votes)

    async def bootstrap(self):
        addresses = [await self._network.add(machine) for machine in MACHINES]
        slow = [Link(*pair) for pair in permutations(MACHINES, 2) if self.rng.random() < 1 / 3]
        await self._network.delay(dict.fromkeys(slow, self.plan.slow_link_seconds))
        listed = {}
        initial = [self.new_member(one, bootstrap=listed) for one in MACHINES[: self.plan.size]]
        listed.update({member.id: member.address for member in initial})
        await asyncio.gather(*map(self.start, initial))
        self.client = Process("a client", Client(addresses))

    async def start(self, member):
        """Open the node, and wait as the manual says."""
        incarnation = Incarnation(member.machine, member.disk.boot + 1, MachineClock(0))
        process = Process(member.id, incarnation=incarnation)
        member.process = self._processes[incarnation] = process
        self.members = [*(one for one in self.members if one is not member), member]
        ready = asyncio.Event()
        process.task = self.spawn(process, "the block", self._host(member, ready))
        await ready.wait()

    async def _host(self, member, ready):
        process = member.process
        opening = partial(RaftMachine.open, Counters) if self.plan.has_class else RaftStore.open
        options = {"node_id": member.id, "listen": member.address, **member.options}
        with suppress(MemberRemoved):
            async with opening(member.disk, settings=self._settings, **options) as process.api:
                self.on_open(process)
                await process.api.joined()
                while not await process.api.ready():  # noqa: ASYNC110
                    await asyncio.sleep(0.01)
                ready.set()
                await process.close.wait()
        assert not process.stays, "the node has halted"
