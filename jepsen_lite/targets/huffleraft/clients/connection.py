"""A minimal HTTP/1.1 client with keep-alive, built on h11 and asyncio streams.

This client uses only a fraction of the CPU time that a full HTTP client uses (measured with five
nodes on two cores). A harness that takes CPU time away from the nodes would distort the test.
"""

from __future__ import annotations

import asyncio
import ssl
from contextlib import suppress
from dataclasses import replace
from typing import Final

import h11

from huffleraft.errors import ConfigurationInvalid
from huffleraft.naming import parse_endpoint
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest, HttpResponse

BODY_BYTES_MAX: Final = 4 << 20
"""The limit on the size of a response body. No legitimate response in a run is larger."""

_READ_BYTES: Final = 64 << 10


class NoConnection(Exception):  # noqa: N818  # our style omits the Error suffix
    """The connection could not be opened. No request was sent, so this is a definite failure."""


class Broken(Exception):  # noqa: N818  # our style omits the Error suffix
    """The response was cut off by a closed connection, or was not valid HTTP.

    This is an indefinite failure: the request may have taken effect.
    """


class Connection:
    """An open HTTP connection. Close it after a `Broken` error or a cancelled exchange."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._http = h11.Connection(h11.CLIENT)

    @classmethod
    async def open(cls, address: str, tls: ssl.SSLContext | None = None) -> Connection:
        """Connect to *address* (host:port), using *tls* if given, or raise `NoConnection`."""
        try:
            at = parse_endpoint(address)
            return cls(*await asyncio.open_connection(at.host, at.port, ssl=tls))
        except (OSError, ConfigurationInvalid) as error:
            raise NoConnection(f"{type(error).__name__}: {error}") from error

    @property
    def usable(self) -> bool:
        """Whether the connection is idle and appears to be open, so that it can be reused."""
        return (
            self._http.our_state is h11.IDLE
            and not self._reader.at_eof()
            and not self._writer.is_closing()
        )

    async def exchange(self, request: HttpRequest) -> HttpResponse:
        """Send *request* and return the complete response. Raise `Broken` on failure."""
        head = await self.begin(request)
        return replace(head, body=await self.rest())

    async def begin(self, request: HttpRequest) -> HttpResponse:
        """Send *request* and return only the status and headers. Raise `Broken` on failure."""
        self._write(request)
        head = await self._next()
        if not isinstance(head, h11.Response):
            raise Broken("the connection closed before the response started")
        headers = {name.decode(): value.decode("latin-1") for name, value in head.headers}
        return HttpResponse(head.status_code, headers, b"")

    async def rest(self) -> bytes:
        """Read and return the rest of the response body. Raise `Broken` on failure."""
        body = bytearray()
        while part := await self.more():
            body += part
            if len(body) > BODY_BYTES_MAX:
                raise Broken(f"the response is larger than {BODY_BYTES_MAX} bytes")
        return bytes(body)

    async def more(self) -> bytes:
        """Return the next chunk of the response body, or b"" at its end.

        Raise `Broken` on failure.
        """
        event = await self._next()
        if isinstance(event, h11.Data):
            return bytes(event.data) or await self.more()
        if self._http.their_state is h11.DONE and self._http.our_state is h11.DONE:
            self._http.start_next_cycle()
        return b""

    async def close(self) -> None:
        """Close the connection immediately, discarding any unsent data."""
        self._writer.transport.abort()
        with suppress(OSError):
            await self._writer.wait_closed()

    def _write(self, request: HttpRequest) -> None:
        http = self._http
        headers = [("Host", "localhost"), ("Content-Length", str(len(request.body)))]
        head = h11.Request(method=request.method, target=request.target, headers=headers)
        parts = (
            http.send(head) or b"",
            (http.send(h11.Data(data=request.body)) or b"") if request.body else b"",
            http.send(h11.EndOfMessage()) or b"",
        )
        self._writer.write(b"".join(parts))

    async def _next(self) -> h11.Event:
        """Read until h11 has parsed the next event, and return it. Raise `Broken` on failure."""
        try:
            while (event := self._http.next_event()) is h11.NEED_DATA:
                received = await self._reader.read(_READ_BYTES)
                if not received:
                    raise Broken("the connection closed before the response was complete")
                self._http.receive_data(received)
        except (OSError, h11.RemoteProtocolError) as error:
            raise Broken(f"{type(error).__name__}: {error}") from error
        assert isinstance(event, h11.Event), "only one response is read at a time"
        return event


class Connections:
    """A connection pool that keeps at most one idle connection per address."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        self._tls = tls
        self._free: dict[str, Connection] = {}

    async def take(self, address: str) -> Connection:
        """Return an idle or new connection to *address*, or raise `NoConnection`.

        The caller must either pass the connection to `release` or close it.
        """
        kept = self._free.pop(address, None)
        if kept is not None and kept.usable:
            return kept
        if kept is not None:
            await kept.close()
        return await Connection.open(address, self._tls)

    async def release(self, address: str, connection: Connection) -> None:
        """Return *connection* to the pool.

        If the pool already has a connection to *address*, close *connection* instead.
        """
        if address in self._free:
            await connection.close()
        else:
            self._free[address] = connection

    async def exchange(self, address: str, request: HttpRequest) -> HttpResponse:
        """Send *request* to *address* and return the response.

        Raise `NoConnection` if connecting fails, and `Broken` if sending or receiving fails.
        """
        connection = await self.take(address)
        try:
            response = await connection.exchange(request)
        except BaseException:
            await connection.close()
            raise
        await self.release(address, connection)
        return response

    async def close(self) -> None:
        """Close all idle connections."""
        while self._free:
            await self._free.popitem()[1].close()
