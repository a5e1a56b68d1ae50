"""A service in memory, on which whole runs are performed in virtual time.

An app applies each request to the data, and then notifies two stores in a random order.
"""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager, nullcontext, suppress
from functools import partial
from itertools import count
from random import Random
from types import SimpleNamespace

from jepsen_lite import Node, Refused, Role, Target
from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.machine.proxy.messages.keys import Message
from jepsen_lite.machine.proxy.messages.tracer import Tracer
from jepsen_lite.nemeses.messages.record import read_sweep
from jepsen_lite.run.launch import new_run
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.target_run import target_run
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.user_code.roles import node_roles
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.jepsen_lite.workload.catalogue.servers import METHODS, READS, Correct
from tests.support.virtual_time import InstantLoop

APP, STORES = "n1", ("n2", "n3")
LEASE_SECONDS = 2.5


def now():
    return asyncio.get_running_loop().time()


class Network(FakeNetwork):
    def __init__(self):
        super().__init__()
        self.tracer, self.numbers = Tracer(), count()

    async def send(self, source, target, label):
        link = Link(source, target)
        self.counts.setdefault(link, Counter())["bytes_passed"] += 1
        message = Message(next(self.numbers), now(), link, label)
        if self.tracer.is_on and self.tracer.record([(0, message)]) is not None:
            is_lost = asyncio.get_running_loop().create_future()
            self.tracer.hold(is_lost.set_result)
            if await asyncio.shield(is_lost):
                raise ConnectionResetError
        await asyncio.sleep(0.001)

    async def trap(self, keys=(), silence=None):
        self.tracer.begin(tuple(keys), silence)

    trace = trap

    async def traced(self):
        return tuple(self.tracer.messages)

    async def caught(self, seconds):
        with suppress(TimeoutError):
            await asyncio.wait_for(self.tracer.sprung.wait(), seconds)
        return self.tracer.caught

    async def release(self, how):
        caught = self.tracer.caught
        self.tracer.release(how)
        return caught

    async def end_trace(self):
        self.tracer.end()


class Service(FakeCluster):
    """The correct service. It ignores a store that does not get its notification."""

    unpolled = nullcontext

    def __init__(self, target, folder):
        super().__init__((APP, *STORES), folder, Network(), names_leader=False)
        self.target, self.data, self.rolls, self.tasks = target, Correct(), Random(1), set()
        self.roles = dict(zip(self.nodes, node_roles(target), strict=True))
        self.members = {
            name: Node(name=name, index=0, dir=folder, host="", listen={}, public={}, role=one.name)
            for name, one in self.roles.items()
        }

    async def ready(self, within): ...

    def spawn(self, work):
        self.tasks.add(task := asyncio.create_task(work))
        return task

    async def beat(self, label, seconds):
        while True:
            await asyncio.sleep(seconds)
            with suppress(OSError):
                await self.proxy.send(*STORES, label)
                await self.proxy.send(*reversed(STORES), label)

    async def call(self, method, *arguments):
        if APP not in self.running():
            raise Refused
        await self.proxy.send(CLIENTS, APP, method)
        apply = partial(self.data.handle, now(), method, arguments)
        result = apply() if method in READS else await asyncio.shield(self.spawn(self.write(apply)))
        await self.proxy.send(APP, CLIENTS, "response")
        return result

    async def write(self, apply):
        result = apply()
        for number, store in enumerate(self.rolls.sample(STORES, 2)):
            try:
                await self.proxy.send(APP, store, "notify")
            except OSError:
                self.on_error(apply, number, store)
        return result

    def on_error(self, apply, number, store): ...


class RetriesAfterSecondStore(Service):
    def on_error(self, apply, number, store):
        if number == 1:
            apply()


class RollsBackWithoutStore(Service):
    def on_error(self, apply, number, store):
        if store not in self.running():
            self.data.lose(3)


class GetsStuck(Service):
    def on_error(self, apply, number, store):
        self.write = lambda _: asyncio.Event().wait()


class WearsOut(Service):
    """Breaks only after both a reset and the death of a store."""

    errors = frozenset()

    def on_error(self, apply, number, store):
        self.errors |= {store in self.running()}
        self.data.lose(3 * (len(self.errors) == 2))


class IgnoresExpiredLease(Service):
    """A write locks the others out. If they take over, it overwrites what they have done."""

    expires = 0

    async def write(self, apply):
        while now() < self.expires:  # noqa: ASYNC110
            await asyncio.sleep(min(0.1, max(0.002, now() + LEASE_SECONDS - self.expires)))
        self.expires, before = now() + LEASE_SECONDS, list(self.data.log)
        await super().write(lambda: None)
        if len(before) != len(self.data.log):
            self.data.replay(before)
        self.expires = 0
        return apply()


class TakesAnotherWriteForItsOwn(Service):
    """After an error, assumes that its write was applied if the log has grown by one."""

    async def write(self, apply):
        length = len(self.data.log)
        try:
            await self.proxy.send(APP, STORES[0], "swap")
        except OSError:
            if len(self.data.log) == length + 1:
                return None
        return apply()


class WritesBehind(Service):
    """Acknowledges a write at once, and stores it later."""

    survives_kill = True

    async def write(self, apply):
        async def flush():
            await asyncio.sleep(0.7)
            with suppress(OSError):
                await self.proxy.send(APP, STORES[0], "flush")
            if APP in self.running() or self.survives_kill:
                apply()

        self.spawn(flush())


class ForgetsItsBuffer(WritesBehind):
    survives_kill = False


class StopsNotifying(Service):
    """Takes another path after the first fault."""

    def on_error(self, apply, number, store):
        self.write = lambda apply: asyncio.sleep(0, apply())


class Model(Target):
    roles = (Role("app", failover=False), Role("store", 2, clients=False, failover=False))
    rate, recovery_seconds, fault_seconds, operation_seconds = 20, 5, 1, 0.5

    def commands(self, me, nodes): ...

    async def client(self, node):
        return SimpleNamespace(**{name: partial(self.cluster.call, name) for name in self.methods})

    def own_run(self, plan):
        return target_run(self, plan, ModelSystem)


class ModelSystem(TargetSystem):
    is_simulated = True
    loop_for_hooks = nullcontext

    @asynccontextmanager
    async def start_cluster(self, folder):
        cluster = self.target.cluster = self.target.service(self.target, folder)
        await cluster.restart(cluster.nodes)
        cluster.spawn(cluster.beat("ping", 0.5))
        cluster.spawn(cluster.beat("probe", 5))
        yield cluster


class LoopWithoutThreads(InstantLoop):
    def run_in_executor(self, _executor, function, *arguments):
        (future := self.create_future()).set_result(function(*arguments))
        return future


def sweep(folder, service, workload="counter", *, stop_at=None, invariants=(), without=(), **given):
    """Perform and check a run, and return what happened."""
    target, progress = Model(), Progress()
    target.service, target.methods = service, METHODS.difference(without)
    faults = None if "replay" in given else "every-message"
    run = new_run(
        target,
        workload=workload,
        invariants=invariants,
        **{"faults": faults, "seed": 1, "time_limit": 30, **given},
    )
    folder.mkdir(exist_ok=True)
    with asyncio.Runner(loop_factory=LoopWithoutThreads) as runner:
        if stop_at:
            runner.get_loop().call_at(stop_at, progress.stop.set)
        runner.run(run.perform(folder, progress))
    results = check_run(folder, invariants=invariants)
    schedule = (folder / "schedule.txt").read_text().splitlines()
    return SimpleNamespace(
        verdict=results.valid.value,
        headline=results.headline,
        gaps={gap.code.value for gap in results.gaps if gap.effect.value != "informs"},
        record=read_sweep(folder),
        lines=[line for line in schedule if line.startswith("message")],
        cluster=run.system.cluster,
    )
