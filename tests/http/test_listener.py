"""The port over real sockets: who comes, and how long they may take."""

import logging
import socket
import time
from typing import cast

import anyio
import pytest
from anyio.abc import ByteStream, SocketStream

from huffleraft.errors import ReadTimedOut
from huffleraft.http.limits import SMALL_READS_MAX, HttpSettings
from huffleraft.http.routes.router import Router
from huffleraft.http.server.connection import Connection
from huffleraft.http.server.listener import _warn_if_open
from huffleraft.http.server.memory_budget import MemoryBudgets
from huffleraft.http.server.parsers import MakeParser
from huffleraft.kv.limits import VALUE_BYTES_MAX
from huffleraft.runtime.peers.frames import MAGIC
from tests.http.server import BROKEN, open_server, response, until_closed
from tests.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio

HASTY = HttpSettings(
    head_timeout=0.2, body_timeout=0.2, send_timeout=0.2, idle_timeout=0.2, linger=0.2
)
"""Deadlines that a test can wait for."""

PUT = b"PUT /v1/kv/a HTTP/1.1\r\nHost: n1\r\nContent-Length: 5\r\n\r\nhello"
GET = b"GET /v1/kv/a HTTP/1.1\r\nHost: n1\r\n\r\n"
LAST = b"GET /livez HTTP/1.1\r\nHost: n1\r\nConnection: close\r\n\r\n"


# Who comes.


async def test_a_connection_serves_many_requests(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        for number in range(3):
            await stream.send(PUT)
            assert b'{"index":%d,' % (number + 1) in await response(stream)
        await stream.send(GET)
        assert (await response(stream)).endswith(b"hello")


async def test_requests_sent_together_are_answered_in_order(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server:
        answers = await server.ask(PUT + GET + PUT + LAST)
        assert answers.count(b"HTTP/1.1 200 OK") == 4
        first, value, second, live = (
            answers.index(part) for part in (b'"index":1', b"hello", b'"index":2', b'"live"')
        )
        assert first < value < second < live


async def test_the_first_bytes_tell_a_peer_from_a_client(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server:
        assert await server.ask(MAGIC + b"and more") == b"hello, peer"
        assert server.peers == [MAGIC + b"and more"]
        assert b"HTTP/1.1 200" in await server.ask(LAST)


async def test_a_mistake_in_one_peers_connection_ends_no_other(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with open_server() as server, await server.connect() as client:
        assert await server.ask(MAGIC + BROKEN) == b""
        assert [record.message for record in caplog.records] == [
            "an internal error; the connection is closed"
        ]
        await client.send(LAST)
        assert b"HTTP/1.1 200" in await until_closed(client)


async def test_a_handshake_in_pieces_is_a_peers_still(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        for byte in MAGIC:
            await stream.send(bytes([byte]))
            await anyio.lowlevel.checkpoint()
        assert await until_closed(stream) == b"hello, peer"
        assert server.peers[0].startswith(MAGIC)


async def test_a_client_that_hangs_up_after_its_request_is_answered(
    make_parser: MakeParser,
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        await stream.send(GET)
        await stream.send_eof()
        assert b"404" in await until_closed(stream)


async def test_a_client_that_asks_leave_to_send_gets_it(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        start, _, body = PUT.partition(b"\r\n\r\n")
        await stream.send(start + b"\r\nExpect: 100-continue\r\n\r\n")
        assert await response(stream) == b"HTTP/1.1 100 Continue\r\n\r\n"
        await stream.send(body)
        assert b"HTTP/1.1 200 OK" in await response(stream)


async def test_the_largest_value_comes_back(make_parser: MakeParser) -> None:
    value = bytes(range(256)) * (VALUE_BYTES_MAX // 256)
    put = PUT.replace(b"Length: 5", b"Length: %d" % len(value)).removesuffix(b"hello") + value
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        await stream.send(put)
        assert b"200 OK" in await response(stream)
        await stream.send(GET)
        assert (await response(stream)).endswith(value)


async def test_an_internal_error_is_answered_and_logged_without_the_key(
    make_parser: MakeParser, caplog: pytest.LogCaptureFixture
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        server.store.instead = ZeroDivisionError("broken")
        await stream.send(PUT.replace(b"kv/a", b"kv/private"))
        answer = await response(stream)
        assert b" 500 " in answer
        assert b"broken" not in answer
        assert "ZeroDivisionError" in caplog.text
        assert "private" not in caplog.text
        server.store.instead = None
        await stream.send(PUT)
        assert b" 200 " in await response(stream)


# Hostile input.


@pytest.mark.parametrize(
    "sent, status",
    [
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", b"400"),
        (b"rubbish\r\n\r\n" * 10_000, b"400"),
        (b"GET /" + b"y" * 200_000, b"4"),
        (b"GET / HTTP/1.1\r\nX: " + b"y" * 200_000, b"4"),
        (
            b"PUT /v1/kv/a HTTP/1.1\r\nHost: n1\r\nContent-Length: %d\r\n\r\n" % (2 << 20)
            + bytes(2 << 20),
            b"413",
        ),
    ],
    ids=["tls", "rubbish", "target", "header", "body"],
)
async def test_who_is_refused_reads_why_though_it_sent_more(
    make_parser: MakeParser, sent: bytes, status: bytes
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        async with anyio.create_task_group() as both:
            both.start_soon(send_what_it_takes, stream, sent)
            answer = await until_closed(stream)
        assert answer.startswith(b"HTTP/1.1 " + status)
        assert answer.count(b"HTTP/1.1 4") == 1
        assert b"Connection: close" in answer
        assert b'"definite":true' in answer
        assert b"Huffleraft-Node: n1" in answer


async def send_what_it_takes(stream: SocketStream, sent: bytes) -> None:
    try:
        await stream.send(sent)
        await stream.send_eof()
    except (anyio.BrokenResourceError, OSError):
        pass


@pytest.mark.parametrize(
    "sent, what",
    [(b"GET / HT", b"head"), (PUT[:-2], b"body"), (PUT + GET[:5], b"head")],
    ids=["head", "body", "second head"],
)
async def test_half_a_request_is_given_up_with_an_answer(
    make_parser: MakeParser, sent: bytes, what: bytes
) -> None:
    async with open_server(HASTY, make_parser) as server:
        with anyio.fail_after(5):
            answer = await server.ask(sent)
        assert b"HTTP/1.1 408 Request Timeout" in answer
        assert b"the request's " + what in answer


async def test_single_bytes_do_not_move_a_deadline(make_parser: MakeParser) -> None:
    async with open_server(HASTY, make_parser) as server, await server.connect() as stream:
        with anyio.fail_after(5):
            async with anyio.create_task_group() as both:
                both.start_soon(drip, stream)
                answer = await until_closed(stream)
                both.cancel_scope.cancel()
        assert answer.startswith(b"HTTP/1.1 408")


async def drip(stream: SocketStream) -> None:
    """A byte of a head at a time, always within any deadline for one read."""
    await stream.send(b"GET / HTTP/1.1\r\nX: ")
    try:
        while True:
            await stream.send(b"y")
            await anyio.sleep(HASTY.head_timeout / 10)
    except (anyio.BrokenResourceError, OSError):
        pass


def a_connection(
    stream: object,
    settings: HttpSettings,
    make_parser: MakeParser,
    store: SingleNodeStore | None = None,
    budgets: MemoryBudgets | None = None,
) -> Connection:
    """A connection by *stream*, which no listener accepted."""
    return Connection(
        cast("ByteStream", stream),
        router=Router(store or SingleNodeStore()),
        settings=settings,
        budgets=budgets or MemoryBudgets(settings),
        make_parser=make_parser,
    )


class SingleBytes:
    """A stream on which there is always one byte more."""

    def __init__(self) -> None:
        self.reads = 0

    async def receive(self, _most: int) -> bytes:
        await anyio.lowlevel.checkpoint()
        self.reads += 1
        return b"x"


@pytest.mark.parametrize(
    "sent",
    [b"GET / HTTP/1.1\r\nX: ", PUT.replace(b": 5", b": 99")],
    ids=["head", "body"],
)
async def test_who_sends_single_bytes_is_left_unread_for_a_while(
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


class Dripping(SingleBytes):
    """One that ends once a byte was read after the answer."""

    answer = b""

    async def send(self, item: bytes) -> None:
        self.answer, self.reads = item, 0

    async def send_eof(self) -> None:
        pass

    async def receive(self, _most: int) -> bytes:
        if self.answer and self.reads:
            raise anyio.EndOfStream
        return await super().receive(_most)


async def test_who_is_too_slow_is_heard_out_so_that_no_reset_takes_the_answer(
    make_parser: MakeParser,
) -> None:
    stream = Dripping()
    slow = a_connection(stream, HttpSettings(small_read_pause=3_600), make_parser)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(slow.serve_http, b"GET / HTTP/1.1\r\nX: ")
        await anyio.wait_all_tasks_blocked()
        slow.cancel()
    assert stream.answer.startswith(b"HTTP/1.1 408")
    assert stream.reads


async def test_a_request_that_comes_byte_by_byte_is_answered(make_parser: MakeParser) -> None:
    settings = HttpSettings(small_read_pause=0.001)
    async with open_server(settings, make_parser) as server, await server.connect() as stream:
        for byte in PUT:
            await stream.send(bytes([byte]))
            await anyio.lowlevel.checkpoint()
        assert b"200 OK" in await response(stream)
        await stream.send(GET)
        assert (await response(stream)).endswith(b"hello")


@pytest.mark.parametrize("sent", [b"", MAGIC[:2]])
async def test_who_says_nothing_is_closed(make_parser: MakeParser, sent: bytes) -> None:
    async with open_server(HASTY, make_parser) as server, await server.connect() as stream:
        if sent:
            await stream.send(sent)
        with anyio.fail_after(5):
            assert await until_closed(stream) == b""
        assert server.peers == []


async def test_an_idle_client_is_closed_without_an_answer(make_parser: MakeParser) -> None:
    async with open_server(HASTY, make_parser) as server, await server.connect() as stream:
        await stream.send(PUT)
        assert b"200 OK" in await response(stream)
        with anyio.fail_after(5):
            assert await until_closed(stream) == b""
        assert server.listener.clients == 0


async def test_who_takes_no_answer_is_closed(make_parser: MakeParser) -> None:
    async with open_server(HASTY, make_parser) as server, await server.connect() as stream:
        await server.store.set("a", bytes(VALUE_BYTES_MAX))
        with anyio.fail_after(10):
            await stream.send(GET * 20)  # 20 MiB, more than any buffer between the two
            while server.listener.clients == 0:
                await anyio.lowlevel.checkpoint()
            while server.listener.clients:
                await anyio.lowlevel.checkpoint()


class Stuck:
    """A stream that takes the beginning of what is sent first, and all that comes later.

    The system says of *connection* how much of it is still to be taken.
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


async def test_no_other_answer_begins_inside_one_that_was_cut_off(make_parser: MakeParser) -> None:
    stuck = Stuck()
    slow = a_connection(stuck, HttpSettings(), make_parser)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(slow.serve_http, PUT + GET[:5])
        await anyio.wait_all_tasks_blocked()
        slow.cancel()
    assert stuck.taken == [b"HTTP/1.1 200 OK"]


class Slow(SingleNodeStore):
    """A client, and its store: while it takes a large answer, the next read's time runs out."""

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


async def test_the_time_that_a_client_takes_for_answers_is_not_that_of_its_next_reads(
    make_parser: MakeParser,
) -> None:
    slow = Slow()
    await slow.set("a", bytes(100_000))

    await a_connection(slow, HttpSettings(), make_parser, slow).serve_http(GET * 3)

    assert slow.taken.count(b"HTTP/1.1 200 OK") == 3


async def test_who_takes_nothing_of_a_large_answer_gives_way_to_who_waits_for_memory(
    make_parser: MakeParser,
) -> None:
    settings, store = HttpSettings(responses_bytes=1, send_timeout=3_600), SingleNodeStore()
    budgets = MemoryBudgets(settings)
    await store.set("a", bytes(VALUE_BYTES_MAX))
    near, far = socket.socketpair()
    with near, far:
        for _ in range(2):
            near.send(b"a part of the answer")
        slow = a_connection(Stuck(near), settings, make_parser, store, budgets)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(slow.serve_http, GET)
            await anyio.wait_all_tasks_blocked()
            now = time.monotonic()
            assert not slow.is_overdue(now)
            assert not slow.is_overdue(now + 100)  # nobody waits
            tasks.start_soon(budgets.responses.acquire, 1)
            await anyio.wait_all_tasks_blocked()
            far.recv(20)
            assert not slow.is_overdue(now + 200)  # it has taken something
            assert not slow.is_overdue(now + 204)
            assert slow.is_overdue(now + 206)
            slow.cancel()


# The end.


async def test_a_stop_gives_the_answer_under_way_and_closes(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server:
        idle, midway = await server.connect(), await server.connect()
        async with idle, midway:
            await idle.send(PUT)
            await response(idle)
            await midway.send(PUT[:-1])
            while server.listener.clients < 2:
                await anyio.lowlevel.checkpoint()
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(server.listener.stop, 5.0)
                assert await until_closed(idle) == b""
                await midway.send(PUT[-1:])
                answer = await until_closed(midway)
            assert b"200 OK" in answer
            assert b"Connection: close" in answer
        with pytest.raises(OSError):
            await server.connect()


async def test_a_stop_cuts_off_who_does_not_end(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        await stream.send(PUT[:-1])
        while not server.listener.clients:
            await anyio.lowlevel.checkpoint()
        with anyio.fail_after(5):
            await server.listener.stop(0.05)
            assert await until_closed(stream) == b""


async def test_only_a_port_beyond_this_machine_warns(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.WARNING):
        async with await anyio.create_tcp_listener(local_host="127.0.0.1") as near:
            _warn_if_open(near.listeners[0])  # type: ignore[arg-type]  # TCP listeners all
        assert caplog.messages == []
        async with await anyio.create_tcp_listener(local_host="0.0.0.0") as far:
            _warn_if_open(far.listeners[0])  # type: ignore[arg-type]
        (message,) = caplog.messages
        assert "without TLS" in message
