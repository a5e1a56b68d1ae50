"""Fake nodes that respond badly or not at all, and their responses."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress

import anyio
from anyio.abc import SocketAttribute, SocketStream

from tests.support.ports import free_addresses

BAD_RESPONSES = {
    "nothing": b"",
    "half": b"HTTP/1.1 200 OK\r\nHuffleraft-Node: n1\r\nContent-Length: 9\r\n\r\nhalf",
    "foreign": b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi",
    "proxy": b"HTTP/1.1 503 Oops\r\nHuffleraft-Node: n1\r\nContent-Length: 2\r\n\r\nhi",
    "rubbish": b"\x00\x01\x02\r\n\r\n",
    "no text": b"HTTP/1.1 503 Oops\r\nHuffleraft-Node: n1\r\nContent-Length: 3\r\n"
    b'Content-Type: application/problem+json\r\n\r\n"\xff"',
    "nested": b"HTTP/1.1 503 Oops\r\nHuffleraft-Node: n1\r\nContent-Length: 4000\r\n"
    b"Content-Type: application/problem+json\r\n\r\n" + b"[" * 4_000,
}
"""Responses after which the outcome of the request is unknown."""


def node_response(status: str, kind: str, document: bytes) -> bytes:
    """Build a response with the header that identifies a node."""
    return (
        f"HTTP/1.1 {status}\r\nHuffleraft-Node: n1\r\nConnection: close\r\n"
        f"Content-Type: application/{kind}\r\nContent-Length: {len(document)}\r\n\r\n"
    ).encode() + document


@asynccontextmanager
async def fake_server(handler: Callable[[SocketStream], Awaitable[None]]) -> AsyncIterator[str]:
    """Yield an address at which *handler* serves each connection. Disconnects are ignored."""

    async def take(stream: SocketStream) -> None:
        async with stream:
            with suppress(anyio.EndOfStream, anyio.BrokenResourceError):
                await handler(stream)

    multi = await anyio.create_tcp_listener(local_host="127.0.0.1")
    port = multi.extra(SocketAttribute.local_port)
    async with multi, anyio.create_task_group() as tasks:
        tasks.start_soon(multi.serve, take)
        yield f"127.0.0.1:{port}"
        tasks.cancel_scope.cancel()


@asynccontextmanager
async def bad_node(*responses: bytes) -> AsyncIterator[tuple[str, list[bytes]]]:
    """Run a node that sends each connection the next of *responses*, and then closes it.

    Yields its address and the requests that it received. A client that times out may disconnect
    before its request is recorded.
    """
    received: list[bytes] = []
    left = list(responses)

    async def respond(stream: SocketStream) -> None:
        received.append(await stream.receive())
        if left:
            await stream.send(left.pop(0))

    async with fake_server(respond) as address:
        yield address, received


def dripping_node() -> AbstractAsyncContextManager[str]:
    """Run a node that starts a response at once, and then sends headers forever."""

    async def drip(stream: SocketStream) -> None:
        await stream.receive()
        await stream.send(b"HTTP/1.1 200 OK\r\n")
        while True:
            await stream.send(b"X: 1\r\n")
            # The delay imitates a slow node. It is so short that none of the client's reads times
            # out.
            await anyio.sleep(0.02)

    return fake_server(drip)


async def unused_address() -> str:
    """Return an address on which nothing listens."""
    return free_addresses(1)[0]
