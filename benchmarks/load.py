"""A load generator that drives many raw sockets from one selector.

In a closed loop, each client keeps one request in flight. A pause of the server then delays only
those few requests, and hardly shows in the percentiles. In an open loop, requests are due at a
fixed rate, and a pause counts against every request that was due during it.

The requests are built in advance, because the generator shares its cores with the nodes and should
use little CPU. Every response is checked, so that a node cannot look fast by returning wrong
results.
"""

from __future__ import annotations

import selectors
import socket
import time
from collections import deque
from dataclasses import dataclass, field


class BadResponse(Exception):  # noqa: N818  # our style omits the Error suffix
    """A response was missing or incorrect, so the measurement is invalid."""


class Client:
    """An HTTP/1.1 connection that cycles through a list of prepared *requests*."""

    def __init__(self, connection: socket.socket, requests: list[bytes]) -> None:
        self.connection = connection
        self._requests = requests
        self._turn = 0
        self._received = b""
        self._sent = deque[float]()

    def send_next(self) -> None:
        """Send the next request."""
        self._turn += 1
        self.send(self._requests[self._turn % len(self._requests)])

    def send(self, request: bytes) -> None:
        """Send *request*. Responses arrive in the order of the requests."""
        self._sent.append(time.perf_counter())
        self.send_bytes(request)

    def send_bytes(self, data: bytes) -> None:
        """Send all of *data*."""
        sent = self.connection.send(data)
        while sent < len(data):  # happens only for values larger than the socket's buffer
            self.connection.setblocking(True)
            sent += self.connection.send(data[sent:])
            self.connection.setblocking(False)

    def answered(self, body_bytes: int | None) -> list[float]:
        """Read from the socket and return the send times of the requests that have now completed.

        Raise BadResponse if a response is an error, or if its body is not *body_bytes* long. If
        *body_bytes* is None, any length is accepted.
        """
        received = self._received + self.receive_bytes()
        done = list[float]()
        while (size := _answer_size(received, body_bytes)) is not None:
            received = received[size:]
            done.append(self._sent.popleft())
        self._received = received
        return done

    def receive_bytes(self) -> bytes:
        """Return the bytes that have arrived. Raise BadResponse if the connection was closed."""
        received = self.connection.recv(1 << 16)
        if not received:
            raise BadResponse("the node closed a connection")
        return received


@dataclass(slots=True)
class Measured:
    """The results of one run of a load. Times are in seconds."""

    latencies: list[float] = field(default_factory=list)
    starts: list[float] = field(default_factory=list)
    """For each of the latencies, when it began, counted from the start of the run."""
    seconds: float = 0.0
    generator_cpu: float = 0.0

    @property
    def operations(self) -> int:
        """The number of operations that completed within the measured time."""
        return len(self.latencies)

    def percentile(self, share: float) -> float:
        """Return the latency at quantile *share*, which is between 0 and 1."""
        ordered = sorted(self.latencies)
        return ordered[min(len(ordered) - 1, int(share * len(ordered)))]


def put(host: str, key: int, value: bytes) -> bytes:
    """Build the bytes of an HTTP request that sets key number *key*."""
    return b"PUT /v1/kv/bench%%2F%06d HTTP/1.1\r\nHost: %b\r\nContent-Length: %d\r\n\r\n%b" % (
        key,
        host.encode(),
        len(value),
        value,
    )


def get(host: str, key: int) -> bytes:
    """Build the bytes of an HTTP request that gets key number *key*."""
    return b"GET /v1/kv/bench%%2F%06d HTTP/1.1\r\nHost: %b\r\n\r\n" % (key, host.encode())


class Load:
    """A set of connections to *address*, one for each list of prepared *requests*.

    Each connection keeps one request outstanding. It sends its first request as soon as it is
    open, because a node limits the number of connections that have not sent anything yet.
    """

    def __init__(
        self,
        address: str,
        requests: list[list[bytes]],
        *,
        client_type: type[Client] = Client,
    ) -> None:
        host, _, port = address.rpartition(":")
        self._selector = selectors.DefaultSelector()
        self._clients: list[Client] = []
        for prepared in requests:
            connection = socket.create_connection((host, int(port)))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            client = client_type(connection, prepared)
            self._clients.append(client)
            client.send_next()
            while not client.answered(None):
                pass
            connection.setblocking(False)
            self._selector.register(connection, selectors.EVENT_READ, client)

    def __len__(self) -> int:
        return len(self._clients)

    def close(self) -> None:
        """Close all connections."""
        for client in self._clients:
            client.connection.close()
        self._selector.close()

    def run(self, seconds: float, *, body_bytes: int | None) -> Measured:
        """Keep every client busy for *seconds*, then wait for the outstanding responses.

        Every response body must be *body_bytes* long, unless that is None.
        """
        measured = Measured()
        latencies = measured.latencies
        cpu, begin = time.process_time(), time.perf_counter()
        end = begin + seconds
        for client in self._clients:
            client.send_next()
        outstanding = len(self._clients)
        while outstanding:
            for key, _ in self._selector.select(timeout=10):
                client = key.data
                done = client.answered(body_bytes)
                now = time.perf_counter()
                for sent_at in done:
                    if now < end:
                        latencies.append(now - sent_at)
                        measured.starts.append(sent_at - begin)
                        client.send_next()
                    else:
                        outstanding -= 1
            if time.perf_counter() > end + 10:
                raise BadResponse(f"{outstanding} requests were never answered")
        measured.seconds = time.perf_counter() - begin
        measured.generator_cpu = time.process_time() - cpu
        return measured

    def run_at_rate(self, per_second: float, seconds: float) -> Measured:
        """Send *per_second* requests a second for *seconds*, each on an idle connection.

        A latency counts from when the request was due, even if all connections were busy then.
        """
        measured = Measured()
        waiting = deque(number / per_second for number in range(round(per_second * seconds)))
        idle, busy = deque(self._clients), dict[Client, float]()
        cpu, begin = time.process_time(), time.perf_counter()
        while waiting or busy:
            while waiting and idle and waiting[0] <= time.perf_counter() - begin:
                client = idle.popleft()
                busy[client] = waiting.popleft()
                client.send_next()
            can_send = bool(waiting and idle)
            timeout = begin + waiting[0] - time.perf_counter() if can_send else 10
            ready = self._selector.select(timeout)
            if not ready and not can_send:
                raise BadResponse(f"{len(busy)} requests were never answered")
            for key, _ in ready:
                if key.data.answered(None):
                    due = busy.pop(key.data)
                    measured.latencies.append(time.perf_counter() - begin - due)
                    measured.starts.append(due)
                    idle.append(key.data)
        measured.seconds = time.perf_counter() - begin
        measured.generator_cpu = time.process_time() - cpu
        return measured

    def send_each_once(self, requests: list[bytes]) -> None:
        """Send each of *requests* once, dividing them among the clients."""
        shares = [requests[start :: len(self._clients)] for start in range(len(self._clients))]
        for turn in range(max(len(share) for share in shares)):
            busy = 0
            for client, share in zip(self._clients, shares, strict=True):
                if turn < len(share):
                    client.send(share[turn])
                    busy += 1
            while busy:
                for key, _ in self._selector.select(timeout=10):
                    busy -= len(key.data.answered(None))


def _answer_size(received: bytes, body_bytes: int | None) -> int | None:
    """Return the length of the first response in *received*, or None if it is incomplete.

    Raise BadResponse in the same cases as `Client.answered`.
    """
    head = received.find(b"\r\n\r\n")
    if head < 0:
        return None
    if not received.startswith(b"HTTP/1.1 200 "):
        raise BadResponse(f"unexpected response: {received[:300]!r}")
    at = received.find(b"\r\nContent-Length: ", 0, head + 2) + 18
    length = int(received[at : received.index(b"\r\n", at)])
    if body_bytes is not None and length != body_bytes:
        raise BadResponse(f"expected a value of {body_bytes} bytes, but got {length}")
    size = head + 4 + length
    return size if size <= len(received) else None
