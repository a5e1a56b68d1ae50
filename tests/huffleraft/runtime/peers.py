"""Peers over real sockets on loopback, and what strangers do at their doors."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
from anyio.abc import SocketAttribute, SocketListener, SocketStream, TaskGroup, TaskStatus

from huffleraft.codec.peer_messages import PeerMessage
from huffleraft.core import Message, PreVoteRequest
from huffleraft.core.types import EntryId
from huffleraft.runtime.clock import BoottimeClock
from huffleraft.runtime.peers.dialling import read_opening
from huffleraft.runtime.peers.handshake import (
    Hello,
    Member,
    Refusal,
    Welcome,
    decode_answer,
    opening,
)
from huffleraft.runtime.peers.network import PeerNetwork
from huffleraft.settings import NodeSettings
from huffleraft.system.binding import bind, bound_address
from tests.huffleraft.runtime.parts import PATIENCE

HASTY = NodeSettings(
    redial_min=0.005, redial_max=0.02, dial_timeout=0.5, link_idle=0.2, link_dead=0.6
)


class Mailbox:
    """An inbox that keeps what came, and lets a test wait for more."""

    def __init__(self) -> None:
        self.received: list[tuple[str, PeerMessage]] = []
        self.lost: list[str] = []
        self.left: set[str] = set()
        self.is_empty = False
        self.level = 1
        self.is_told_to_leave = False
        self._changed = anyio.Event()

    def has_left(self, node: str) -> bool:
        return node in self.left

    def told_to_leave(self) -> None:
        self.is_told_to_leave = True
        self._changed.set()

    def receive(self, source: str, message: PeerMessage) -> None:
        self.received.append((source, message))
        self._changed.set()

    def link_lost(self, peer: str) -> None:
        self.lost.append(peer)
        self._changed.set()

    async def change(self) -> None:
        """Return once something else has come, or is lost."""
        self._changed = anyio.Event()
        await self._changed.wait()


class Peer:
    """One node's network, listening on a port of its own."""

    def __init__(
        self,
        node_id: str,
        *,
        boot: int = 1,
        cluster: str = "c1",
        settings: NodeSettings = HASTY,
    ) -> None:
        self.node_id = node_id
        self.settings = settings
        self.inbox = Mailbox()
        self.cluster, self.boot = cluster, boot
        self.address = ""
        self._life, self._calls = anyio.CancelScope(), anyio.CancelScope()
        self._called = anyio.Event()

    async def live(self, *, task_status: TaskStatus[None]) -> None:
        """Listen, and answer whoever calls, until it dies."""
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
        with self._life:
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

    async def call_no_more(self) -> None:
        """End its network, and go on to listen."""
        self._calls.cancel()
        await self._called.wait()

    def die(self) -> None:
        """End its network, without a word."""
        self._life.cancel()

    async def dial(self) -> SocketStream:
        """A connection to its port, as a stranger makes it."""
        host, _, port = self.address.partition(":")
        return await anyio.connect_tcp(host, int(port))


@asynccontextmanager
async def living(*peers: Peer) -> AsyncIterator[TaskGroup]:
    """*peers*, each with its network, for as long as the block lasts."""
    with anyio.fail_after(PATIENCE):
        async with anyio.create_task_group() as tasks:
            for peer in peers:
                await tasks.start(peer.live)
            yield tasks
            for peer in peers:  # asyncio fails where somebody calls just as a listener ends
                await peer.call_no_more()
            tasks.cancel_scope.cancel()


async def deliver(sender: Peer, to: Peer, message: PeerMessage) -> None:
    """Send until it has arrived: a network may lose."""
    seen = len(to.inbox.received)
    while (sender.node_id, message) not in to.inbox.received[seen:]:
        sender.network.send(to.node_id, message)
        with anyio.move_on_after(0.01):
            await to.inbox.change()


async def greeted(peer: Peer, hello: Hello) -> tuple[SocketStream, Welcome | Refusal]:
    """A connection that has said *hello* to *peer*, and what it was answered."""
    stream = await peer.dial()
    await stream.send(opening(hello))
    body, _ = await read_opening(stream)
    return stream, decode_answer(body)


async def until_closed(stream: SocketStream) -> None:
    """Return once the other end has closed *stream*."""
    try:
        while True:
            await stream.receive()
    except (anyio.EndOfStream, anyio.BrokenResourceError):
        pass


async def a_listener() -> SocketListener:
    """A port of its own on loopback."""
    return await SocketListener.from_socket(bind("127.0.0.1:0"))


def address_of(listener: SocketListener) -> str:
    """Where *listener* can be reached."""
    return bound_address(listener.extra(SocketAttribute.raw_socket))


def a_message(source: str = "n1", term: int = 1) -> Message:
    """Something that a peer may say."""
    return PreVoteRequest(source, term, EntryId(1, 1))


HELLO = Hello((1,), "c1", "n1", 1)
