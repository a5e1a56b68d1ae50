"""An in-memory network whose messages a test can change, and an observer of snapshot streams."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

import anyio

from huffleraft.core import Effect, Event, SendSnapshot, Server, SnapshotSent
from huffleraft.node.codec.peer_messages import (
    PeerMessage,
    SnapshotAsk,
    SnapshotChunk,
    SnapshotOffer,
)
from huffleraft.node.runtime.memory_network import MemoryHub

Intercept: TypeAlias = Callable[[str, str, PeerMessage], PeerMessage | None]
"""Given a source, a destination and a message, returns the message to deliver, or None."""


class InterceptingHub(MemoryHub):
    """Records snapshot frames, and lets the test change or drop any message."""

    def __init__(self, orders: SnapshotOrders) -> None:
        super().__init__()
        self.intercept: Intercept = lambda _source, _to, message: message
        self.chunks: list[tuple[str, str, SnapshotChunk]] = []
        self.offers: list[tuple[str, str, SnapshotOffer]] = []
        self._orders = orders

    def deliver(self, source: str, to: str, message: PeerMessage) -> bool:
        if isinstance(message, SnapshotAsk) and to in self._inboxes:
            self._orders.is_up(to)
        if isinstance(message, SnapshotChunk):
            self.chunks.append((source, to, message))
        if isinstance(message, SnapshotOffer):
            self.offers.append((source, to, message))
        intercepted = self.intercept(source, to, message)
        return intercepted is None or super().deliver(source, to, intercepted)

    def lose_link(self, one: str, other: str) -> None:
        """Notify both nodes that their connection has closed."""
        self._inboxes[one].link_lost(other)
        self._inboxes[other].link_lost(one)

    def bytes_sent(self) -> int:
        """Return the total size of the chunks sent, including repeats."""
        return sum(len(chunk.data) for _, _, chunk in self.chunks)


class SnapshotOrders:
    """Observes every node's steps, and records each snapshot stream that is requested or finishes.

    A stream to a peer that is down fails at once, and is not counted.
    """

    def __init__(self) -> None:
        self.ordered: dict[str, list[SendSnapshot]] = {}
        self.ends: dict[str, list[bool]] = {}
        self.watch: Callable[[str, tuple[Effect, ...]], None] = lambda _node, _effects: None
        self._up: set[str] = set()
        self._changed = anyio.Event()

    def is_up(self, peer: str) -> None:
        """Start counting the streams to *peer*, beginning with the one in flight."""
        if peer not in self._up:
            self._up.add(peer)
            self.ordered[peer], self.ends[peer] = self.ordered[peer][-1:], []

    def of(self, node_id: str) -> Callable[[Server, Event, Server, tuple[Effect, ...]], None]:
        """Return the observer for one node."""

        def observe(_old: Server, event: Event, _new: Server, effects: tuple[Effect, ...]) -> None:
            if isinstance(event, SnapshotSent):
                self.ends.setdefault(event.to, []).append(event.ok)
            for effect in effects:
                if isinstance(effect, SendSnapshot):
                    self.ordered.setdefault(effect.to, []).append(effect)
            self.watch(node_id, effects)
            self._changed.set()

        return observe

    async def until(self, holds: Callable[[], bool]) -> None:
        """Wait until *holds* is true. It is tested after every step of any node."""
        while not holds():
            self._changed = anyio.Event()
            await self._changed.wait()

    async def settled(self, peer: str) -> None:
        """Wait until every stream to *peer* has finished, and check that none finished twice."""
        ordered, ends = self.ordered[peer], self.ends[peer]
        await self.until(lambda: len(ends) >= len(ordered))
        assert len(ends) == len(ordered)
