"""The network between simulated nodes: messages take time, and some are lost or come very late."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable
from contextvars import Context
from random import Random

from huffleraft.codec.peer_messages import (
    Forward,
    Forwarded,
    PeerMessage,
    SnapshotAsk,
    SnapshotWanted,
)
from huffleraft.core import NodeId
from huffleraft.core.messages import ReadIndexRequest, ReadIndexResponse
from huffleraft.ports import Inbox
from huffleraft.runtime.memory_network import MemoryHub
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop

QUICK = 0.006
"""Seconds that a message takes, at most, on a link that is well."""
LATE_ONES = 0.005
"""How many of all messages come by a connection of long ago."""
LATE_SECONDS = 1.0

ANSWERS = {Forward: Forwarded, ReadIndexRequest: ReadIndexResponse, SnapshotAsk: SnapshotWanted}
"""Questions that a node numbers from its start on, and their answers."""
FIRST_ANSWERS = 4
"""So many answers of each kind to one incarnation arrive again at the next."""


class DelayingHub(MemoryHub):
    """Delivers in the order of each link; *sent* hears of every message first."""

    def __init__(
        self,
        loop: SimulatedLoop,
        chance: Random,
        sent: Callable[[NodeId, NodeId, PeerMessage], None],
    ) -> None:
        super().__init__()
        self.delays: dict[tuple[NodeId, NodeId], float] = {}
        """Of links that are slow: seconds, at most."""
        self.are_late = True
        """Whether any messages are."""
        self._loop = loop
        self._chance = chance
        self._sent = sent
        self._awaited: dict[type, asyncio.Future[tuple[NodeId, NodeId]]] = {}
        self._contexts: dict[NodeId, Context] = {}
        self._last: dict[tuple[NodeId, NodeId], float] = {}
        self._answers: dict[NodeId, dict[tuple[NodeId, type], list[PeerMessage]]] = {}
        """The first answers to each node's incarnation, by their sender and their kind."""
        self._stale: dict[NodeId, dict[tuple[NodeId, type], list[PeerMessage]]] = {}
        """The same of its previous incarnation."""

    async def next(self, kind: type) -> tuple[NodeId, NodeId]:
        """Who sends the next message of this *kind*, and to whom; it has just left."""
        if kind not in self._awaited:
            self._awaited[kind] = self._loop.create_future()
        return await asyncio.shield(self._awaited[kind])

    def attach(self, node: NodeId, inbox: Inbox) -> None:
        """Called by the node itself, in whose context it is spoken to."""
        context = Context()
        context.run(NODE.set, NODE.get())
        self._contexts[node] = context
        self._stale[node], self._answers[node] = self._answers.get(node, {}), defaultdict(list)
        super().attach(node, inbox)

    def deliver(self, source: NodeId, to: NodeId, message: PeerMessage) -> bool:
        """Let *message* leave, if *to* is there."""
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
        """Answer a restarted node's first questions as its previous incarnation's were answered."""
        kind = type(message)
        if kind in ANSWERS.values() and len(self._answers[to][source, kind]) < FIRST_ANSWERS:
            self._answers[to][source, kind].append(message)
        if self.are_late and (stale := self._stale[source].get((to, ANSWERS.get(kind)))):
            self._arrive_at(self._loop.now + 1e-6, to, source, stale.pop(0))

    def _arrive_at(self, due: float, source: NodeId, to: NodeId, message: PeerMessage) -> None:
        """Hand *message* to whichever incarnation of *to* runs at the true time *due*."""

        def arrive() -> None:
            if (inbox := self._inboxes.get(to)) is not None:
                self._loop.call_soon(inbox.receive, source, message, context=self._contexts[to])

        self._loop.call_at(due, arrive, context=Context())

    def detach(self, node: NodeId) -> None:
        """Let *node* be gone; the others hear of it one by one."""
        if self._inboxes.pop(node, None) is not None:
            for other in list(self._inboxes):
                self.lose_link(node, other)

    def lose_link(self, one: NodeId, other: NodeId) -> None:
        """Let both hear that the connection between them was lost."""
        for node, peer in ((one, other), (other, one)):
            if (inbox := self._inboxes.get(node)) is not None:
                self._loop.call_soon(inbox.link_lost, peer, context=self._contexts[node])
