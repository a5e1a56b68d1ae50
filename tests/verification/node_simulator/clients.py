"""Clients that know which value and version each key must have.

Each key has one writer, which retries every write until it is acknowledged. With a session, the key
must have version n after the n-th write, despite any faults. Without one, a write whose outcome was
unknown may be applied again, but one that definitely failed must not be applied. A read must not
return an older version or index than any client had seen when the read started.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from random import Random

from huffleraft.core.invariants import require
from huffleraft.errors import HuffleraftError, OutcomeUnknown, SessionUnknown
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.raftstore.store import RaftStore
from tests.verification.node_simulator.cluster import Gone, NodeCluster

PATIENCE = (0.025, 0.1, 1.5)
"""The timeouts for an attempt, in seconds. The short ones often expire while it is in flight."""

CANCELLED = (0.002, 0.02, *[None] * 10)
"""Seconds after which a caller is cancelled, or None for never."""


@dataclass(slots=True)
class Key:
    """The expected state of one key."""

    name: str
    number: int = 0
    """The number of the current or latest write."""
    seen: int = 0
    """The highest version that any client has seen."""
    most: int = 0
    """The highest version that the key can have."""
    session: int = 0
    """The session of the key's writer, or 0 for none."""


def value_of(key: Key, number: int) -> bytes:
    """Return the value for write *number* of *key*. Its length varies."""
    return f"{key.name} {number} ".encode() * (1 + number * 7919 % 23)


class Clients:
    """Writers and readers of *keys* keys. Half of the writers use sessions."""

    def __init__(self, cluster: NodeCluster, keys: int, chance: Random) -> None:
        self.cluster = cluster
        self.keys = [Key(f"k{number}") for number in range(keys)]
        self.written = self.read = 0
        self._chance = chance
        self._told = 0
        """The highest index of a write that was acknowledged."""

    async def register(self, node: str | None = None) -> int:
        """Register a session, and retry until that succeeds."""
        while True:
            with suppress(Gone, HuffleraftError):
                through = node or self._chance.choice(list(self.cluster.nodes))
                told = await self.cluster.ask(
                    through, lambda store: store._keys.register_session(timeout=PATIENCE[-1])
                )
                return told.result.session
            await asyncio.sleep(0.05)

    async def write_on(self, key: Key, goes_on: Callable[[], bool], pause: float) -> None:
        """Write *key* repeatedly, while *goes_on* returns True."""
        if self.keys.index(key) % 2:
            key.session = await self.register()
        while goes_on():
            await self.write(key)
            await asyncio.sleep(self._chance.uniform(0, pause))

    async def write(self, key: Key, node: str | None = None) -> None:
        """Write *key* through *node*, or through any node, and retry until that succeeds."""
        key.number += 1
        stamp = SessionStamp(key.session, key.number) if key.session else None
        value, attempted, least = value_of(key, key.number), False, key.seen + 1
        may_be_done = 1

        async def attempt(store: RaftStore) -> int:
            seconds = self._chance.choice(PATIENCE)
            async with asyncio.timeout(self._chance.choice(CANCELLED)):
                changed = await store.set(key.name, value, timeout=seconds, session=stamp)
            self._told = max(self._told, changed.index)
            return changed.version

        while True:
            through = node or self._chance.choice(list(self.cluster.nodes))
            if stamp is None or not attempted:
                key.most, attempted = key.most + 1, True
            try:
                told = await self.cluster.ask(through, attempt)
            except SessionUnknown:  # evicted, as the model has confirmed: go on without one
                key.session, stamp = 0, None
                may_be_done += 1  # the refused entry has the value too
            except (Gone, OutcomeUnknown, TimeoutError):
                may_be_done += 1
                await asyncio.sleep(0.02)
            except HuffleraftError:  # it has had no effect
                if stamp is None:
                    key.most -= 1
                await asyncio.sleep(0.02)
            else:
                break
        least = key.most if stamp is not None else least
        require(least <= told <= key.most, "WrittenOnce", "{} is in version {}", key, told)
        done = self.cluster.records.times_committed(value)
        require(stamp is not None or done <= may_be_done, "WrittenOnce", "{}: {}", key, done)
        key.seen = max(key.seen, told)
        self.written += 1

    async def read_on(self, goes_on: Callable[[], bool], pause: float) -> None:
        """Read random keys from random nodes, while *goes_on* returns True."""
        while goes_on():
            node, key = (
                self._chance.choice(list(self.cluster.nodes)),
                self._chance.choice(self.keys),
            )
            with suppress(Gone, HuffleraftError):
                await self.read_one(key, node, stale=self._chance.random() < 0.2)
            await asyncio.sleep(self._chance.uniform(0, pause))

    async def read_one(self, key: Key, node: str, *, stale: bool = False) -> None:
        """Read *key* through *node*, and check the result."""
        least, told = (0, 0) if stale else (key.seen, self._told)
        consistency = "stale" if stale else self._chance.choice(["linearizable", "lease"])
        found = await self.cluster.ask(
            node,
            lambda store: store.get(key.name, timeout=PATIENCE[-1], consistency=consistency),
        )
        version = found.version if found else 0
        require(least <= version <= key.most, "ReadIsNew", "{} on {}: {}", key, node, version)
        require(found.served.index >= told, "ReadIsNew", "{} on {}, after {}", found, node, told)
        if found and key.session:
            require(found.value == value_of(key, version), "ValueIsItsOwn", "{} {}", key, found)
        if not stale:
            key.seen = max(key.seen, version)
        self.read += 1
