"""A cluster over simulated TCP, whose members join, leave and move."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random

from huffleraft.core import Configuration, Effect, Event, Server
from huffleraft.errors import HuffleraftError, MemberRemoved, SeedsSilent, StorageFull
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.settings import NodeSettings
from huffleraft.raftstore.lifecycle.opening import OpenOptions
from tests.verification.node_simulator.cluster import Gone, NodeCluster, SimulatedNode
from tests.verification.node_simulator.tcp import TcpLinks

NODES_MAX = 6
VOTERS_MIN = 2


class ChangingCluster(NodeCluster):
    """Nodes that join, are removed and move in the ways that the manual describes."""

    hub: TcpLinks

    def __init__(
        self,
        names: Sequence[str],
        settings: NodeSettings,
        folder: Path,
        chance: Random,
        *,
        bandwidth: float,
    ) -> None:
        self._bandwidth, self._ports = bandwidth, count(7001)
        super().__init__(names, settings, folder, chance, level=NEWEST, restored_at=0)
        self.records.attempts.are_encoded = True
        self.addresses = {name: self._new_address() for name in names}
        """Where each node listens now."""
        self._addresses = dict(self.addresses)
        self.seeds: dict[str, list[str]] = {}
        """The `join` option of each node that has one."""
        self.removed: set[str] = set()
        """The nodes that have exited because they were removed."""
        self.committed = Configuration.of(self.addresses)
        """The latest configuration that any node knows to be committed."""
        self.committed_at = 1
        self.became_joint = asyncio.Event()
        self._learners: set[str] = set()
        self._leaving: set[str] = set()

    def _connect(self) -> TcpLinks:
        return TcpLinks(self.loop, self._chance, self._bandwidth, self.records.sent)

    def _new_address(self) -> str:
        return f"127.0.0.1:{next(self._ports)}"

    def _options(self, name: str) -> OpenOptions:
        return {
            "listen": self.addresses[name],
            "bootstrap": self._addresses if name in self._addresses else None,
            "create": len(self._addresses) == 1 or None,
            "join": self.seeds.get(name),
            "learner": name in self._learners,
        }

    def _may_exit(self, node: SimulatedNode, error: Exception) -> bool:
        if isinstance(error, MemberRemoved) and node.name in self._leaving:
            self.removed.add(node.name)
            return True
        if isinstance(error, StorageFull) and node.store is None:
            return True  # a node cannot start on a full disk (exit code 18)
        return isinstance(error, SeedsSilent) or super()._may_exit(node, error)

    def _observe(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        super()._observe(old, event, new, effects)
        if new.commit_index > self.committed_at:
            self.committed = new.log.configuration_at(new.commit_index, new.snapshot)
            self.committed_at = new.commit_index
        if new.configuration.is_joint and not old.configuration.is_joint:
            self.became_joint.set()

    def configuration_of(self, name: str) -> Configuration:
        """Return the configuration that the node uses, or would use if it were started."""
        record = self.records.nodes.get(name)
        if record is None:
            return Configuration(())
        state = record.server or record.disk
        return state.log.configuration_at(state.log.last_index, state.snapshot)

    def can_meet(self, one: str, other: str) -> bool:
        """Return whether one of two nodes has been given the other's current address."""
        return any(
            self.addresses[sought]
            in (*dict(self.configuration_of(name).addresses).values(), *self.seeds.get(name, ()))
            for name, sought in ((one, other), (other, one))
        )

    def _addresses_of(self, names: Iterable[str]) -> list[str]:
        return [self.addresses[name] for name in sorted(names)]

    async def introduce(self, name: str, others: Iterable[str]) -> None:
        """Restart a node with the current addresses of *others* as its `join` option."""
        self.kill(name)
        self.seeds[name] = self._addresses_of(others)
        await self.start(name)

    # Changes of the members. Each may fail, or stop halfway.

    async def add(self) -> None:
        """Start a new node that asks to join, as a voter or as a learner."""
        if len(self.nodes) == NODES_MAX:
            return
        name = f"n{len(self.nodes) + 1}"
        self.seeds[name] = self._addresses_of(self.committed.members)
        self.addresses[name] = self._new_address()
        if self._chance.random() < 0.4:
            self._learners.add(name)
        self._create(name)
        await self.start(name)

    async def remove(self) -> None:
        """Remove one or two members, and promote the learners in the same change."""
        staying = [name for name in self.committed.voters if name not in self._leaving]
        if len(staying) <= VOTERS_MIN:
            return
        names = self._chance.sample(
            staying, min(self._chance.randint(1, 2), len(staying) - VOTERS_MIN)
        )
        learners = self.committed.learners
        self._leaving.update(names)
        # Only a forced change keeps a healthy leader from handing over before it is removed.
        force = self.leader() in names and self.committed_at % 2 == 0
        with suppress(Gone, HuffleraftError):
            await self.ask(
                self.leader() or staying[0],
                lambda store: store.change_members(
                    remove=names, promote=learners, force=force, timeout=1.5
                ),
            )

    async def move(self) -> None:
        """Restart a member at a new address."""
        name = self._chance.choice(self.committed.members)
        self.kill(name)
        self.addresses[name] = self._new_address()
        await self.start(name)
