"""The cluster and the clients that a canary's schedule works with.

Each node has one reading client and one writing client, which talk only to that node. No other
clients run unless the schedule starts them.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final, Self

from jepsen_lite.history import EventType
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.clients.connection import Broken, Connections, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest
from jepsen_lite.targets.huffleraft.clients.pinned import PinnedClient
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from jepsen_lite.targets.huffleraft.schedule import RunContext
from jepsen_lite.targets.huffleraft.workload.places import Places, place_shared
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS, Request
from jepsen_lite.workload.generators import HOT_KEYS, ONCE, Reader
from jepsen_lite.workload.processes import ClientProcesses, Process, RateLimit
from jepsen_lite.workload.recorder import Recorder

PROCESSES_PER_NODE: Final = 2
SHARED_RATE: Final = 30.0
"""The rate of the transaction, lock and watch workload, in operations per second.

The rate is low enough that a client holds each lock for a few seconds.
"""

LEADER_SECONDS: Final = 10.0
ATTEMPTS_MAX: Final = 60


@dataclass(slots=True)
class CanaryRun:
    """A running cluster with a reader and a writer pinned to each node."""

    cluster: Cluster
    journal: Journal
    recorder: Recorder
    members: WantedMembers
    seed: int
    readers: dict[str, Process] = field(default_factory=dict)
    writers: dict[str, Process] = field(default_factory=dict)
    number: int = 0

    @classmethod
    @asynccontextmanager
    async def of(cls, context: RunContext) -> AsyncIterator[Self]:
        """Create the readers and writers for a run, and close their connections on exit."""
        cluster, seed = context.cluster, context.mixed.plan.seed
        run = cls(cluster, context.journal, context.recorder, context.members, seed)
        for offset, processes in ((0, run.readers), (len(cluster.addresses), run.writers)):
            for place, node in enumerate(cluster.addresses):
                rng = derive_rng(seed, "canary", node, str(offset))
                client = PinnedClient(
                    node,
                    cluster.addresses,
                    rolls=rng,
                    deadline=cluster.slowed(DEADLINE_SECONDS),
                    transport=cluster.transport,
                )
                processes[node] = Process(place + offset, client, Reader(rng), context.recorder)
        try:
            yield run
        finally:
            for process in (*run.readers.values(), *run.writers.values()):
                await process.client.close()

    @property
    def nodes(self) -> tuple[str, ...]:
        """The ids of all nodes."""
        return tuple(self.cluster.nodes)

    async def leader(self) -> str:
        """Wait for a leader and return its id. Raise ClusterNotReady if none is elected in time."""
        within = self.cluster.slowed(LEADER_SECONDS)
        end = time.monotonic() + within
        while time.monotonic() < end and await self.cluster.has_leader(LEADER_SECONDS):
            await self.cluster.refresh()  # the last status poll may show an old leader
            leader = self.cluster.leader()
            if leader is not None:
                return leader
        raise ClusterNotReady(f"no leader was elected within {within:g} s")

    def value(self) -> str:
        """Return a value that has not been written before."""
        self.number += 1
        return f"c{self.number}"

    async def write_all(self, nodes: Iterable[str]) -> None:
        """Write each of `HOT_KEYS`, trying *nodes* in turn until the write is acknowledged."""
        writers = [self.writers[node] for node in nodes]
        for key in HOT_KEYS:
            for attempt in range(ATTEMPTS_MAX):
                writer = writers[attempt % len(writers)]
                outcome = await writer.ask(Request("write", key, self.value()))
                if outcome.type is EventType.OK:
                    break

    async def write_one(self, node: str) -> None:
        """Write a new key through *node*. The key is never written again."""
        writer, value = self.writers[node], self.value()
        await writer.ask(Request("write", f"{ONCE}{writer.number}/{value}", value))

    async def write_once(self, nodes: Iterable[str], seconds: float, *, pause: float = 0.0) -> None:
        """Keep writing new keys through all of *nodes* concurrently, for *seconds*.

        Each key is written only once. Each writer sleeps for *pause* seconds after a response. On a
        slow host, *seconds* and *pause* are both scaled up.
        """
        end = time.monotonic() + self.cluster.slowed(seconds)

        async def work(node: str) -> None:
            while time.monotonic() < end:
                await self.write_one(node)
                await asyncio.sleep(self.cluster.slowed(pause))

        async with asyncio.TaskGroup() as tasks:
            for node in nodes:
                tasks.create_task(work(node))

    async def grow(self, nodes: Iterable[str], entries: int) -> None:
        """Write through *nodes* until the commit index has advanced by at least *entries*."""
        goal = await self._committed() + entries
        while await self._committed() < goal:
            await self.write_once(nodes, 0.3)

    async def _committed(self) -> int:
        await self.cluster.refresh()
        samples = (self.cluster.latest(node) for node in self.nodes)
        return max(one.status.commit_index for one in samples if one is not None and one.status)

    @asynccontextmanager
    async def sharing(self) -> AsyncIterator[None]:
        """Run the shared-key workload (transactions, watches, leases, locks) during the block."""
        addresses, deadline = self.cluster.addresses, self.cluster.slowed(DEADLINE_SECONDS)
        places = Places(addresses, len(addresses))
        placed = tuple(place_shared(addresses, self.seed, places, deadline, self.cluster.transport))
        first = len(self.readers) + len(self.writers)
        rate = RateLimit(SHARED_RATE)
        async with ClientProcesses(self.recorder, placed, rate, first).at_work():
            yield

    async def open_session(self, nodes: Iterable[str]) -> None:
        """Register a client session, retrying on each of *nodes* in turn.

        Raise ClusterNotReady if all attempts fail.
        """
        connections = Connections(self.cluster.transport.context)
        request = HttpRequest("POST", "/v1/sessions?leader=forward")
        try:
            for node in [*nodes] * ATTEMPTS_MAX:
                with suppress(NoConnection, Broken):
                    response = await connections.exchange(self.cluster.addresses[node], request)
                    if response.status == HTTPStatus.CREATED:
                        return
        finally:
            await connections.close()
        raise ClusterNotReady("no node registered a session")
