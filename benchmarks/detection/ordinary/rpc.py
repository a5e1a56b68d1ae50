"""Requests and responses as lines of JSON, one at a time on each connection.

A request is a list of a name and arguments. A response is `[outcome, result]`, as in the Raft
service. In this package, `OSError` means that the outcome of a request is unknown.
"""

import asyncio
import json
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any

from benchmarks.detection.ordinary.host import Host

TIMEOUT = 0.5
"""The seconds that a node waits for another."""

POLL_SECONDS = 1.0
"""How long a server holds a long poll."""

RETRY_SECONDS = 0.2


class RefusedError(Exception):
    """The request had no effect, and never will."""


class Server:
    """A node. Its method `on_NAME` handles the request NAME."""

    def __init__(self, host: Host) -> None:
        self.host = host

    async def background(self) -> None:
        """Do the work that no request causes."""

    def session(self) -> object:
        """Return the object that handles the requests of a new connection."""
        return self

    def pools(self, role: str) -> list["Pool"]:
        """Return a new pool for each other node with *role*."""
        return [Pool(self.host, name) for name, its in self.host.peers.items() if its == role]

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Handle the requests of one connection."""
        session = self.session()
        with closing(writer), suppress(OSError):
            while (line := await reader.readline()).endswith(b"\n"):
                name, *arguments = json.loads(line)
                try:
                    response = "ok", await getattr(session, f"on_{name}")(*arguments)
                except RefusedError as error:
                    response = "refused", str(error)
                except OSError as error:
                    response = "unknown", repr(error)
                    self.host.log(f"{name} failed: {error!r}")
                writer.write(json.dumps(response).encode() + b"\n")


class Connection:
    """A connection to *peer*, which is opened when it is needed and closed after an error."""

    def __init__(self, host: Host, peer: str) -> None:
        self._host, self._peer = host, peer
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def call(self, *request: object, timeout: float | None = TIMEOUT) -> Any:
        """Send *request* once, and return its result."""
        if self._streams is None:
            try:
                async with asyncio.timeout(timeout):
                    self._streams = await self._host.connect(self._peer)
            except OSError as error:
                raise RefusedError(f"cannot connect to {self._peer}") from error
        reader, writer = self._streams
        try:
            writer.write(json.dumps(request).encode() + b"\n")
            async with asyncio.timeout(timeout):
                outcome, result = json.loads(await reader.readuntil())
        except (OSError, EOFError) as error:
            if not (isinstance(error, TimeoutError) and self._host.bug == "pooled-after-timeout"):
                writer.close()
                self._streams = None
            raise ConnectionError(f"no response from {self._peer}") from error
        if outcome == "refused":
            raise RefusedError(result)
        if outcome == "unknown":
            raise ConnectionError(result)
        return result


class Pool:
    """The idle connections to *peer*."""

    def __init__(self, host: Host, peer: str) -> None:
        self._host, self._peer = host, peer
        self._idle: list[Connection] = []

    @contextmanager
    def connection(self) -> Iterator[Connection]:
        """Lend a connection."""
        connection = self._idle.pop() if self._idle else Connection(self._host, self._peer)
        try:
            yield connection
        finally:
            self._idle.append(connection)

    async def call(self, *request: object) -> Any:
        """Send *request* once, and return its result."""
        with self.connection() as connection:
            return await connection.call(*request)

    async def call_with_retry(self, *request: object) -> Any:
        """Send *request*, and send it once more if its outcome is unknown."""
        try:
            return await self.call(*request)
        except OSError:
            with suppress(RefusedError):  # The first attempt may still have had an effect.
                return await self.call(*request)
            raise
