"""Clusters of complete nodes in the test's process, in memory or on SQLite and loopback."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TypeAlias

import anyio
from anyio.abc import TaskGroup, TaskStatus
from anyio.lowlevel import checkpoint

from huffleraft import RaftStore
from huffleraft.core import Leader, Server
from huffleraft.errors import HuffleraftError
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.step_log import Observer
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.tls.files import TlsFiles
from tests.support.ports import free_addresses

TIMEOUT = 30.0
"""How many seconds a test may take with a cluster. This is far more than it needs."""

FAST = NodeSettings(
    heartbeat=0.05,
    election_min=0.6,
    election_max=0.9,
    redial_max=0.1,
    founding_patience=0.3,
    storage_retry=0.02,
)

STABLE = replace(FAST, election_min=1.0, election_max=1.5)
"""For tests that expect no retries. Even a busy machine keeps its leader with these timeouts."""


Observe: TypeAlias = Callable[[str], Observer | None]
"""Given a node's id, returns the observer of its steps. It is called at each start."""


def _no_observer(node_id: str) -> None:
    return None


@dataclass(slots=True)
class _Run:
    """One start of one node."""

    close: anyio.Event = field(default_factory=anyio.Event)
    closed: anyio.Event = field(default_factory=anyio.Event)
    error: HuffleraftError | None = None
    """The error that halted the node, if any."""


class Stores:
    """The nodes of one cluster, each of which can be closed and opened again.

    Their disks are folders of *root*, or in memory. They use *hub*, or loopback sockets. A node
    that halts fails the test, unless *nodes_may_fail* is true.
    """

    def __init__(
        self,
        tasks: TaskGroup,
        settings: NodeSettings,
        *,
        bootstrap: Mapping[str, str] | None = None,
        root: Path | None = None,
        hub: MemoryHub | None = None,
        observe: Observe = _no_observer,
        nodes_may_fail: bool = False,
    ) -> None:
        self.bootstrap = bootstrap
        self.addresses = dict(bootstrap or {})
        self.disks = {node_id: MemoryDisk() for node_id in self.addresses}
        self.running: dict[str, RaftStore] = {}
        self.tls: dict[str, TlsFiles] = {}
        """The certificates that nodes use from their next start on."""
        self.access: Path | None = None
        """The access file that nodes use from their next start on."""
        self.watch: Callable[[Server], object] = lambda _: None
        """Called with each server after each of its steps."""
        self._tasks = tasks
        self._settings = settings
        self._root = root
        self._hub = hub
        self._observe = observe
        self._nodes_may_fail = nodes_may_fail
        self._runs: dict[str, _Run] = {}
        self._changed = anyio.Event()

    def disk(self, node_id: str) -> Path | MemoryDisk:
        """Return the node's data directory."""
        return self.disks[node_id] if self._root is None else self._root / node_id

    async def open(
        self, node_id: str, *, join: str | None = None, learner: bool = False, moved: bool = False
    ) -> RaftStore:
        """Start a node on its disk. It gets a new address if it is new or has *moved*."""
        if moved or node_id not in self.addresses:
            (self.addresses[node_id],) = free_addresses(1)
        self.disks.setdefault(node_id, MemoryDisk())
        store = await self._tasks.start(self._run, node_id, join, learner)
        self._changed.set()
        return store

    async def _run(
        self, node_id: str, join: str | None, learner: bool, *, task_status: TaskStatus[RaftStore]
    ) -> None:
        run = self._runs[node_id] = _Run()
        observer = self._observe(node_id)

        def stepped(old, event, new, effects):
            if observer is not None:
                observer(old, event, new, effects)
            self.watch(new)
            self._changed.set()

        try:
            async with RaftStore.open(
                self.disk(node_id),
                node_id=node_id,
                listen=self.addresses[node_id] if self._hub is None else None,
                bootstrap=self.bootstrap,
                join=join,
                create=True,
                learner=learner,
                settings=self._settings,
                tls=self.tls.get(node_id),
                access=self.access,
                hub=self._hub,
                observe=stepped,
            ) as self.running[node_id]:
                task_status.started(self.running[node_id])
                await run.close.wait()
        except HuffleraftError as error:
            if not (self._nodes_may_fail and node_id in self.running):
                raise
            run.error = error
        finally:
            self.running.pop(node_id, None)
            run.closed.set()
            self._changed.set()

    async def close(self, node_id: str) -> None:
        """Stop a node cleanly."""
        self._runs[node_id].close.set()
        await self.ended(node_id)

    def close_all(self) -> None:
        """Ask every node to stop, and do not wait."""
        for run in self._runs.values():
            run.close.set()

    async def ended(self, node_id: str) -> HuffleraftError | None:
        """Wait until a node has stopped, and return the error that stopped it, if any."""
        await self._runs[node_id].closed.wait()
        return self._runs[node_id].error

    async def until(self, condition: Callable[[], object]) -> None:
        """Wait until *condition* is true. It is tested after each step, start and stop."""
        while not condition():
            if self._changed.is_set():
                self._changed = anyio.Event()
            await self._changed.wait()

    def _leader(self) -> RaftStore | None:
        term = max((one.server.current_term for one in self.running.values()), default=0)
        latest = (one for one in self.running.values() if one.server.current_term == term)
        return next((one for one in latest if isinstance(one.server.role, Leader)), None)

    async def leader(self) -> RaftStore:
        """Wait until a running node leads the latest term, and return it."""
        await self.until(self._leader)
        return self._leader()

    async def followers(self) -> list[RaftStore]:
        """Wait until the leader has heard from all other running nodes, and return those."""

        def has_heard_all() -> bool:
            if (leader := self._leader()) is None:
                return False
            heard = {peer for peer, one in leader.server.role.progress if one.is_heard}
            return heard >= self.running.keys() - {leader.node_id}

        await self.until(has_heard_all)
        return [store for store in self.running.values() if store is not self._leader()]

    async def follower(self) -> RaftStore:
        """Return a running node that does not lead."""
        leader = await self.leader()
        return next(store for store in self.running.values() if store is not leader)


@asynccontextmanager
async def stores(
    root: Path | None,
    count: int = 3,
    *,
    settings: NodeSettings = FAST,
    hub: MemoryHub | None = None,
    observe: Observe = _no_observer,
    prepare: Callable[[Path, dict[str, str]], Awaitable[None]] | None = None,
    timeout: float = TIMEOUT,
    nodes_may_fail: bool = False,
) -> AsyncIterator[Stores]:
    """Run a cluster on SQLite and sockets under *root*, or in memory, and wait for its leader.

    *prepare* may create the nodes' data directories, which are named after their ids.
    """
    ids = [f"n{number}" for number in range(1, count + 1)]
    if root is None:
        bootstrap, hub = {node_id: f"{node_id}.invalid:1" for node_id in ids}, hub or MemoryHub()
    else:
        bootstrap, hub = dict(zip(ids, free_addresses(count), strict=True)), None
        if prepare is not None:
            await prepare(root, bootstrap)
    with anyio.fail_after(timeout):
        async with anyio.create_task_group() as tasks:
            cluster = Stores(
                tasks,
                settings,
                bootstrap=bootstrap,
                root=root,
                hub=hub,
                observe=observe,
                nodes_may_fail=nodes_may_fail,
            )
            try:
                for node_id in ids:
                    await cluster.open(node_id)
                for node_id in ids:
                    await cluster.running[node_id].leader_known()
                yield cluster
            finally:
                cluster.close_all()


@asynccontextmanager
async def growing_cluster(settings: NodeSettings = FAST, *, size: int = 1) -> AsyncIterator[Stores]:
    """Run a cluster that n1 starts alone and the others join, on sockets and in-memory disks."""
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            cluster = Stores(tasks, settings, nodes_may_fail=True)
            await (await cluster.open("n1")).leader_known()
            for number in range(2, size + 1):
                await (await cluster.open(f"n{number}", join=cluster.addresses["n1"])).joined()
            yield cluster
            cluster.close_all()


async def write_keys(store: RaftStore, count: int, *, size: int = 50, first: int = 0) -> None:
    """Write *count* keys, 50 at a time."""
    numbers = iter(range(first, first + count))

    async def client() -> None:
        for number in numbers:
            await store.set(f"k{number:06}", bytes(size), timeout=20)

    async with anyio.create_task_group() as clients:
        for _ in range(50):
            clients.start_soon(client)


async def until_applied(store: RaftStore, index: int) -> None:
    """Return once *store* has applied *index*."""
    while store.local_api.applied < index:
        await checkpoint()


async def agreement(cluster: Stores) -> set[str]:
    """Write one more key, and return the hashes of the nodes' states at that write's index."""
    last = (await (await cluster.leader()).set("last", b"")).index
    hashes = set()
    for store in cluster.running.values():
        await until_applied(store, last)
        status = await store.status(hash=True)
        assert status["hash_index"] == last
        hashes.add(status["hash"])
    return hashes


def has_everything(leader: RaftStore, peer: str) -> bool:
    """Return whether *peer* has acknowledged the whole log of *leader*."""
    return dict(leader.server.role.progress)[peer].match_index == leader.server.log.last_index
