"""The network between simulated nodes, which delays, loses and reorders messages."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable
from contextvars import Context
from random import Random

from huffleraft.core import NodeId
from huffleraft.core.messages import ReadIndexRequest, ReadIndexResponse
from huffleraft.node.codec.peer_messages import (
    Forward,
    Forwarded,
    PeerMessage,
    SnapshotAsk,
    SnapshotWanted,
)
from huffleraft.node.ports import Inbox
from huffleraft.node.runtime.memory_network import MemoryHub
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop

QUICK = 0.006
"""The longest delay on a healthy link, in seconds."""
LATE_ONES = 0.005
"""The fraction of messages that arrive very late, as if over an old connection."""
LATE_SECONDS = 1.0

ANSWERS = {Forward: Forwarded, ReadIndexRequest: ReadIndexResponse, SnapshotAsk: SnapshotWanted}
"""The requests whose numbering restarts when a node does, and their responses."""
FIRST_ANSWERS = 4
"""This many responses of each kind are delivered again to the next incarnation."""


class DelayingHub(MemoryHub):
    """Delivers each link's messages in order. *sent* is called with every message first."""

    def __init__(
        self,
        loop: SimulatedLoop,
        chance: Random,
        sent: Callable[[NodeId, NodeId, PeerMessage], None],
    ) -> None:
        super().__init__()
        self.delays: dict[tuple[NodeId, NodeId], float] = {}
        """The longest delay of each slow link, in seconds."""
        self.are_late = True
        """Whether some messages arrive very late."""
        self._loop = loop
        self._chance = chance
        self._sent = sent
        self._awaited: dict[type, asyncio.Future[tuple[NodeId, NodeId]]] = {}
        self._contexts: dict[NodeId, Context] = {}
        self._last: dict[tuple[NodeId, NodeId], float] = {}
        self._answers: dict[NodeId, dict[tuple[NodeId, type], list[PeerMessage]]] = {}
        """The first responses to each node's current incarnation, by sender and kind."""
        self._stale: dict[NodeId, dict[tuple[NodeId, type], list[PeerMessage]]] = {}
        """The first responses to each node's previous incarnation."""

    async def next(self, kind: type) -> tuple[NodeId, NodeId]:
        """Wait until a message of this *kind* is sent, and return its sender and receiver."""
        if kind not in self._awaited:
            self._awaited[kind] = self._loop.create_future()
        return await asyncio.shield(self._awaited[kind])

    def attach(self, node: NodeId, inbox: Inbox) -> None:
        """Register *node*, and remember its context for delivering messages to it."""
        context = Context()
        context.run(NODE.set, NODE.get())
        self._contexts[node] = context
        self._stale[node], self._answers[node] = self._answers.get(node, {}), defaultdict(list)
        super().attach(node, inbox)

    def deliver(self, source: NodeId, to: NodeId, message: PeerMessage) -> bool:
        """Send *message*. Return False if either node is down."""
        self._sent(source, to, message)
        if (awaited := self._awaited.pop(type(message), None)) is not None:
            awaited.set_result((source, to))
        inbox = self._inboxes.get(to)
        if inbox is None or source not in self._inboxes:
            return False
        if (source, to) in self._cut:
            return True
        self._delay_answers(source, to, message)
        link, now = (source, to), self._loop.now
        taken = self._chance.uniform(1e-6, self.delays.get(link, QUICK))
        if self.are_late and self._chance.random() < LATE_ONES:
            self._arrive_at(now + self._chance.uniform(0.0, LATE_SECONDS), source, to, message)
            return True
        due = self._last[link] = max(self._last.get(link, 0.0) + 1e-6, now + taken)
        context = self._contexts[to]
        life = context[NODE]
        assert isinstance(life, Incarnation)
        self._loop.call_at(
            life.clock.local_time(due), inbox.receive, source, message, context=context
        )
        return True

    def _delay_answers(self, source: NodeId, to: NodeId, message: PeerMessage) -> None:
        """Answer a restarted node's first requests with responses from before its restart."""
        kind = type(message)
        if kind in ANSWERS.values() and len(self._answers[to][source, kind]) < FIRST_ANSWERS:
            self._answers[to][source, kind].append(message)
        if self.are_late and (stale := self._stale[source].get((to, ANSWERS.get(kind)))):
            self._arrive_at(self._loop.now + 1e-6, to, source, stale.pop(0))

    def _arrive_at(self, due: float, source: NodeId, to: NodeId, message: PeerMessage) -> None:
        """Deliver *message* to the node *to* at the time *due*, even if it has restarted."""

        def arrive() -> None:
            if (inbox := self._inboxes.get(to)) is not None:
                self._loop.call_soon(inbox.receive, source, message, context=self._contexts[to])

        self._loop.call_at(due, arrive, context=Context())

    def detach(self, node: NodeId) -> None:
        """Remove *node*, and notify each of the other nodes."""
        if self._inboxes.pop(node, None) is not None:
            for other in list(self._inboxes):
                self.lose_link(node, other)

    def lose_link(self, one: NodeId, other: NodeId) -> None:
        """Notify both nodes that their connection was lost."""
        for node, peer in ((one, other), (other, one)):
            if (inbox := self._inboxes.get(node)) is not None:
                self._loop.call_soon(inbox.link_lost, peer, context=self._contexts[node])
