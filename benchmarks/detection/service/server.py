"""The TCP server around a node. Clients and peers send one JSON value on each line."""

import asyncio
import json
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from itertools import count
from random import Random
from typing import Any, cast

from benchmarks.detection.service.journal import Journal
from benchmarks.detection.service.node import Node
from benchmarks.detection.service.settings import TICK, Settings

HOST = "127.0.0.1"

_BUFFER_BYTES = 16 << 20
_RECONNECT_SECONDS = 0.1
_LENGTHS = {"read": 2, "write": 3, "append": 3, "cas": 4}


class _Connection(asyncio.Protocol):
    """A connection that passes each line to *handle*, and closes if a line is not JSON."""

    def __init__(self, handle: Callable[["_Connection", Any], None]) -> None:
        self._handle = handle
        self._partial = b""
        self.closed = asyncio.Event()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def connection_lost(self, _error: Exception | None) -> None:
        self.closed.set()

    def data_received(self, data: bytes) -> None:
        *lines, self._partial = (self._partial + data).split(b"\n")
        try:
            values = [json.loads(line.decode()) for line in lines]
        except ValueError:
            self._transport.abort()
            return
        for value in values:
            self._handle(self, value)
        if len(self._partial) > _BUFFER_BYTES:
            self._transport.abort()

    def send(self, value: object) -> None:
        if self._transport.get_write_buffer_size() > _BUFFER_BYTES:
            self._transport.abort()
        if not self._transport.is_closing():
            self._transport.write(json.dumps(value).encode() + b"\n")


class Server:
    """A node with its journal and its connections."""

    def __init__(self, settings: Settings, journal: Journal) -> None:
        self._name, self._journal = settings.name, journal
        self._node = Node(settings, journal.recover(), Random(), time.monotonic())
        self._peers: dict[str, _Connection] = {}
        self._clients: dict[int, _Connection] = {}
        self._numbers = count()
        self._will_flush = False
        self._logged: object = None

    async def run(self, client_port: int, peer_port: int, peers: Mapping[str, int]) -> None:
        """Serve forever. *peers* maps the name of each other node to its port."""
        loop = asyncio.get_running_loop()
        await loop.create_server(lambda: _Connection(self._on_message), HOST, peer_port)
        await loop.create_server(lambda: _Connection(self._on_request), HOST, client_port)
        await asyncio.gather(self._tick(), *(self._connect(*peer) for peer in peers.items()))

    async def _tick(self) -> None:
        while True:
            self._prepared_node().tick()
            await asyncio.sleep(TICK)

    async def _connect(self, peer: str, port: int) -> None:
        loop = asyncio.get_running_loop()
        while True:
            with suppress(OSError):
                _, self._peers[peer] = await loop.create_connection(
                    lambda: _Connection(self._on_message), HOST, port
                )
                await self._peers[peer].closed.wait()
            await asyncio.sleep(_RECONNECT_SECONDS)

    def _on_message(self, _connection: _Connection, value: Any) -> None:
        self._prepared_node().receive(*value)

    def _on_request(self, connection: _Connection, value: Any) -> None:
        if value == ["status"]:
            status = {"leader": self._node.raft.leader, "term": self._node.store.term}
            connection.send(["ok", status])
        elif _is_command(value):
            number = next(self._numbers)
            self._clients[number] = connection
            self._prepared_node().request(number, value)
        else:
            connection.send(
                ["refused", "expected read, write, append, cas or status, with strings"]
            )

    def _prepared_node(self) -> Node:
        """Return the node with its clocks set. Flush it after all input that is waiting."""
        self._node.set_time(time.monotonic(), time.time())
        if not self._will_flush:
            self._will_flush = True
            asyncio.get_running_loop().call_soon(self._flush)
        return self._node

    def _flush(self) -> None:
        self._will_flush = False
        output = self._node.flush()
        if output.records:
            self._journal.write(output.records, sync=output.sync)
        for peer, message in output.messages:
            if peer in self._peers:
                self._peers[peer].send([self._name, message])
        for number, response in output.responses:
            self._clients.pop(number).send(response)
        term, leader = self._node.store.term, self._node.raft.leader
        if (term, leader) != self._logged:
            self._logged = term, leader
            print(f"{time.time():.3f} term {term}, leader {leader}", flush=True)


def _is_command(value: object) -> bool:
    if not isinstance(value, list) or not value:
        return False
    return all(isinstance(part, str) for part in value) and _LENGTHS.get(value[0]) == len(value)
