"""Nodes that answer badly or not at all, and what they say."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress

import anyio
from anyio.abc import SocketAttribute, SocketStream

LOST = {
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
"""Answers after which nobody knows whether the request was carried out."""


def said(status: str, kind: str, document: bytes) -> bytes:
    """An answer that bears a node's name."""
    return (
        f"HTTP/1.1 {status}\r\nHuffleraft-Node: n1\r\nConnection: close\r\n"
        f"Content-Type: application/{kind}\r\nContent-Length: {len(document)}\r\n\r\n"
    ).encode() + document


@asynccontextmanager
async def answering(answer: Callable[[SocketStream], Awaitable[None]]) -> AsyncIterator[str]:
    """Yield an address where *answer* takes each connection; whoever hangs up does it no harm."""

    async def take(stream: SocketStream) -> None:
        async with stream:
            with suppress(anyio.EndOfStream, anyio.BrokenResourceError):
                await answer(stream)

    multi = await anyio.create_tcp_listener(local_host="127.0.0.1")
    port = multi.extra(SocketAttribute.local_port)
    async with multi, anyio.create_task_group() as tasks:
        tasks.start_soon(multi.serve, take)
        yield f"127.0.0.1:{port}"
        tasks.cancel_scope.cancel()


@asynccontextmanager
async def bad_node(*answers: bytes) -> AsyncIterator[tuple[str, list[bytes]]]:
    """Answers each connection with the next of *answers*, whatever it says, and hangs up.

    Yields its address, and what it has heard.  A client whose time is up may leave unheard.
    """
    heard: list[bytes] = []
    left = list(answers)

    async def answer(stream: SocketStream) -> None:
        heard.append(await stream.receive())
        if left:
            await stream.send(left.pop(0))

    async with answering(answer) as address:
        yield address, heard


def dripping_node() -> AbstractAsyncContextManager[str]:
    """Answers at once, and then line by line for ever.  Gives its address."""

    async def drip(stream: SocketStream) -> None:
        await stream.receive()
        await stream.send(b"HTTP/1.1 200 OK\r\n")
        while True:
            await stream.send(b"X: 1\r\n")
            # What a slow node does, not a wait for anything: seconds between two drops, few enough
            # that no read of the client's ever times out by itself.
            await anyio.sleep(0.02)

    return answering(drip)


async def unused_address() -> str:
    """Where nobody listens."""
    async with await anyio.create_tcp_listener(local_host="127.0.0.1") as multi:
        return f"127.0.0.1:{multi.extra(SocketAttribute.local_port)}"
