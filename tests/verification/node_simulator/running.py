"""One run: clients work under random faults, the cluster heals, and every node must then serve."""

from __future__ import annotations

import asyncio
import gc
import os
import shutil
import tempfile
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any, TypeVar

from huffleraft.core.invariants import InvariantViolation, require
from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.kv.transactions import Grant, Put
from huffleraft.node.store import row_visitor
from huffleraft.raftstore.store import RaftStore
from jepsen_lite.targets.huffleraft.simulation import system
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop, TimeStandsStill
from tests.huffleraft.node.kv.replicas import first_index
from tests.huffleraft.node.store.strategies import SMALL_STORE
from tests.support.small_limits import REACHED, SMALL, small_limits
from tests.verification.node_simulator.alone import run_alone
from tests.verification.node_simulator.clients import Clients
from tests.verification.node_simulator.cluster import Gone, NodeCluster
from tests.verification.node_simulator.faults import Faults, heal
from tests.verification.node_simulator.limits import small_settings
from tests.verification.node_simulator.quiet import check_counters, check_quiet
from tests.verification.node_simulator.random_clients import RandomClients
from tests.verification.node_simulator.tally import Tally
from tests.verification.progress.completions import IMPORTS

T = TypeVar("T")

FAULTS_SECONDS = 5.0
HEALED_SECONDS = 12.0
"""The time within which every node must serve again after healing."""
QUIET_SECONDS = 1.0
_SCAN_BYTES = (1, 100, 400)
"""The sizes of a scan's batches. With the first, a batch ends between any two keys."""


def run(seed: int, clock: system.Clock, *, alone: bool = False) -> Tally:
    """Run *seed* on a cluster, or on one state machine if *alone*.

    A failed check raises an exception, usually `InvariantViolation`. *clock* is the result of
    `tests.verification.node_simulator.system.install`, which must be called before this module is
    imported.
    """
    gc.disable()  # it would let killed nodes clean up
    with small_limits({**SMALL, **SMALL_STORE}):
        return simulate(run_alone if alone else _run, seed, clock)


def simulate(
    play: Callable[[Path, Random], Coroutine[Any, Any, T]], seed: int, clock: system.Clock
) -> T:
    """Run *play* on a new simulated loop, starting at time 0, and return its result."""
    chance = Random(f"nodes {seed}")
    clock.seconds = 0.0
    row_visitor._BATCH_BYTES = _SCAN_BYTES[seed % len(_SCAN_BYTES)]
    loop = SimulatedLoop(clock)
    loop.set_exception_handler(lambda _loop, _context: None)  # errors of killed nodes
    asyncio.set_event_loop(loop)
    ENDED.append(loop)
    with _folder() as folder:
        # Seed only now: depending on the order of imports, `mkdtemp` draws a simulated number.
        system.reseed(chance.getrandbits(32))
        try:
            return loop.run_until_complete(play(folder, chance))
        except BaseExceptionGroup as group:
            raise _first(group) from None
        except TimeStandsStill as error:
            raise InvariantViolation("TimeGoesOn", str(error)) from None


def _first(error: BaseException) -> BaseException:
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return error


ENDED: list[object] = []
"""References to finished runs, so that the cleanup code of killed nodes never runs."""


@contextmanager
def _folder() -> Iterator[Path]:
    memory = Path("/dev/shm")  # the name is made by `mkdtemp`
    if (chosen := Path(os.environ.get("TMPDIR", ""))).is_relative_to(memory):
        memory = chosen  # a search deletes this folder even if the run is killed
    folder = Path(tempfile.mkdtemp(prefix="nodes-", dir=memory if memory.is_dir() else None))
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


async def _run(folder: Path, chance: Random) -> Tally:
    names = [f"n{number}" for number in range(1, chance.choice([1, 3, 3, 3, 3, 3, 5]) + 1)]
    settings, level = small_settings(chance), chance.choice([4, NEWEST, NEWEST])
    REACHED.clear()  # checking the settings has compared them
    restored_at = first_index(chance, SMALL["node.kv.limits.STEPS_MAX"])
    cluster = NodeCluster(names, settings, folder, chance, level=level, restored_at=restored_at)
    clients = Clients(cluster, keys=6, chance=chance)
    loop = cluster.loop
    async with asyncio.TaskGroup() as tasks:
        watching = tasks.create_task(watch(cluster))
        for name in names:
            tasks.create_task(cluster.start(name))
        until = loop.now + FAULTS_SECONDS
        working = [
            tasks.create_task(clients.write_on(key, lambda: loop.now < until, 0.2))
            for key in clients.keys
        ]
        working += [
            tasks.create_task(clients.read_on(lambda: loop.now < until, 0.2)) for _ in range(2)
        ]
        others = RandomClients(cluster, chance, spared=clients.keys[0].name)
        working.append(tasks.create_task(others.run(lambda: loop.now < until)))
        await asyncio.sleep(0.5)
        await Faults(cluster, chance).go_on(until)
        await heal(cluster)
        try:
            async with asyncio.timeout(HEALED_SECONDS):
                await asyncio.wait(working)
                await everybody_serves(clients)
        except TimeoutError:
            require(False, "EveryNodeServes", "not after {} s: {}", HEALED_SECONDS, cluster)
        await leases_expire(cluster)
        await nothing_happens(cluster, settings.flush_interval)
        for name in names:
            cluster.kill(name)
        await heal(cluster)
        try:
            async with asyncio.timeout(HEALED_SECONDS):
                await everybody_knows(clients)
        except TimeoutError:
            require(False, "EveryNodeServes", "not after a restart: {}", cluster)
        await hand_over_slowly(cluster)
        watching.cancel()
    ENDED.append(cluster)
    completed = {**cluster.watcher.counts, IMPORTS: int(restored_at > 0)}
    return Tally(cluster.records.steps, clients.written, clients.read, completed)


async def watch(cluster: NodeCluster) -> None:
    """Raise the first violation on any node, and keep checking timers and counters."""
    while True:
        await asyncio.sleep(0.1)
        if cluster.failure is not None:
            raise cluster.failure
        for name, node in cluster.nodes.items():
            if node.store is None or node.store._node.failure is not None:
                continue
            if node.runs and not node.stop.is_set() and not node.disk.is_broken:
                cluster.records.look_at_timers(name)
                check_counters(node.store)


async def hand_over_slowly(cluster: NodeCluster) -> None:
    """Ask for a transfer during a slow write, as random faults rarely do. `Records` checks it."""

    async def write_and_transfer(store: RaftStore) -> None:
        writing = store.set("slow", b"", timeout=1.0)
        await asyncio.gather(
            writing, store.transfer_leadership(timeout=1.0), return_exceptions=True
        )

    if (leader := cluster.leader()) is not None and len(cluster.nodes) > 1:
        node = cluster.nodes[leader]
        node.disk.slowness = 2 * node.store._opened.settings.transfer
        with suppress(Gone):  # a node halts if a check fails
            await cluster.ask(leader, write_and_transfer)
    if cluster.failure is not None:
        raise cluster.failure


async def leases_expire(cluster: NodeCluster) -> None:
    """Check that all short leases expire on time, including a new one with many keys."""
    steps = Grant(1, 99), *(Put(f"many/{number}", b"", 99) for number in range(12))
    await cluster.ask(min(cluster.nodes), lambda store: store.transact(*steps))
    leader = calm_since = None
    while True:
        if leader != (leader := cluster.leader()) or leader is None:
            calm_since = cluster.loop.now
        if not cluster.oracle.leases.expire_soon(calm_since):
            return
        await asyncio.sleep(0.1)


async def everybody_serves(clients: Clients) -> None:
    """Check that every node accepts a write from each client, and serves consistent reads.

    This also registers unused sessions, so that some sessions are evicted.
    """
    for name in clients.cluster.nodes:
        for key in clients.keys:
            await clients.write(key, name)
            await clients.register(name)
    await everybody_knows(clients)


async def everybody_knows(clients: Clients) -> None:
    """Check that every node serves consistent reads."""
    for name in clients.cluster.nodes:
        for key in clients.keys:
            before = clients.read
            while clients.read == before:
                with suppress(HuffleraftError):
                    await clients.read_one(key, name)


async def nothing_happens(cluster: NodeCluster, flush_interval: float) -> None:
    """Check that an idle, healthy cluster has no elections, no leaks and equal states."""
    await asyncio.sleep(2 * flush_interval)
    servers = [one.server for one in cluster.records.nodes.values()]
    terms, leader = {one.current_term for one in servers if one is not None}, cluster.leader()
    await asyncio.sleep(QUIET_SECONDS)
    servers = [one.server for one in cluster.records.nodes.values()]
    now = {one.current_term for one in servers if one is not None}
    require((now, cluster.leader()) == (terms, leader), "LoyalInQuiet", "{} {}", terms, cluster)
    orders = [one.orders.total() for one in cluster.records.nodes.values()]
    require(not any(orders), "OneEndForEachOrder", "{}", orders)
    states = set()
    for name in cluster.nodes:
        await cluster.ask(name, _is_quiet)
        states.add(await cluster.ask(name, lambda store: store._opened.machine.digest()))
    require(len(states) == 1, "MachinesAgree", "{}", states)


async def _is_quiet(store: RaftStore) -> None:
    for _ in range(50):  # the state check holds flushes back for a moment, even at rest
        if not store._node._loop.writer._flushes_held:
            break
        await asyncio.sleep(0.01)
    check_quiet(store)
