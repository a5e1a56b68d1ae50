"""A listener on a free loopback port, and helpers to talk to it."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

import anyio
from anyio.abc import ByteStream, SocketAttribute, SocketStream

from huffleraft.node.http.access import Access
from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server.listener import Listener
from huffleraft.node.http.server.parsers import HttptoolsParser, MakeParser
from huffleraft.node.tls.credentials import Credentials
from tests.huffleraft.node.http.single_node import SingleNodeStore

BROKEN = b"an error"
"""A peer that sends these bytes causes an internal error."""


@dataclass
class Server:
    """A running listener, with its fake store and a record of its peers."""

    store: SingleNodeStore
    listener: Listener
    port: int
    peers: list[bytes] = field(default_factory=list)
    """The first bytes of each peer connection."""

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    async def connect(self) -> SocketStream:
        return await anyio.connect_tcp("127.0.0.1", self.port)

    async def ask(self, sent: bytes) -> bytes:
        """Send *sent*, and return all that arrives until the node closes the connection."""
        async with await self.connect() as stream:
            await stream.send(sent)
            return await until_closed(stream)


@asynccontextmanager
async def open_server(
    settings: HttpSettings | None = None,
    make_parser: MakeParser = HttptoolsParser,
    access: Access | None = None,
    credentials: Credentials | None = None,
) -> AsyncIterator[Server]:
    """Serve a fake store for the duration of the block."""
    store = SingleNodeStore()
    peers: list[bytes] = []

    async def serve_peer(stream: ByteStream, received: bytes) -> None:
        peers.append(received)
        if received.endswith(BROKEN):
            raise ZeroDivisionError
        await stream.send(b"hello, peer")
        await stream.aclose()

    listener = Listener(
        store,
        serve_peer,
        settings=settings,
        make_parser=make_parser,
        access=access,
        credentials=credentials,
    )
    multi = await anyio.create_tcp_listener(local_host="127.0.0.1")
    (listening,) = multi.listeners
    port = listening.extra(SocketAttribute.local_port)
    async with anyio.create_task_group() as tasks:
        await tasks.start(listener.serve, listening)
        yield Server(store, listener, port, peers)
        tasks.cancel_scope.cancel()


async def until_closed(stream: SocketStream) -> bytes:
    """Return all that arrives until the other side closes or resets the connection."""
    received = b""
    try:
        while True:
            received += await stream.receive()
    except (anyio.EndOfStream, anyio.BrokenResourceError):
        return received


async def read_response(stream: SocketStream) -> bytes:
    """Read one complete response that has a Content-Length."""
    received = b""
    while b"\r\n\r\n" not in received:
        received += await stream.receive()
    start, _, body = received.partition(b"\r\n\r\n")
    length = 0
    for line in start.split(b"\r\n"):
        if line.lower().startswith(b"content-length:"):
            length = int(line.partition(b":")[2])
    while len(body) < length:
        body += await stream.receive()
    return start + b"\r\n\r\n" + body
