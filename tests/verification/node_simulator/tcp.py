"""Simulated TCP links of limited bandwidth, over which the nodes run their real peer protocol."""

from __future__ import annotations

import asyncio
import errno
import socket
from collections.abc import Callable, Iterator
from contextvars import Context
from random import Random

from huffleraft.core import NodeId
from huffleraft.node.codec.peer_messages import PeerMessage
from huffleraft.node.runtime.peers.network import PeerNetwork
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop
from jepsen_lite.targets.huffleraft.simulation.network import SimulatedNetwork
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket

LATENCY = 0.002
"""The longest delay on an idle, healthy link, in seconds."""

Link = tuple[NodeId, NodeId]


class TcpLinks(SimulatedNetwork):
    """Replaces the sockets of this process, and takes the same faults as `DelayingHub`.

    Each direction of each link carries *bandwidth* bytes a second. A cut holds back the data of one
    direction, so an open connection keeps working in the other. *sent* is called with every
    message.
    """

    def __init__(
        self,
        loop: SimulatedLoop,
        chance: Random,
        bandwidth: float,
        sent: Callable[[NodeId, NodeId, PeerMessage], None],
    ) -> None:
        super().__init__(loop, chance.getrandbits(32))
        self.delays: dict[Link, float] = {}
        """The longest delay of each slow link, in seconds."""
        self.cuts: set[Link] = set()
        self._chance, self.bandwidth = chance, bandwidth
        self._free: dict[Link, float] = {}
        self._last: dict[SimulatedSocket, float] = {}
        self._awaited: dict[type, asyncio.Future[Link]] = {}
        send = PeerNetwork.send

        def sending(network: PeerNetwork, to: NodeId, message: PeerMessage) -> bool:
            source = network._me.node_id
            sent(source, to, message)
            if (awaited := self._awaited.pop(type(message), None)) is not None:
                awaited.set_result((source, to))
            return send(network, to, message)

        PeerNetwork.send = sending
        SimulatedSocket.network, socket.socket = self, SimulatedSocket

    async def next(self, kind: type) -> Link:
        """Wait until a message of this *kind* is sent, and return its sender and receiver."""
        return await asyncio.shield(self._awaited.setdefault(kind, self.loop.create_future()))

    def carry(self, socket: SimulatedSocket, piece: object) -> None:
        """Deliver *piece* after everything that its link is already carrying."""
        link = _link_of(socket)
        if link in self.cuts:
            socket.held.append(piece)
            self._held[socket] = None
            return
        size = len(piece) if isinstance(piece, bytes) else 0
        self._free[link] = max(self._free.get(link, 0.0), self.loop.now) + size / self.bandwidth
        due = self._free[link] + self._chance.uniform(0, self.delays.get(link, LATENCY))
        due = self._last[socket] = max(due, self._last.get(socket, 0.0))
        self.loop.call_at(due, socket.peer.arrive, piece, context=Context())

    def cut(self, source: NodeId, to: NodeId) -> None:
        """Hold back all data from *source* to *to*."""
        self.cuts.add((source, to))

    def heal(self) -> None:
        """End all cuts."""
        for link in sorted(self.cuts):
            self.mend(link)

    def mend(self, link: Link) -> None:
        """End the cut of *link*, and deliver what it has held back."""
        self.cuts.discard(link)
        for one in [one for one in self._held if _link_of(one) == link]:
            del self._held[one]
            held, one.held = one.held, []
            for piece in held:
                self.carry(one, piece)

    def works(self, one: NodeId, other: NodeId) -> bool:
        """Return whether the link between two nodes has no fault in either direction."""
        return not any(link in self.cuts or link in self.delays for link in both_ways(one, other))

    def lose_link(self, one: NodeId, other: NodeId) -> None:
        """Reset the connections between two nodes."""
        for end in list(self._last):
            if _link_of(end) in both_ways(one, other):
                end.fail(errno.ECONNRESET)
                end.peer.fail(errno.ECONNRESET)

    def detach(self, node: NodeId) -> None:
        """Do nothing, because killing a node closes its sockets."""


def both_ways(one: NodeId, other: NodeId) -> Iterator[Link]:
    """Yield the two directions of the link between two nodes."""
    yield one, other
    yield other, one


def _link_of(end: SimulatedSocket) -> Link:
    return end.incarnation.node, end.peer.incarnation.node
