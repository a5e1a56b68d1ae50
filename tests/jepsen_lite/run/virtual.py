"""Whole runs in virtual time. The cluster is the real one, without its processes and its proxy."""

import asyncio
from contextlib import asynccontextmanager, nullcontext
from types import SimpleNamespace
from unittest.mock import patch

from jepsen_lite import Target
from jepsen_lite.machine.cluster import commands
from jepsen_lite.machine.cluster.process import State
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.plan import REPLAY_ONCE
from jepsen_lite.run.launch import new_run
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.target_run import target_run
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.checks import check_run
from tests.jepsen_lite.nemeses.fakes import FakeProcess
from tests.jepsen_lite.run.sweep.model import LoopWithoutThreads, Network, now


class Process(FakeProcess):
    processes = ()

    async def start(self, *_, **__):
        self.state = State.UP

    def prepare_kill(self): ...


class VirtualSystem(TargetSystem):
    is_simulated = True
    loop_for_hooks = nullcontext

    @asynccontextmanager
    async def start_cluster(self, folder):
        clock = SimpleNamespace(now=lambda: round(now() * 1e9))
        starting = commands.CommandCluster.start(self.target, self.plan.nodes, folder, clock=clock)
        async with starting as self.target.cluster:
            yield self.target.cluster


class Client:
    def __init__(self, target, node):
        self.target, self.node, self.cluster = target, node.name, target.cluster

    async def add(self, element):
        await self.cluster.proxy.send(CLIENTS, self.node, "add")
        if self.node not in self.cluster.running():
            raise ConnectionError
        self.target.added.append(element)
        self.target.written_at = now()

    async def elements(self):
        return list(self.target.added)


class Virtual(Target):
    """A correct set. Every hook is a coroutine, because virtual time does not wait for threads."""

    nodes, workload, rate, recovery_seconds, fault_seconds = 1, "set", 10, 6, 1
    written_at = started_at = -100

    def own_run(self, plan):
        self.added, self.run = [], target_run(self, plan, VirtualSystem)
        return self.run

    async def commands(self, me, nodes):
        self.started_at = now()
        return [["true"]]

    async def environment(self, me):
        return {}

    async def client(self, node):
        return Client(self, node)


def run_virtually(target, folder, schedule="", **given):
    """Perform a run, and return its results. Semicolons separate the lines of *schedule*."""
    folder.mkdir(exist_ok=True)
    if schedule:
        given |= {"replay": folder / "given.txt", "time_limit": REPLAY_ONCE}
        given["replay"].write_text(schedule.replace("; ", "\n"))
    target.printed = []
    run, target.progress = new_run(target, seed=1, **given), Progress(say=target.printed.append)
    fakes = {
        "CommandProcess": Process,
        "open_network": lambda *_: nullcontext(Network()),
        "recorded": lambda *_: nullcontext(),
    }
    with patch.multiple(commands, **fakes), asyncio.Runner(loop_factory=LoopWithoutThreads) as loop:
        loop.run(run.perform(folder, target.progress))
    return check_run(folder, invariants=run.plan.invariants)
