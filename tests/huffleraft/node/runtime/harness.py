"""Fake disks, clocks and networks for the runtime's tests, and clusters built from them."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace

import anyio

from huffleraft.core import (
    ORIGIN,
    Configuration,
    Effect,
    Entry,
    Event,
    Leader,
    Log,
    Persist,
    Server,
    Vote,
)
from huffleraft.errors import MemberRemoved
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.codec.peer_messages import PeerMessage
from huffleraft.node.kv.commands import Set, encode_command
from huffleraft.node.kv.queries import Found, Get, decode_answer, encode_query
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.ports import Clock, Network, Recovered, StateMachine, Storage
from huffleraft.node.runtime.clock import BoottimeClock
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.node import Node
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk, MemoryStore
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.support.virtual_time import LoopClock

TIMEOUT = 20.0
"""The seconds that a test waits for something that must happen, with a large margin."""

FAST = NodeSettings(heartbeat=0.05, election_min=0.3, election_max=0.6, redial_max=0.1)
"""Settings for elections in under a second, with a margin for a busy machine."""

STABLE = replace(FAST, election_min=2.0, election_max=2.5)
"""Settings that keep a leader in place on a busy machine, but delay the first election."""

WITH_LEASES = replace(FAST, lease_reads=True)
"""`FAST` with lease reads."""

CLUSTER = "c0ffee"


def set_command(value: bytes, key: str = "k") -> bytes:
    """Return the encoded command that sets *key* to *value*."""
    return encode_command(Set(key, value))


async def value_of(node: Node, key: str = "k") -> bytes:
    """Read *key* from *node* linearizably."""
    answer = await node.api.read(encode_query(Get(key)))
    found = decode_answer(answer.payload)
    assert isinstance(found, Found)
    return found.value


class RecordingNetwork:
    """A network that records what is sent."""

    def __init__(self) -> None:
        self.sent: list[tuple[str, PeerMessage]] = []

    def send(self, to: str, message: PeerMessage) -> bool:
        """Record *message*."""
        self.sent.append((to, message))
        return True

    def connect(self, addresses: object) -> None:
        """Do nothing, because every peer is always reachable."""

    def reaches(self, peer: str) -> bool:
        """Return True for every peer."""
        return True

    may_keep_leases = reaches


def context(
    server: Server,
    *,
    settings: NodeSettings = FAST,
    network: Network | None = None,
    clock: Clock | None = None,
    machine: StateMachine | None = None,
) -> Context:
    """Build the context that a node's components share, with fakes as defaults."""
    return Context(
        server=server,
        machine=machine or KvStateMachine(MemoryRows(), 0, {}),
        network=network or RecordingNetwork(),
        clock=clock or ManualClock(),
        settings=settings,
        wakeup=Wakeup(),
    )


class FakeDisk:
    """An in-memory disk, from which a node can recover any number of times."""

    def __init__(self, configuration: Configuration) -> None:
        self.boot = 0
        self.vote = Vote(1)
        self.log = Log(ORIGIN, (Entry(1, 1, configuration),))
        self.batches: list[int] = []
        self.held: anyio.Event | None = None
        """If set, every write waits for this event."""

    async def write(self, writes: Sequence[Persist], _history: object = None) -> None:
        """Apply *writes*, and yield to the event loop once, as a write in a thread would."""
        await anyio.lowlevel.checkpoint()
        if self.held is not None:
            await self.held.wait()
        self.batches.append(len(writes))
        for write in writes:
            self.vote = write.vote or self.vote
            if write.truncate_from is not None:
                self.log = self.log.truncated(write.truncate_from)
            self.log = self.log.append(write.entries)

    def recovered(self, node_id: str) -> Recovered:
        """Return the state that the node recovers at its next start."""
        self.boot += 1
        entries = self.log.between(1, self.log.last_index)
        return Recovered(
            node_id=node_id,
            cluster_id=CLUSTER,
            boot=self.boot,
            vote=self.vote,
            snapshot=None,
            base=ORIGIN,
            entries=entries,
            last_applied=0,
        )


class ManualDisk:
    """A disk on which the test decides when each write succeeds or fails."""

    def __init__(self) -> None:
        self.begun: list[tuple[Persist, ...]] = []
        self._begun = anyio.Event()
        self._error: Exception | None = None
        self._finished = anyio.Event()
        self._finishes_at_once = False

    async def write(self, writes: Sequence[Persist], _history: object = None) -> None:
        """Wait until the test finishes this batch."""
        self.begun.append(tuple(writes))
        self._begun.set()
        if self._finishes_at_once:
            return
        await self._finished.wait()
        self._finished = anyio.Event()
        error, self._error = self._error, None
        if error is not None:
            raise error

    async def until_begun(self, batches: int) -> None:
        """Wait until *batches* batches have started."""
        while len(self.begun) < batches:
            self._begun = anyio.Event()
            await self._begun.wait()

    def finish(self, error: Exception | None = None) -> None:
        """Complete the batch in flight, or fail it with *error*."""
        self._error = error
        self._finished.set()

    def finish_all(self) -> None:
        """Complete the batch in flight, and every later one as soon as it starts."""
        self._finishes_at_once = True
        self.finish()


class ManualClock:
    """A clock that only the test advances."""

    def __init__(self) -> None:
        self.time = 100.0

    def now(self) -> float:
        """Return the time that the test has set."""
        return self.time


class Steps:
    """An observer that records every step, and lets a test wait for one."""

    def __init__(self) -> None:
        self.taken: list[tuple[Server, Event, Server, tuple[Effect, ...]]] = []
        self._more = anyio.Event()

    def __call__(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        self.taken.append((old, event, new, effects))
        self._more.set()

    @property
    def events(self) -> list[Event]:
        """The events, in the order in which the core handled them."""
        return [event for _, event, _, _ in self.taken]

    async def more(self) -> None:
        """Wait for the next step."""
        seen = len(self.taken)
        await self.until(lambda _: len(self.taken) > seen)

    async def until(self, holds: Callable[[Server], bool]) -> None:
        """Return once *holds* is true of the server."""
        while not (self.taken and holds(self.taken[-1][2])):
            self._more = anyio.Event()
            await self._more.wait()


def configuration_of(*node_ids: str) -> Configuration:
    """Return a configuration of these voters, with addresses that are never dialled."""
    return Configuration.of({node_id: f"{node_id}.invalid:1" for node_id in node_ids}, level=NEWEST)


def machine() -> KvStateMachine:
    """Return an empty key-value state machine."""
    return KvStateMachine(MemoryRows(), 0, {})


def build_node(
    recovered: Recovered,
    storage: Storage,
    network: Network,
    *,
    clock: Clock | None = None,
    settings: NodeSettings = FAST,
    observe: Steps | None = None,
    seed: int | None = None,
) -> Node:
    """Build a node with an empty state machine. *seed* makes its random timeouts repeatable."""
    return Node(
        recovered,
        storage=storage,
        snapshots=MemoryStore(MemoryDisk()),
        machine=machine(),
        network=network,
        clock=clock or BoottimeClock(),
        dice=random.Random(seed).uniform,
        settings=settings,
        observe=observe,
    )


class Cluster:
    """An in-memory cluster, whose nodes can be killed and restarted from their disks."""

    def __init__(
        self, tasks: anyio.abc.TaskGroup, node_ids: tuple[str, ...], settings: NodeSettings
    ) -> None:
        self._settings = settings
        self.hub = MemoryHub()
        self.nodes: dict[str, Node] = {}
        self.steps: dict[str, Steps] = {}
        self.disks = {node_id: FakeDisk(configuration_of(*node_ids)) for node_id in node_ids}
        self.removed = {node_id: anyio.Event() for node_id in node_ids}
        self._tasks = tasks
        self._scopes: dict[str, anyio.CancelScope] = {}

    async def start(self, node_id: str) -> Node:
        """Start a node from its disk."""
        disk, steps = self.disks[node_id], Steps()
        network, settings = self.hub.network(node_id), self._settings
        node = build_node(
            disk.recovered(node_id),
            disk,
            network,
            clock=LoopClock(),
            settings=settings,
            observe=steps,
        )
        self.nodes[node_id], self.steps[node_id] = node, steps
        self.hub.attach(node_id, node)
        await self._tasks.start(self._run, node_id, node)
        return node

    async def _run(
        self, node_id: str, node: Node, *, task_status: anyio.abc.TaskStatus[None]
    ) -> None:
        with anyio.CancelScope() as self._scopes[node_id], suppress(MemberRemoved):
            await node.run(task_status=task_status)
        if isinstance(node.failure, MemberRemoved):
            self.hub.detach(node_id)
            self.removed[node_id].set()

    def kill(self, node_id: str) -> None:
        """Stop a node abruptly, as a crash would, and keep its disk."""
        self._scopes[node_id].cancel()
        self.hub.detach(node_id)
        del self.nodes[node_id]

    async def leader(self, *, besides: str | None = None) -> Node:
        """Wait until a node other than *besides* is the leader, and return it."""
        while True:
            for node_id, node in self.nodes.items():
                if node_id != besides and isinstance(node.server.role, Leader):
                    return node
            async with anyio.create_task_group() as any_step:
                for node_id in self.nodes:
                    any_step.start_soon(self._next_step, node_id, any_step.cancel_scope)

    async def _next_step(self, node_id: str, found: anyio.CancelScope) -> None:
        await self.steps[node_id].more()
        found.cancel()

    def others(self, node: Node) -> list[Node]:
        """Return all nodes except *node*."""
        return [other for other in self.nodes.values() if other is not node]


@asynccontextmanager
async def cluster(*node_ids: str, settings: NodeSettings = FAST) -> AsyncIterator[Cluster]:
    """Run an in-memory cluster for the duration of the block, which has a deadline."""
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            made = Cluster(tasks, node_ids, settings)
            for node_id in node_ids:
                await made.start(node_id)
            yield made
            tasks.cancel_scope.cancel()
