"""A cluster of whole nodes in one process. Each can be killed and restarted at any moment."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Awaitable, Callable, Sequence
from contextvars import Context, copy_context
from functools import partial
from pathlib import Path
from random import Random
from typing import TypeVar

from huffleraft.core import (
    Configuration,
    Effect,
    Entry,
    Event,
    Leader,
    Persist,
    Server,
    SnapshotTaken,
)
from huffleraft.core.invariants import InvariantViolation, require
from huffleraft.errors import HuffleraftError, StorageFull
from huffleraft.node.settings import NodeSettings
from huffleraft.notation import render_server
from huffleraft.raftstore.lifecycle import bootstrap as founders
from huffleraft.raftstore.lifecycle.opening import OpenOptions
from huffleraft.raftstore.store import RaftStore
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from tests.huffleraft.node.kv.referee import Referee
from tests.huffleraft.node.kv.reference.commands import empty_state
from tests.verification.node_simulator.disks import DISKS, Disk
from tests.verification.node_simulator.hooks import Moments, listen, listen_to_transfers
from tests.verification.node_simulator.hub import DelayingHub
from tests.verification.node_simulator.limits import count_step
from tests.verification.node_simulator.oracle import FOR_A_CLIENT, Oracle
from tests.verification.node_simulator.quiet import check_deadlines
from tests.verification.node_simulator.records import Records
from tests.verification.node_simulator.restored import fill_directory
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.nodes import ObservedNodes

T = TypeVar("T")

DRIFT = 0.05


class Gone(Exception):  # noqa: N818  # our style omits the Error suffix
    """The node is down, or went down during the request."""


class SimulatedNode:
    """One simulated node, which keeps its identity across restarts."""

    def __init__(self, name: str, folder: Path, disk: Disk) -> None:
        self.name = name
        self.clock = MachineClock(DRIFT)
        self.disk = DISKS[name] = disk
        self.life: Incarnation | None = None
        """The current incarnation, or None while the node is down."""
        self.context = Context()
        self.store: RaftStore | None = None
        """The open store, or None while the node is down, starting or stopping."""
        self.stop = asyncio.Event()
        self.asked: dict[asyncio.Future[object], None] = {}
        """The pending requests. A dict keeps their order, which makes wake-ups deterministic."""
        self._folder = folder
        self._copies = 0

    @property
    def data_dir(self) -> Path:
        """The current data directory."""
        return self._folder / f"{self.name}.{self._copies}"

    @property
    def runs(self) -> bool:
        """Whether the node is neither down nor paused."""
        return self.life is not None and self.life.is_running

    def leave(self) -> None:
        """Mark the node as down, fail its pending requests, and prepare its disk for a restart.

        The next incarnation gets a copy of the directory, because the old one still holds the
        locks.
        """
        self.life = self.store = None
        left = self.data_dir
        self._copies += 1
        if left.exists():
            shutil.copytree(left, self.data_dir)
            shutil.rmtree(left)
        asked, self.asked = self.asked, {}
        for one in asked:
            if not one.done():
                one.set_exception(Gone(self.name))


class NodeCluster:
    """Nodes that can be sent requests, killed, stopped and started.

    They start at the cluster version *level*. If *restored_at* is not 0, their logs start at that
    index.
    """

    def __init__(
        self,
        names: Sequence[str],
        settings: NodeSettings,
        folder: Path,
        chance: Random,
        *,
        level: int,
        restored_at: int,
    ) -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, SimulatedLoop)
        self.loop, self._settings = loop, settings
        self._addresses = {name: f"{name}.invalid:1" for name in names}
        founders.NEWEST = level
        self._restored, referee = None, Referee()
        if restored_at:
            self._restored = Entry(1, restored_at, Configuration.of(self._addresses, level=level))
            referee = Referee(empty_state(restored_at - 1))
            referee.apply(self._restored)
        self.oracle = Oracle(referee, lambda: loop.now, self._report)
        observer = ClusterObserver("nodes", look_every=32)
        self._observed = ObservedNodes(observer, self._report)
        self.records = Records(
            settings, lambda name: self.nodes[name].clock.local_time(loop.now), observer.history
        )
        observer.may_use_lease = self.records.may_use_lease
        self.records.applied = lambda name: (
            store._node._context.machine.last_applied if (store := self.nodes[name].store) else 0
        )
        self.moments, self.watcher = Moments(), observer.watcher
        self._chance, self._outside, self._folder = chance, copy_context(), folder
        self.hub = self._connect()
        self.nodes: dict[str, SimulatedNode] = {}
        for name in names:
            self._create(name)
        self.failure: AssertionError | None = None
        """The first violation that any node has hit."""
        self.dies_of_rare_writes = False
        """Whether to kill the next node that writes a vote, a snapshot or a truncation."""
        self._kept: list[object] = []
        """References to the nodes' tasks, so that the cleanup code of killed nodes never runs."""
        self.oracle.listen()
        listen(self.records, self.moments)
        listen_to_transfers(self.records, self.watcher)

    def _connect(self) -> DelayingHub:
        return DelayingHub(self.loop, self._chance, self.records.sent)

    def _create(self, name: str) -> None:
        disk = Disk(self._chance, partial(self._die, name))
        self.nodes[name] = SimulatedNode(name, self._folder, disk)

    def _options(self, _name: str) -> OpenOptions:
        """Return the options with which a node finds the others."""
        return {"listen": None, "bootstrap": self._addresses, "hub": self.hub}

    def _may_exit(self, node: SimulatedNode, error: Exception) -> bool:
        if isinstance(error, StorageFull) and node.store is None:
            return True  # The disk has become full before the database was open.
        return node.disk.is_broken and isinstance(error, HuffleraftError)

    def _report(self, found: AssertionError) -> None:
        self.failure = self.failure or found

    def __str__(self) -> str:
        servers = [one.server for one in self.records.nodes.values()]
        return "; ".join(render_server(one) if one is not None else "down" for one in servers)

    # Starting and stopping.

    async def start(self, name: str) -> None:
        """Start the node if it is down, and wait until it is running or has exited."""
        node = self.nodes[name]
        if node.life is not None:
            return
        node.life = Incarnation(name, 0, node.clock)
        node.context = Context()
        node.context.run(NODE.set, node.life)
        node.stop = asyncio.Event()
        node.disk.is_broken, node.disk.is_full, node.disk.fuse = False, False, 0
        begun: asyncio.Future[object] = self.loop.create_future()
        node.asked[begun] = None
        running = self.loop.create_task(self._run(node, begun), context=node.context)
        self._kept.append((running, node.context))
        await asyncio.wait([begun])

    async def _run(self, node: SimulatedNode, begun: asyncio.Future[object]) -> None:
        try:
            if self._restored is not None and not node.data_dir.exists():
                await fill_directory(node.data_dir, node.name, self._restored)
            async with RaftStore.open(
                node.data_dir,
                node_id=node.name,
                settings=self._settings,
                observe=self._observe,
                **self._options(node.name),
            ) as store:
                node.store = store
                node.asked.pop(begun)
                begun.set_result(None)
                await node.stop.wait()
        except Exception as error:  # noqa: BLE001  # any error is checked below
            self._observed.stopped(node.life, error)
            if not self._may_exit(node, error):
                self.failure = self.failure or InvariantViolation(
                    "NodesGoOn", f"{node.name}: {type(error).__name__}: {error}"
                )
        self._kept.append(node.store)
        self._observed.stopped(node.life)
        self.records.ended(node.name)
        node.leave()

    def _observe(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        try:
            self.records.observe(old, event, new, effects)
            count_step(self._settings, old, event, new, effects)
            if (store := self.nodes[new.id].store) is not None:
                check_deadlines(store, self.records.nodes[new.id].awake_since)
            if isinstance(event, SnapshotTaken) and new.snapshot is not old.snapshot:
                _check_compaction(new, event.index)
            if isinstance(event, SnapshotTaken) and store is not None:
                flushed = store._opened.machine.flushed_index
                require(event.index <= flushed, "SnapshotIsFlushed", "{} {}", event, flushed)
        except InvariantViolation as found:
            self._report(found)
            raise
        if self.dies_of_rare_writes and any(map(_is_rare, effects)):
            self.dies_of_rare_writes = False
            self.nodes[new.id].disk.fuse = self._chance.randint(1, 4)

    def _die(self, name: str) -> None:
        """Kill the node while its own code is running, and restart it after a delay."""
        self.kill(name)
        self._outside.run(lambda: self._kept.append(self.loop.create_task(self._rise(name))))

    async def _rise(self, name: str) -> None:
        await asyncio.sleep(self._chance.uniform(0, 0.5))
        await self.start(name)

    def kill(self, name: str) -> None:
        """Kill the node. Its disk keeps its contents."""
        node = self.nodes[name]
        if node.life is None:
            return
        node.life.kill()
        self._kept.append((node.life, node.store))
        self._observed.stopped(node.life)
        self.records.ended(name)
        node.leave()
        self.hub.detach(name)

    async def end(self, name: str) -> None:
        """Stop the node cleanly."""
        node = self.nodes[name]
        if node.life is not None:
            down: asyncio.Future[object] = self.loop.create_future()
            node.asked[down] = None
            node.stop.set()
            await asyncio.wait([down])

    # Requests.

    async def ask(self, name: str, what: Callable[[RaftStore], Awaitable[T]]) -> T:
        """Run *what* in the node's context, and return its result. May raise `Gone`."""
        node = self.nodes[name]
        if node.store is None:
            raise Gone(name)
        answer: asyncio.Future[T] = self.loop.create_future()
        node.asked[answer] = None

        async def run(store: RaftStore) -> None:
            FOR_A_CLIENT.set(True)
            try:
                outcome = await what(store)
            except Exception as error:  # noqa: BLE001  # re-raised in the caller
                if not answer.done():
                    answer.set_exception(error)
            else:
                if not answer.done():
                    answer.set_result(outcome)

        self._kept.append(self.loop.create_task(run(node.store), context=node.context.copy()))
        try:
            return await answer
        finally:
            node.asked.pop(answer, None)

    def leader(self) -> str | None:
        """Return the leader with the latest term, or None."""
        servers = [one.server for one in self.records.nodes.values() if one.server is not None]
        leaders = [server for server in servers if isinstance(server.role, Leader)]
        return max(leaders, key=lambda server: server.current_term).id if leaders else None


def _check_compaction(server: Server, index: int) -> None:
    """Check that what a snapshot up to *index* has left in the log is within the limits."""
    log, limits = server.log, server.limits
    kept = log.between(log.first_index, index - int(limits.trailing_entries))
    size = sum(entry.size + 128 for entry in kept)
    require(size <= int(limits.retained_bytes), "LogIsBounded", "{} keeps {}", server.id, size)


def _is_rare(effect: Effect) -> bool:
    return isinstance(effect, Persist) and not (
        effect.vote is effect.snapshot is effect.truncate_from is None
    )
