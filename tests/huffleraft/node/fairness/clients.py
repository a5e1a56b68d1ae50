"""HTTP clients that act between the turns of a `CountingLoop`."""

from __future__ import annotations

import json
import selectors
import socket
import struct
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass

import h11

from huffleraft import RaftStore
from tests.huffleraft.node.fairness.counting import PATIENCE, CountingLoop
from tests.huffleraft.node.memory.endings import request

PACES = ("fast", "slow", "paused")
_SLOW_BYTES, _SLOW_SECONDS = 4_000, 0.05
_BUFFER = memoryview(bytearray(4 << 20))


def text(value: bytes | str) -> str:
    """Return *value* in base64."""
    return b64encode(value if isinstance(value, bytes) else value.encode()).decode()


@dataclass
class Node:
    loop: CountingLoop
    store: RaftStore

    def connect(self, *, is_narrow: bool = False) -> socket.socket:
        connection = socket.socket()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if is_narrow:  # like Ethernet, whose buffers cannot swallow a megabyte
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1448)
        connection.connect(("127.0.0.1", int(self.store.address.rpartition(":")[2])))
        connection.setblocking(False)
        return connection

    def ask(self, line: str, body: bytes | dict = b"") -> tuple[int, bytes]:
        unsent, parser, events = memoryview(request(line, body)), h11.Connection(h11.CLIENT), []
        parser.send(h11.Request(method=line.partition(" ")[0], target="/", headers=[("Host", "")]))

        def has_response() -> bool:
            nonlocal unsent
            with suppress(BlockingIOError):
                unsent = unsent[connection.send(unsent) :]
            with suppress(BlockingIOError):
                parser.receive_data(_BUFFER[: connection.recv_into(_BUFFER)])
            while (event := parser.next_event()) is not h11.NEED_DATA:
                if type(event) is h11.EndOfMessage:
                    return True
                events.append(event)
            return False

        with self.connect() as connection:
            self.loop.run_until(has_response)
        return events[0].status_code, b"".join(event.data for event in events[1:])

    def transact(self, *steps: dict) -> list[dict]:
        status, body = self.ask(f"POST /v1/transactions?timeout={PATIENCE}", {"then": steps})
        assert status == 200, body
        return json.loads(body)["steps"]

    def cost_of(self, line: str, body: bytes | dict = b"") -> float:
        """Make a request that must succeed, and return all the node's work until it did."""
        before = self.loop.work
        answer = self.ask(line, body)
        assert answer[0] == 200, (line, answer)
        return self.loop.work - before


@contextmanager
def heavy_client(
    node: Node,
    line: str,
    body: bytes | dict,
    connections: int,
    pace: str = "fast",
    *,
    repeats: bool = False,
    on_data: Callable[[socket.socket, memoryview], None] = lambda *_: None,
) -> Iterator[None]:
    """Send a request on each connection, and read the responses, at the given *pace*.

    A paused client reads nothing, and stops in the middle of every second large body. A client that
    *repeats* its request does so whenever it has read something.
    """
    sent, due = memoryview(request(line, body)), 0.0
    size = _SLOW_BYTES if pace == "slow" else len(_BUFFER)
    unsent: dict[socket.socket, memoryview] = {}

    def send(connection: socket.socket) -> None:
        data = unsent[connection]
        unsent[connection] = data = data[connection.send(data[:size]) :]
        if not data and pace == "paused":
            selector.unregister(connection)
        else:
            selector.modify(connection, selectors.EVENT_WRITE if data else selectors.EVENT_READ)

    def receive(connection: socket.socket) -> None:
        if not (count := connection.recv_into(_BUFFER, size)):
            raise ConnectionResetError
        on_data(connection, _BUFFER[:count])
        if repeats:
            unsent[connection] = sent
            send(connection)

    def exchange() -> None:
        nonlocal due
        if pace == "slow" and node.loop.time() < due:
            return
        due = node.loop.time() + _SLOW_SECONDS
        for (connection, *_), _ in selector.select(0):
            try:
                (send if unsent[connection] else receive)(connection)
            except ConnectionError:
                selector.unregister(connection)

    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for number in range(connections):
            connection = stack.enter_context(node.connect(is_narrow=pace != "fast"))
            # Otherwise the kernel would go on sending after the close, and in real time.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            is_cut = pace == "paused" and number % 2 and len(sent) > _SLOW_BYTES
            unsent[connection] = sent[: len(sent) // 2] if is_cut else sent
            selector.register(connection, selectors.EVENT_WRITE)
            if number % 50 == 49:
                node.ask("GET /livez")  # lets the node accept them
        with node.loop.calling(exchange):
            exchange()
            yield


@contextmanager
def busy_writers(node: Node, *, large_bytes: int, small: int = 32) -> Iterator[None]:
    """Keep *small* writes and two large ones in flight, of keys that nobody watches."""
    with (
        heavy_client(node, f"PUT /v1/kv/busy?timeout={PATIENCE}", b"x", small, repeats=True),
        heavy_client(
            node, f"PUT /v1/kv/bulk?timeout={PATIENCE}", bytes(large_bytes), 2, repeats=True
        ),
    ):
        began = node.store.server.commit_index
        node.loop.run_until(lambda: node.store.server.commit_index > began)
        yield
