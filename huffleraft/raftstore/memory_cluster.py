"""`MemoryCluster`: a whole cluster in one process, without files or sockets, for tests."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial
from typing import Any, Final, Generic, TypeVar

import anyio

from huffleraft.core import Leader, NodeId
from huffleraft.errors import MemberRemoved, StorageFailed
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.closing import Portal
from huffleraft.raftstore.context_manager import Opening
from huffleraft.raftstore.lifecycle.opening import OpenOptions
from huffleraft.raftstore.lifecycle.owner import Owner
from huffleraft.raftstore.machine import RaftMachine
from huffleraft.raftstore.node import NodeOperations
from huffleraft.raftstore.store import RaftStore
from huffleraft.raftstore.sync import SyncRaftMachine, SyncRaftStore

Node = TypeVar("Node", bound=NodeOperations)
SyncNode = TypeVar("SyncNode")
Machine = TypeVar("Machine")

_SETTINGS: Final = NodeSettings(heartbeat=0.05, election_min=0.3, election_max=0.6)
"""Node settings with half the default timeouts.

Elections finish sooner, but the timeouts are still long enough to avoid spurious elections on a
busy computer.
"""

_CRASHED: Final = "the node has crashed"
_LEADER_TIMEOUT: Final = 30.0
_POLL_SECONDS: Final = 0.005


class MemoryCluster(Generic[Node]):
    """A cluster of nodes named `n1`, `n2` and so on, each with its own `MemoryDisk`.

    Create one with `of_stores` or `of_machines`. `cluster["n1"]` returns a node, and raises
    KeyError if that node is not running.
    """

    def __init__(self, size: int, kind: type | None, settings: NodeSettings | None) -> None:
        if size < 1:
            raise ValueError(f"a cluster needs at least one node, not {size}")
        self.disks = {f"n{number}": MemoryDisk() for number in range(1, size + 1)}
        """The disk of each node, by id.

        A disk keeps its contents when its node stops or crashes.
        """
        self._kinds: dict[NodeId, type | None] = dict.fromkeys(self.disks, kind)
        self._settings = settings or _SETTINGS
        self._hub = MemoryHub()
        self._owners: dict[NodeId, Owner[Node]] = {}

    @staticmethod
    def of_stores(
        size: int = 3, *, settings: NodeSettings | None = None
    ) -> Opening[MemoryCluster[RaftStore], SyncMemoryCluster[SyncRaftStore]]:
        """Return a context manager that runs *size* `RaftStore` nodes and waits for a leader."""
        cluster = MemoryCluster[RaftStore](size, None, settings)
        return Opening(cluster._run, partial(SyncMemoryCluster, SyncRaftStore), cancels_body=False)

    @staticmethod
    def of_machines(
        kind: type[Machine], size: int = 3, *, settings: NodeSettings | None = None
    ) -> Opening[MemoryCluster[RaftMachine[Machine]], SyncMemoryCluster[SyncRaftMachine[Machine]]]:
        """Like `of_stores`, but run `RaftMachine` nodes that replicate an instance of *kind*."""
        cluster = MemoryCluster[RaftMachine[Machine]](size, kind, settings)
        in_thread = partial(SyncMemoryCluster, SyncRaftMachine[Machine])
        return Opening(cluster._run, in_thread, cancels_body=False)

    async def _run(self, owner: Owner[MemoryCluster[Node]]) -> None:
        async with AsyncExitStack() as ending:
            for node_id in self.disks:
                # Crashing is faster than stopping, which waits for a leadership transfer.
                ending.push_async_callback(self.crash, node_id)
                await self.start(node_id)
            await self.leader()
            await owner.serve(self)

    # Nodes.

    def __getitem__(self, node_id: NodeId) -> Node:
        owner = self._owners.get(self._check_id(node_id))
        if owner is None or owner.value is None:
            raise KeyError(f"{node_id} is not running")
        return owner.value

    @property
    def nodes(self) -> list[Node]:
        """The running nodes, in the order `n1`, `n2` and so on."""
        owners = map(self._owners.get, self.disks)
        return [node for owner in owners if owner is not None and (node := owner.value) is not None]

    async def leader(self, *, timeout: float = _LEADER_TIMEOUT) -> Node:
        """Wait for an established leader, and return it.

        A leader is established when it can reach a majority, and all the reachable nodes recognize
        it as their leader. Raises TimeoutError if there is no such leader within *timeout* seconds.
        """
        deadline = anyio.current_time() + timeout
        while (leader := next(filter(self._is_established, self.nodes), None)) is None:
            if anyio.current_time() >= deadline:
                running = ", ".join(node.node_id for node in self.nodes) or "none"
                raise TimeoutError(f"no leader within {timeout:g} s; running nodes: {running}")
            await anyio.sleep(_POLL_SECONDS)
        return leader

    def _is_established(self, node: Node) -> bool:
        server = node.server
        if not isinstance(server.role, Leader) or server.commit_index < server.role.term_start:
            return False
        reached = [one.server for one in self.nodes if not self._hub.is_cut(server.id, one.node_id)]
        return server.configuration.is_quorum({one.id for one in reached}) and all(
            (one.leader, one.current_term) == (server.id, server.current_term) for one in reached
        )

    # Faults.

    async def start(self, node_id: NodeId, *, kind: type | None = None) -> Node:
        """Restart a stopped or crashed node from its disk, and return it.

        Pass *kind* to run a new version of the replicated class. Raises ValueError if the node is
        already running, and any error of `RaftStore.open` or `RaftMachine.open`.
        """
        owner = self._owners.get(self._check_id(node_id))
        if owner is not None and owner.value is not None:
            raise ValueError(f"{node_id} is already running")
        await self.stop(node_id)
        kind = kind or self._kinds[node_id]
        owner = self._owners[node_id] = Owner(self._open(node_id, kind).lifecycle)
        try:
            node = await owner.start()
        except BaseException:
            owner.failure = None  # the next call must not raise it again
            raise
        self._kinds[node_id] = kind
        return node

    def _open(self, node_id: NodeId, kind: type | None) -> Opening[Any, Any]:
        options: OpenOptions = {
            "node_id": node_id,
            "listen": None,
            "bootstrap": {one: f"{one}.invalid:1" for one in self.disks},
            "settings": self._settings,
            "hub": self._hub,
        }
        if kind is None:
            return RaftStore.open(self.disks[node_id], **options)
        return RaftMachine.open(kind, self.disks[node_id], **options)

    async def stop(self, node_id: NodeId) -> None:
        """Stop a node gracefully.

        The node transfers leadership if it is the leader, and flushes its state to disk.

        If the node had already stopped with an error, such as a disk failure, this raises that
        error.
        """
        if (owner := self._owners.pop(self._check_id(node_id), None)) is not None:
            await owner.stop()
            if owner.failure is not None and not isinstance(owner.failure, MemberRemoved):
                raise owner.failure

    async def crash(self, node_id: NodeId) -> None:
        """Kill a node, so that only the contents of its disk survive.

        If the node had already stopped with an error, this raises that error.
        """
        if (owner := self._owners.get(self._check_id(node_id))) is None:
            return
        disk = self.disks[node_id]
        earlier, disk.failure = disk.failure, _CRASHED
        self._hub.detach(node_id)
        owner.abort()
        try:
            await self.stop(node_id)
        except StorageFailed as error:
            if earlier is not None or _CRASHED not in str(error):
                raise
        finally:
            disk.failure = earlier

    def cut(self, source: NodeId, to: NodeId) -> None:
        """Silently drop all messages from *source* to *to*, until `heal` is called."""
        self._hub.cut(self._check_id(source), self._check_id(to))

    def isolate(self, node_id: NodeId) -> None:
        """Drop all messages to and from a node, until `heal` is called."""
        self._hub.isolate(self._check_id(node_id))

    def heal(self) -> None:
        """Undo every `cut` and `isolate`."""
        self._hub.heal()

    def _check_id(self, node_id: NodeId) -> NodeId:
        if node_id not in self.disks:
            raise KeyError(f"no node has the id {node_id!r}; the ids are {', '.join(self.disks)}")
        return node_id


class SyncMemoryCluster(Generic[SyncNode]):
    """The blocking version of `MemoryCluster`. Its nodes share an event loop in another thread."""

    def __init__(
        self,
        wrap: Callable[[Any, Portal], SyncNode],
        cluster: MemoryCluster[Any],
        portal: Portal,
    ) -> None:
        self._wrap = wrap
        self._cluster = cluster
        self._portal = portal
        self.disks = cluster.disks
        """The disk of each node, by id."""

    def __getitem__(self, node_id: NodeId) -> SyncNode:
        return self._wrap(self._cluster[node_id], self._portal)

    @property
    def nodes(self) -> list[SyncNode]:
        """The running nodes, in the order `n1`, `n2` and so on."""
        return [self._wrap(node, self._portal) for node in self._cluster.nodes]

    def leader(self, *, timeout: float = _LEADER_TIMEOUT) -> SyncNode:
        """Wait for an established leader, and return it. See `MemoryCluster.leader`."""
        node = self._portal.call(partial(self._cluster.leader, timeout=timeout))
        return self._wrap(node, self._portal)

    def start(self, node_id: NodeId, *, kind: type | None = None) -> SyncNode:
        """Restart a node from its disk, and return it. See `MemoryCluster.start`."""
        node = self._portal.call(partial(self._cluster.start, node_id, kind=kind))
        return self._wrap(node, self._portal)

    def stop(self, node_id: NodeId) -> None:
        """Stop a node gracefully. See `MemoryCluster.stop`."""
        self._portal.call(self._cluster.stop, node_id)

    def crash(self, node_id: NodeId) -> None:
        """Kill a node, so that only the contents of its disk survive."""
        self._portal.call(self._cluster.crash, node_id)

    def cut(self, source: NodeId, to: NodeId) -> None:
        """Silently drop all messages from *source* to *to*, until `heal` is called."""
        self._portal.call(self._cluster.cut, source, to)

    def isolate(self, node_id: NodeId) -> None:
        """Drop all messages to and from a node, until `heal` is called."""
        self._portal.call(self._cluster.isolate, node_id)

    def heal(self) -> None:
        """Undo every `cut` and `isolate`."""
        self._portal.call(self._cluster.heal)
