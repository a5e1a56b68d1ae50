"""Peer networks on real loopback sockets, and helpers that connect to them directly."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
from anyio.abc import SocketAttribute, SocketListener, SocketStream, TaskGroup, TaskStatus

from huffleraft.core import Message, PreVoteRequest
from huffleraft.core.types import EntryId
from huffleraft.node.codec.peer_messages import PeerMessage
from huffleraft.node.runtime.clock import BoottimeClock
from huffleraft.node.runtime.peers.dialling import read_opening
from huffleraft.node.runtime.peers.handshake import (
    Hello,
    Member,
    Refusal,
    Welcome,
    decode_answer,
    opening,
)
from huffleraft.node.runtime.peers.network import PeerNetwork
from huffleraft.node.settings import NodeSettings
from huffleraft.system.binding import bind, bound_address
from tests.huffleraft.node.runtime.harness import TIMEOUT

FAST_LINKS = NodeSettings(
    redial_min=0.005, redial_max=0.02, dial_timeout=0.5, link_idle=0.2, link_dead=0.6
)


class Mailbox:
    """An inbox that records what arrives, and lets a test wait for more."""

    def __init__(self) -> None:
        self.received: list[tuple[str, PeerMessage]] = []
        self.lost: list[str] = []
        self.left: set[str] = set()
        self.is_empty = self.has_old_calls = False
        self.level = 1
        self.was_asked_to_leave = False
        self._changed = anyio.Event()
        self.promise = 0.0

    def peer_promised(self, peer: str, seconds: float) -> None:
        pass

    def has_left(self, node: str) -> bool:
        return node in self.left

    def told_to_leave(self) -> None:
        self.was_asked_to_leave = True
        self._changed.set()

    def receive(self, source: str, message: PeerMessage) -> None:
        self.received.append((source, message))
        self._changed.set()

    def link_lost(self, peer: str) -> None:
        self.lost.append(peer)
        self._changed.set()

    async def change(self) -> None:
        """Wait until a message arrives, a link is lost, or the node is asked to leave."""
        self._changed = anyio.Event()
        await self._changed.wait()


class Peer:
    """One node's network, which listens on its own port."""

    def __init__(
        self,
        node_id: str,
        *,
        boot: int = 1,
        cluster: str = "c1",
        settings: NodeSettings = FAST_LINKS,
    ) -> None:
        self.node_id = node_id
        self.settings = settings
        self.inbox = Mailbox()
        self.cluster, self.boot = cluster, boot
        self.address = ""
        self._scope, self._calls = anyio.CancelScope(), anyio.CancelScope()
        self._called = anyio.Event()

    async def run(self, *, task_status: TaskStatus[None]) -> None:
        """Listen, and serve every caller until `kill` is called."""
        listener = await a_listener()
        self.address = address_of(listener)
        me = Member(
            self.cluster, self.node_id, self.boot, self.address, leases=self.settings.lease_reads
        )
        self.network = PeerNetwork(
            me,
            settings=self.settings,
            clock=BoottimeClock(),
            dice=lambda low, high: (low + high) / 2,
        )
        with self._scope:
            async with listener, anyio.create_task_group() as tasks:
                await tasks.start(self._call)
                tasks.start_soon(listener.serve, self.network.serve_peer)
                task_status.started()

    async def _call(self, *, task_status: TaskStatus[None]) -> None:
        try:
            with self._calls:
                await self.network.run(self.inbox, task_status=task_status)
        finally:
            self._called.set()

    async def stop_dialling(self) -> None:
        """Stop dialling other peers, but keep listening."""
        self._calls.cancel()
        await self._called.wait()

    def kill(self) -> None:
        """Stop the network abruptly."""
        self._scope.cancel()

    async def dial(self) -> SocketStream:
        """Open a plain TCP connection to this peer."""
        host, _, port = self.address.partition(":")
        return await anyio.connect_tcp(host, int(port))


@asynccontextmanager
async def running_peers(*peers: Peer) -> AsyncIterator[TaskGroup]:
    """Run the networks of *peers* for the duration of the block."""
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks:
            for peer in peers:
                await tasks.start(peer.run)
            yield tasks
            for peer in peers:  # asyncio fails if a connection arrives as a listener closes
                await peer.stop_dialling()
            tasks.cancel_scope.cancel()


async def deliver(sender: Peer, to: Peer, message: PeerMessage) -> None:
    """Send *message* repeatedly until it arrives, because the network may drop it."""
    seen = len(to.inbox.received)
    while (sender.node_id, message) not in to.inbox.received[seen:]:
        sender.network.send(to.node_id, message)
        with anyio.move_on_after(0.01):
            await to.inbox.change()


async def greet(peer: Peer, hello: Hello) -> tuple[SocketStream, Welcome | Refusal]:
    """Connect to *peer* and send *hello*. Return the connection and the response."""
    stream = await peer.dial()
    await stream.send(opening(hello))
    body, _ = await read_opening(stream)
    return stream, decode_answer(body)


async def until_closed(stream: SocketStream) -> None:
    """Wait until the other end has closed *stream*."""
    try:
        while True:
            await stream.receive()
    except (anyio.EndOfStream, anyio.BrokenResourceError):
        pass


async def a_listener() -> SocketListener:
    """Listen on a free loopback port."""
    return await SocketListener.from_socket(bind("127.0.0.1:0"))


def address_of(listener: SocketListener) -> str:
    """Return the address of *listener*."""
    return bound_address(listener.extra(SocketAttribute.raw_socket))


def a_message(source: str = "n1", term: int = 1) -> Message:
    """Return a valid peer message."""
    return PreVoteRequest(source, term, EntryId(1, 1))


HELLO = Hello((9,), "c1", "n1", 1)
