"""An idle connection keeps no memory for the messages that it has sent or received."""

from __future__ import annotations

import gc
import json
import ssl
import tracemalloc
from base64 import b64encode
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from random import Random

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.node.tls.stream import TlsStream
from tests.huffleraft.node.tls.test_stream import both_ends

pytestmark = pytest.mark.anyio

RECORD = 17 << 10
VALUE = b"\xff" * 500_000


class Gauge:
    """Wraps an `ssl.MemoryBIO`, and records the most that it held, which is what it keeps."""

    def __init__(self, buffer: ssl.MemoryBIO) -> None:
        self._buffer = buffer
        self.most = 0

    @property
    def pending(self) -> int:
        return self._buffer.pending

    def write(self, data: bytes) -> None:
        self._buffer.write(data)
        self.most = max(self.most, self.pending)

    def read(self) -> bytes:
        self.most = max(self.most, self.pending)
        return self._buffer.read()


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
async def test_the_buffers_of_openssl_never_hold_more_than_a_record(
    version: ssl.TLSVersion,
) -> None:
    rng = Random(1)
    sizes = [0, 1, 16_383, 16_384, 16_385, RECORD, 1 << 20, *rng.choices(range(70_000), k=20)]
    messages = [rng.randbytes(size) for size in sizes]

    async def send(stream: TlsStream) -> None:
        for message in messages:
            await stream.send(message)
        await stream.send_eof()

    async def receive(stream: TlsStream) -> None:
        received = bytearray()
        with suppress(anyio.EndOfStream):
            while True:
                wanted = rng.choice([1, 100, 16_384, 50_000, 256 << 10])
                piece = await stream.receive(wanted)
                assert 0 < len(piece) <= wanted
                received += piece
        assert received == b"".join(messages)

    gauges = []
    async with both_ends(version) as ends, anyio.create_task_group() as tasks:
        for end in ends:
            end._incoming, end._outgoing = Gauge(end._incoming), Gauge(end._outgoing)
            gauges += end._incoming, end._outgoing
            tasks.start_soon(send, end)
            tasks.start_soon(receive, end)
    assert all(0 < gauge.most <= RECORD for gauge in gauges)


def request(line: str, body: bytes = b"") -> bytes:
    return (
        f"{line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body
    )


LONG_TRANSACTION = b'{"then": [{"do": "get", "key": "absent"}]}'.ljust(200_000)
ETCD_WATCH = {"create_request": {"key": b64encode(b"large").decode(), "start_revision": 1}}


@pytest.mark.long
@pytest.mark.parametrize(
    "sent, response_bytes",
    [
        pytest.param(request("POST /v1/transactions", LONG_TRANSACTION), 1, id="request"),
        pytest.param(request("GET /v1/kv/large"), len(VALUE), id="response"),
        pytest.param(
            request("GET /v1/watch?after_index=0&prefix=l"), len(VALUE) * 4 // 3, id="watch"
        ),
        pytest.param(
            request("POST /v3/watch", json.dumps(ETCD_WATCH).encode()),
            len(VALUE) * 4 // 3,
            id="etcd-watch",
        ),
    ],
)
async def test_a_node_keeps_nothing_of_a_large_message(
    tmp_path: Path, sent: bytes, response_bytes: int
) -> None:
    """This leaves TLS out, because Python does not trace the memory of OpenSSL."""
    async with (
        RaftStore.open(tmp_path, listen="127.0.0.1:0", create=True) as store,
        AsyncExitStack() as stack,
    ):
        await store.set("large", b"")
        await store.set("large", VALUE)  # each watch gets its own copy of an overwritten value
        host, _, port = store.address.rpartition(":")

        async def add_connection() -> int:
            stream = await stack.enter_async_context(await anyio.connect_tcp(host, int(port)))
            await stream.send(sent)
            left = response_bytes
            while left > 0:
                left -= len(await stream.receive())
            await anyio.wait_all_tasks_blocked()
            gc.collect(1)
            return tracemalloc.get_traced_memory()[0]

        with anyio.fail_after(20):
            await add_connection()  # loads modules and fills caches
            tracemalloc.start()
            stack.callback(tracemalloc.stop)
            first, *_, fifth = [await add_connection() for _ in range(5)]
    assert (fifth - first) / 4 < 60_000
