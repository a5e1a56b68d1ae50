"""`OpenedNode`, which bundles a node with its storage, state machine and network."""

from __future__ import annotations

import logging
import socket
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from huffleraft.core import Server
from huffleraft.errors import MemberRefused, MemberRemoved, StateNotSaved, StorageFull
from huffleraft.node import wire
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.runtime.halts import refusal_after
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.node import Node
from huffleraft.node.runtime.peers.dialling import identify_newcomer
from huffleraft.node.runtime.peers.handshake import VERSIONS, Member, Welcome
from huffleraft.node.runtime.peers.introductions import is_from_own_cluster
from huffleraft.node.runtime.peers.network import PeerNetwork
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk, MemoryStore
from huffleraft.node.store.sqlite import SqliteStore
from huffleraft.node.tls.credentials import Credentials

_log = logging.getLogger("huffleraft.node")


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenedNode:
    """A node and the resources that were opened for it. The node may or may not be running."""

    node: Node
    settings: NodeSettings
    machine: KvStateMachine | ClassMachine
    store: SqliteStore | MemoryStore
    disk: Path | MemoryDisk
    network: PeerNetwork | None
    hub: MemoryHub | None
    listening: socket.socket | None
    address: str | None
    """The HOST:PORT that `listening` is bound to. It stays after the socket has closed."""
    host_names: tuple[str, ...] = ()
    """The names under which the node serves clients that do not authenticate."""
    insecure: bool = False
    access_rules: Callable[[], wire.AccessRules] | None = None
    """Reports the rules that the node enforces, if it has an access file."""
    cluster_id: str
    advertised: str | None
    seeds: tuple[str, ...]
    listed_peers: dict[str, str]
    """The other nodes in the bootstrap list, if this node runs at its own place in that list."""
    learner: bool
    credentials: Credentials | None
    """The node's TLS certificate and key, or None if it does not use TLS."""

    def __post_init__(self) -> None:
        node = self.node
        if self.network is not None:
            self.network.has_caught_up = lambda: node.has_caught_up
        if isinstance(self.store, SqliteStore):
            self.store.is_node_stopping = lambda: (node.closed or node.failure) is not None

    @property
    def data_dir(self) -> Path | None:
        """The data directory, or None if the node uses a `MemoryDisk`."""
        return self.disk if isinstance(self.disk, Path) else None

    @property
    def server(self) -> Server:
        """The current state of the Raft core, as an immutable value."""
        return self.node.server

    async def identify_newcomer(self, address: str) -> Welcome:
        """Connect to the node at *address*, and return its handshake.

        If *address* is this node's own, the handshake is built without connecting. Raises
        MemberUnreachable or MemberRefused, or Halted if the other node knows this one as removed.
        """
        server = self.server
        if address != self.advertised:
            return await self._identify_other(address)
        return Welcome(
            VERSIONS[-1],
            self.cluster_id,
            server.id,
            server.boot,
            server.boot,
            empty=self.node.is_empty,
            learner=self.learner,
        )

    async def _identify_other(self, address: str) -> Welcome:
        server, network = self.server, self.network
        me = Member(self.cluster_id, server.id, server.boot, credentials=self.credentials)
        believes = partial(is_from_own_cluster, network.gate) if network else None
        try:
            welcome = await identify_newcomer(me, address, self.settings.dial_timeout, believes)
        except MemberRemoved as removal:
            # It is this node that was removed. A joining node would take the error for its own.
            self.node.told_to_leave()
            raise refusal_after(removal) from None
        if network is None or (welcome.empty and self.node.has_left(welcome.node_id)):
            return welcome  # the leader has a more precise error for a removed id
        if refused := await network.objection(welcome, address):
            raise MemberRefused(f"the node at {address} is refused: {refused.why}")
        return welcome

    async def close(self) -> None:
        """Flush the state machine if the disk still works, and close the socket and the storage."""
        if self.listening is not None:
            self.listening.close()
        try:
            if self.node.failure is None or isinstance(self.node.failure, MemberRemoved):
                await self.machine.flush()
        except (StorageFull, StateNotSaved) as error:
            why = error.why if isinstance(error, StateNotSaved) else error
            _log.warning("could not flush the state; the next start will replay the log: %s", why)
        finally:
            await self.store.close()
        if isinstance(self.store, SqliteStore) and self.store.close_error and not self.node.failure:
            raise self.store.close_error
