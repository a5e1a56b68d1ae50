"""One connection on a fake stream, with clients that send or read slowly."""

import socket
import time
from typing import cast

import anyio
import pytest
from anyio.abc import ByteStream

from huffleraft.errors import ReadTimedOut
from huffleraft.node.http.limits import SMALL_READS_MAX, HttpSettings
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.connection import Connection
from huffleraft.node.http.server.memory_budget import MemoryBudgets
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.http.sites import Sites
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from tests.huffleraft.node.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio

PUT = b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nhello"
GET = b"GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n"


def a_connection(
    stream: object,
    settings: HttpSettings,
    make_parser: MakeParser,
    store: SingleNodeStore | None = None,
    budgets: MemoryBudgets | None = None,
) -> Connection:
    """Create a connection on *stream*, without a listener."""
    return Connection(
        cast("ByteStream", stream),
        router=Router(store or SingleNodeStore()),
        settings=settings,
        budgets=budgets or MemoryBudgets(settings),
        make_parser=make_parser,
        sites=Sites(()),
    )


class SingleBytes:
    """A stream that always has one more byte."""

    def __init__(self) -> None:
        self.reads = 0

    async def receive(self, _most: int) -> bytes:
        await anyio.lowlevel.checkpoint()
        self.reads += 1
        return b"x"


@pytest.mark.long
@pytest.mark.parametrize(
    "sent",
    [b"GET / HTTP/1.1\r\nX: ", PUT.replace(b": 5", b": 99")],
    ids=["head", "body"],
)
async def test_reading_pauses_for_a_client_that_sends_single_bytes(
    make_parser: MakeParser, sent: bytes
) -> None:
    stream = SingleBytes()
    slow = a_connection(stream, HttpSettings(small_read_pause=3_600), make_parser)
    with anyio.fail_after(5):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(slow.serve_http, sent)
            await anyio.wait_all_tasks_blocked()
            tasks.cancel_scope.cancel()
    assert stream.reads == SMALL_READS_MAX + 1


class DrippingStream(SingleBytes):
    """A stream that closes once a byte has been read after the response."""

    response = b""

    async def send(self, item: bytes) -> None:
        self.response, self.reads = item, 0

    async def send_eof(self) -> None:
        pass

    async def receive(self, _most: int) -> bytes:
        if self.response and self.reads:
            raise anyio.EndOfStream
        return await super().receive(_most)


async def test_a_client_that_is_too_slow_is_drained_so_that_no_reset_discards_the_response(
    make_parser: MakeParser,
) -> None:
    stream = DrippingStream()
    slow = a_connection(stream, HttpSettings(small_read_pause=3_600), make_parser)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(slow.serve_http, b"GET / HTTP/1.1\r\nX: ")
        await anyio.wait_all_tasks_blocked()
        slow.cancel()
    assert stream.response.startswith(b"HTTP/1.1 408")
    assert stream.reads


class StuckStream:
    """A stream on which the first send hangs, and later ones succeed.

    The number of unsent bytes is that of the real socket *connection*.
    """

    def __init__(self, connection: socket.socket | None = None) -> None:
        self.taken: list[bytes] = []
        self._connection = connection

    def extra(self, *_: object) -> socket.socket | None:
        return self._connection

    async def send(self, item: bytes) -> None:
        self.taken.append(item[:15])
        if len(self.taken) == 1:
            await anyio.sleep_forever()

    async def send_eof(self) -> None:
        pass


async def test_no_response_starts_inside_one_that_was_cut_off(make_parser: MakeParser) -> None:
    stuck = StuckStream()
    slow = a_connection(stuck, HttpSettings(), make_parser)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(slow.serve_http, PUT + GET[:5])
        await anyio.wait_all_tasks_blocked()
        slow.cancel()
    assert stuck.taken == [b"HTTP/1.1 200 OK"]


class SlowClient(SingleNodeStore):
    """Both a client and its store. While it receives a large response, the next read times out."""

    taken, is_late = b"", False

    async def send(self, item: bytes) -> None:
        self.taken += item
        self.is_late = True

    async def get(self, key: str, **how: object) -> object:
        if self.is_late:
            self.is_late = False
            raise ReadTimedOut
        return await super().get(key, **how)

    async def receive(self, _most: int) -> bytes:
        raise anyio.EndOfStream


async def test_the_time_that_a_client_takes_to_receive_does_not_count_against_its_next_reads(
    make_parser: MakeParser,
) -> None:
    slow = SlowClient()
    await slow.set("a", bytes(100_000))

    await a_connection(slow, HttpSettings(), make_parser, slow).serve_http(GET * 3)

    assert slow.taken.count(b"HTTP/1.1 200 OK") == 3


async def test_a_client_that_reads_nothing_of_a_large_response_is_dropped_if_others_need_memory(
    make_parser: MakeParser,
) -> None:
    settings, store = HttpSettings(responses_bytes=1, send_timeout=3_600), SingleNodeStore()
    budgets = MemoryBudgets(settings)
    await store.set("a", bytes(VALUE_BYTES_MAX))
    near, far = socket.socketpair()
    with near, far:
        for _ in range(2):
            near.send(b"a part of the answer")
        slow = a_connection(StuckStream(near), settings, make_parser, store, budgets)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(slow.serve_http, GET)
            await anyio.wait_all_tasks_blocked()
            now = time.monotonic()
            assert not slow.is_overdue(now)
            assert not slow.is_overdue(now + 100)  # no request is waiting for memory
            tasks.start_soon(budgets.responses.acquire, 1)
            await anyio.wait_all_tasks_blocked()
            far.recv(20)
            assert not slow.is_overdue(now + 200)  # the client has read some bytes
            assert not slow.is_overdue(now + 204)
            assert slow.is_overdue(now + 206)
            slow.cancel()
