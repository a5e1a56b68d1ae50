"""Two fake nodes behind a real proxy. They hand each accepted connection to the test."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass

from huffleraft.node.runtime.peers.handshake import VERSIONS, Hello, opening
from jepsen_lite.machine.proxy.links import ProxyReport
from jepsen_lite.targets.huffleraft.proxy import Proxy

TIMEOUT = 10.0


@dataclass(frozen=True)
class Connection:
    """One end of a TCP connection."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def receive(self, count: int) -> bytes:
        return await asyncio.wait_for(self.reader.readexactly(count), TIMEOUT)

    async def read_to_end(self) -> bytes:
        """Read until the end of the stream. Raise ConnectionResetError if it was reset."""
        return await asyncio.wait_for(self.reader.read(), TIMEOUT)

    async def send(self, data: bytes) -> None:
        self.writer.write(data)
        await asyncio.wait_for(self.writer.drain(), TIMEOUT)

    def has_received_nothing(self) -> bool:
        """Return whether the buffer is empty. Call this after the proxy has counted held bytes."""
        return not self.reader._buffer  # type: ignore[attr-defined]

    @property
    def remote_port(self) -> int:
        port = self.writer.get_extra_info("peername")[1]
        assert isinstance(port, int)
        return port


class Node:
    """A listener that accepts connections, and leaves it to the test to respond."""

    def __init__(self) -> None:
        self.accepted: asyncio.Queue[Connection] = asyncio.Queue()
        self._connections: list[Connection] = []
        self._servers: list[asyncio.Server] = []

    async def listen(self) -> int:
        server = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        self._servers.append(server)
        port = server.sockets[0].getsockname()[1]
        assert isinstance(port, int)
        return port

    async def accept(self) -> Connection:
        return await asyncio.wait_for(self.accepted.get(), TIMEOUT)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = Connection(reader, writer)
        self._connections.append(connection)
        await self.accepted.put(connection)

    def close(self) -> None:
        for server in self._servers:
            server.close()
        for connection in self._connections:
            connection.writer.close()


@dataclass(frozen=True)
class Network:
    """A proxy for n1, n2 and n3, of which n2 and n3 listen."""

    proxy: Proxy
    n2: Node
    n3: Node
    connections: list[Connection]

    async def dial(self, node: str) -> Connection:
        host, port = self.proxy.addresses[node].split(":")
        connection = Connection(*await asyncio.open_connection(host, int(port)))
        self.connections.append(connection)
        return connection

    async def until(self, condition: Callable[[ProxyReport], bool]) -> ProxyReport:
        """Return the first report of the proxy that satisfies *condition*."""
        async with asyncio.timeout(TIMEOUT):
            while not condition(report := await self.proxy.report()):
                pass
        return report


def hello(node: str, boot: int = 1) -> bytes:
    return opening(Hello(VERSIONS, "test", node, boot))


@asynccontextmanager
async def network() -> AsyncIterator[Network]:
    n2, n3 = Node(), Node()
    connections: list[Connection] = []
    async with Proxy.start(("n1", "n2", "n3")) as proxy:
        await proxy.point("n2", await n2.listen())
        await proxy.point("n3", await n3.listen())
        try:
            yield Network(proxy, n2, n3, connections)
        finally:
            for connection in connections:
                connection.writer.close()
            n2.close()
            n3.close()
