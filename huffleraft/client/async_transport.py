"""How a task sends a request, on asyncio or trio.

A scope keeps the whole of a request within its seconds, an answer that drips in byte by byte
included.
"""

from __future__ import annotations

import ssl
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final

import anyio
from anyio.abc import ByteStream

from huffleraft.client import messages
from huffleraft.client.exchange import Exchange
from huffleraft.client.messages import CONNECT_SECONDS, CONNECTIONS, Response
from huffleraft.client.pipelining import Batch, Batches
from huffleraft.client.retries import Send
from huffleraft.socket_stream import connect, is_quiet
from huffleraft.tls.client import client_contexts
from huffleraft.tls.files import TlsFiles
from huffleraft.tls.stream import TlsStream

_READ_BYTES: Final = 64 << 10

_LOST: Final = (
    OSError,
    anyio.EndOfStream,
    anyio.BrokenResourceError,
    anyio.ClosedResourceError,
)
"""How a connection ends before the answer is whole; `ssl.SSLError` is an OSError."""


class Http:
    """A pool of connections: no redirect, repeat or proxy of its own."""

    def __init__(self, files: TlsFiles | None) -> None:
        self._tls = client_contexts(files)
        self._idle: dict[str, deque[_Connection]] = {}
        self._slots: anyio.Semaphore | None = None  # it belongs to the loop of the first request
        self._batches = Batches(anyio.Event)
        self._closed = False

    async def ask(self, send: Send) -> Response:
        """Send the request, and return its response."""
        if self._closed:
            raise RuntimeError("the client is closed, and asks nobody")
        batch, place = self._batches.join(send)
        try:
            with anyio.move_on_after(send.seconds):
                if place and batch.done is not None:
                    await batch.done.wait()
                else:
                    await self._carry(batch)
                return batch.response(place)
        finally:
            self._batches.leave(batch, place)
        if place < len(batch.responses):  # it is later ones that did not come
            return batch.responses[place]
        return messages.timed_out(send.endpoint, send.seconds)

    async def _carry(self, batch: Batch[anyio.Event]) -> None:
        if self._slots is None:
            self._slots = anyio.Semaphore(CONNECTIONS)
        async with self._slots:  # other tasks run meanwhile, and may join
            self._batches.close(batch)
            try:
                connection = await self._connection(batch.endpoint)
            except (*_LOST, ValueError, OverflowError) as error:  # not there, or no address
                batch.failure = messages.unreachable(batch.endpoint, error)
                return
            try:
                async with self._kept(batch.endpoint, connection):
                    await connection.ask(batch)
            except _LOST as error:
                batch.failure = messages.connection_lost(batch.endpoint, error)

    async def _connection(self, endpoint: str) -> _Connection:
        """An idle one, if the node has kept it too, or a new one; by the certificate in use now."""
        tls = self._tls()
        idle = self._idle.setdefault(endpoint, deque())
        while idle:
            connection = idle.pop()
            if connection.tls is tls and connection.is_open:
                return connection
            await connection.aclose()
        with anyio.fail_after(CONNECT_SECONDS):
            return await _Connection.to(endpoint, tls)

    @asynccontextmanager
    async def _kept(self, endpoint: str, connection: _Connection) -> AsyncIterator[None]:
        """Keep *connection* after the block, if another request may use it."""
        try:
            yield
        finally:
            is_current = connection.tls is self._tls()
            if connection.is_reusable and is_current and not self._closed:
                self._idle[endpoint].append(connection)
            else:
                await connection.aclose()

    async def aclose(self) -> None:
        """Close all connections."""
        self._closed = True
        for idle in self._idle.values():
            while idle:
                await idle.pop().aclose()


class _Connection:
    """An open connection, which one task uses at a time."""

    def __init__(self, stream: ByteStream, endpoint: str, tls: ssl.SSLContext | None) -> None:
        self.tls = tls
        self._stream = stream
        self._exchange = Exchange(endpoint)

    @classmethod
    async def to(cls, endpoint: str, tls: ssl.SSLContext | None) -> _Connection:
        """A new one.  Raises OSError, and ValueError for what is no address."""
        name, _, port = endpoint.rpartition(":")
        host = name.strip("[]")
        stream = await connect(host, int(port))
        try:
            secured = stream if tls is None else await TlsStream.connect(stream, tls, host)
            return cls(secured, endpoint, tls)
        except BaseException:
            await anyio.aclose_forcefully(stream)
            raise

    @property
    def is_reusable(self) -> bool:
        """Whether the last answer was whole and leaves the connection to another request."""
        return self._exchange.is_reusable

    @property
    def is_open(self) -> bool:
        """Whether the node has neither hung up nor said anything unasked."""
        return is_quiet(self._stream)

    async def ask(self, batch: Batch[anyio.Event]) -> None:
        """Send the requests of *batch*, and hear the answers out."""
        written = self._exchange.written(batch.requests)
        with suppress(anyio.BrokenResourceError):
            # A node may refuse and hang up before it has heard all; then its answer is there.
            await self._stream.send(written)
        while len(batch.responses) < len(batch.requests):
            batch.responses += self._exchange.heard(await self._received())

    async def _received(self) -> bytes:
        try:
            return await self._stream.receive(_READ_BYTES)
        except anyio.EndOfStream:
            return b""

    async def aclose(self) -> None:
        """End it."""
        with anyio.CancelScope(shield=True):
            await anyio.aclose_forcefully(self._stream)
