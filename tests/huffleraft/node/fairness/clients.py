"""A heavy client with many connections, and a small one that measures how long it waits."""

from __future__ import annotations

import http.client
import json
import os
import selectors
import socket
import time
from base64 import b64encode
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event, Thread

from huffleraft.client.messages import CONNECTIONS
from tests.huffleraft.node.memory.endings import request

PACES = ("fast", "slow", "paused")
_SLOW_BYTES, _SLOW_SECONDS = 4_000, 0.05
PATIENCE = 60


def text(value: bytes | str) -> str:
    """Return *value* in base64."""
    return b64encode(value if isinstance(value, bytes) else value.encode()).decode()


@dataclass
class Node:
    """A node's process, and one connection to it."""

    pid: int
    port: int

    def __post_init__(self) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)

    def ask(self, line: str, body: bytes | dict = b"") -> tuple[int, bytes]:
        method, target = line.split()
        self.connection.request(method, target, json.dumps(body) if type(body) is dict else body)
        response = self.connection.getresponse()
        return response.status, response.read()

    def transact(self, *steps: dict) -> list[dict]:
        status, body = self.ask(f"POST /v1/transactions?timeout={PATIENCE}", {"then": steps})
        assert status == 200, body
        return json.loads(body)["steps"]

    def cpu(self) -> float:
        """Return the CPU seconds of all threads. Unlike real time, they hardly depend on load."""
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def wait_until_idle(self) -> None:
        before = -1.0
        while (now := self.cpu()) != before:
            before = now
            time.sleep(0.03)
            self.ask("GET /livez")

    def cost_of(self, line: str, body: bytes | dict = b"") -> float:
        """Make a request that must succeed, and return the node's CPU time until it did."""
        before, attempts = self.cpu(), 1
        # The etcd API gives up after 1.5 s of real time, which a busy machine may need.
        while (answer := self.ask(line, body))[0] == 503 and "/v3/" in line and attempts < 3:
            attempts += 1
        assert answer[0] == 200, (line, answer)
        return self.cpu() - before


@contextmanager
def measuring_pauses(node: Node) -> Iterator[list[float]]:
    """Yield a list that collects how long the event loop needs to notice a trivial request."""
    pauses, stop, prober = [], Event(), Node(node.pid, node.port)

    def probe() -> None:
        while not pauses or not stop.wait(0.01):
            pauses.append(prober.cost_of("GET /livez"))

    with closing(prober.connection), ThreadPoolExecutor(1) as threads:
        probing = threads.submit(probe)
        try:
            yield pauses
        finally:
            stop.set()
        probing.result()


@contextmanager
def heavy_client(
    node: Node, line: str, body: bytes | dict, connections: int, pace: str
) -> Iterator[None]:
    """Send one request on each connection, and read the responses, at the given *pace*.

    A paused client reads nothing, and stops in the middle of every second large body.
    """
    sent, stop = memoryview(request(line, body)), Event()
    with ExitStack() as stack:
        unsent = {}
        for number in range(connections):
            connection = stack.enter_context(_connect(node.port, is_narrow=pace != "fast"))
            is_cut = pace == "paused" and number % 2 and len(sent) > _SLOW_BYTES
            unsent[connection] = sent[: len(sent) // 2] if is_cut else sent
            if number % 50 == 49:
                node.ask("GET /livez")  # lets the node accept them
        for connection, data in unsent.items():
            unsent[connection] = data[connection.send(data[:_SLOW_BYTES]) :]
        thread = Thread(target=_exchange, args=(unsent, pace, stop))
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()


@contextmanager
def repeating(node: Node, line: str, body: bytes | dict) -> Iterator[None]:
    """Keep a small request in flight on each of a client's connections."""
    sent, stop, is_running = request(line, body), Event(), Event()

    def repeat() -> None:
        while not stop.is_set():
            for (connection, *_), _ in selector.select(0.01):
                assert connection.recv(1 << 16)
                connection.send(sent)
                is_running.set()

    with ExitStack() as stack, ThreadPoolExecutor(1) as threads:
        selector = stack.enter_context(selectors.DefaultSelector())
        for _ in range(CONNECTIONS):
            connection = stack.enter_context(_connect(node.port, is_narrow=False))
            connection.send(sent)
            selector.register(connection, selectors.EVENT_READ)
        repeater = threads.submit(repeat)
        try:
            assert is_running.wait(PATIENCE)
            yield
        finally:
            stop.set()
        repeater.result()


def _connect(port: int, *, is_narrow: bool) -> socket.socket:
    connection = socket.socket()
    if is_narrow:  # like Ethernet, whose buffers cannot swallow a megabyte
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1448)
    connection.connect(("127.0.0.1", port))
    connection.setblocking(False)
    return connection


def _exchange(unsent: dict[socket.socket, memoryview], pace: str, stop: Event) -> None:
    size = _SLOW_BYTES if pace == "slow" else 4 << 20
    buffer = bytearray(size)
    with selectors.DefaultSelector() as selector:
        for connection, data in unsent.items():
            if data or pace != "paused":
                selector.register(
                    connection, selectors.EVENT_WRITE if data else selectors.EVENT_READ
                )
        while not stop.wait(_SLOW_SECONDS if pace == "slow" else 0):
            for (connection, *_), _ in selector.select(0.01):
                goes_on = False
                with suppress(ConnectionError):
                    if data := unsent[connection]:
                        unsent[connection] = data = data[connection.send(data[:size]) :]
                        goes_on = bool(data) or pace != "paused"
                        if not data:
                            selector.modify(connection, selectors.EVENT_READ)
                    else:
                        goes_on = bool(connection.recv_into(buffer))
                if not goes_on:
                    selector.unregister(connection)
