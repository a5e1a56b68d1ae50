"""Execute one simulated run. This patches global state, so it needs a process of its own."""

from __future__ import annotations

import asyncio
import gc
import logging
import os
import signal
import socket
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

from huffleraft.system import socket_stream
from jepsen_lite.run.progress import Progress
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
from jepsen_lite.targets.huffleraft.host import READY_SECONDS
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run import perform
from jepsen_lite.targets.huffleraft.schedule import Schedule
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk
from jepsen_lite.targets.huffleraft.simulation.figures import Figures
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop
from jepsen_lite.targets.huffleraft.simulation.network import SimulatedNetwork
from jepsen_lite.targets.huffleraft.simulation.node import NodeLogs, SimulatedNode
from jepsen_lite.targets.huffleraft.simulation.ordering import fix_order
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket
from jepsen_lite.targets.huffleraft.simulation.system import Clock


def simulate(plan: Plan, folder: Path, clock: Clock, schedule: Schedule | None = None) -> None:
    """Simulate *plan*, record the run in *folder*, and print progress every simulated second.

    The default *schedule* injects every kind of fault.
    """
    runner = simulated_runner(clock, plan.seed)
    SimulatedDisk.faults_disabled = schedule is not None

    @asynccontextmanager
    async def begin(config: ClusterConfig, folder: Path) -> AsyncIterator[tuple[Cluster, None]]:
        async with simulated_cluster(config, folder) as cluster:
            yield cluster, None

    async def run() -> None:
        progress = Progress()
        signal.signal(signal.SIGINT, lambda *_: progress.stop.set())
        reporting = asyncio.create_task(_report_each_second(progress, clock, folder))
        try:
            await perform(plan, folder, progress, schedule, begin=begin)
        finally:
            reporting.cancel()

    runner.run(run())
    Figures(
        seconds=clock.seconds,
        cpu_seconds=time.process_time(),
        rare_events=SimulatedNode.rare_events.counts,
    ).write(folder)


def simulated_runner(clock: Clock, seed: int) -> asyncio.Runner:
    """Return a runner with a simulated loop, and replace `socket.socket` in the whole process."""
    logger = logging.getLogger("huffleraft")
    logger.setLevel(logging.INFO)
    logger.addHandler(NodeLogs(clock))
    logger.propagate = False
    gc.disable()  # Garbage collection would run the cleanup code of killed nodes.
    if find_spec("sniffio") is not None:  # anyio also works without sniffio
        # Tell sniffio that we use asyncio, so that it does not have to detect that on every call.
        import_module("sniffio").thread_local.name = "asyncio"
    runner = asyncio.Runner(loop_factory=lambda: SimulatedLoop(clock))
    loop = runner.get_loop()
    assert isinstance(loop, SimulatedLoop), "the loop factory creates a SimulatedLoop"
    runner.run(fix_order())
    SimulatedSocket.network = SimulatedNetwork(loop, seed)
    socket_stream.is_readable = SimulatedSocket.is_readable  # type: ignore[attr-defined, assignment]
    # Replace `socket.socket` last, because creating the first event loop may need a real socket
    # pair.
    socket.socket = SimulatedSocket  # type: ignore[misc, assignment]
    return runner


@asynccontextmanager
async def simulated_cluster(config: ClusterConfig, folder: Path) -> AsyncIterator[Cluster]:
    """Start the nodes of *config*, yield the cluster once it is ready, and stop it on exit."""
    network = SimulatedSocket.network
    assert isinstance(network, SimulatedNetwork), "`simulated_runner` installs it"
    for node in config.nodes:
        await network.add(node)
    async with Cluster.of(config, folder, network, node_type=SimulatedNode) as cluster:
        await cluster.ready(READY_SECONDS)
        yield cluster


async def _report_each_second(progress: Progress, clock: Clock, folder: Path) -> None:
    """Print the progress, and record the network's checksum for `first_difference`.

    Two runs can diverge long before their histories or logs show it.
    """
    network = SimulatedSocket.network
    assert isinstance(network, SimulatedNetwork), "`simulated_runner` installs it"
    while True:
        try:
            sys.stdout.write(f"{clock.seconds:.0f} simulated s | {progress.line()}\n")
            sys.stdout.flush()
        except BrokenPipeError:  # The process that wanted this run has been killed.
            os._exit(1)
        await asyncio.sleep(1)
        with (folder / "traffic.jsonl").open("a", encoding="utf-8") as traffic:
            traffic.write(f'{{"time":{time.monotonic_ns()},"checksum":{network.checksum}}}\n')
