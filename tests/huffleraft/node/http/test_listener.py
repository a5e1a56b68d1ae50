"""The listener on real sockets: peers and clients, timeouts, and stopping."""

import anyio
import pytest
from anyio.abc import SocketStream

from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from huffleraft.node.runtime.peers.frames import MAGIC
from tests.huffleraft.node.http.server import BROKEN, open_server, read_response, until_closed

pytestmark = pytest.mark.anyio

SHORT_TIMEOUTS = HttpSettings(
    head_timeout=0.2, body_timeout=0.2, send_timeout=0.2, idle_timeout=0.2, linger=0.2
)
"""Timeouts that are short enough for a test to wait for."""

PUT = b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nhello"
GET = b"GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n"
LAST = b"GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"


# Peers and clients.


async def test_a_connection_serves_many_requests(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        for number in range(3):
            await stream.send(PUT)
            assert b'{"index":%d,' % (number + 1) in await read_response(stream)
        await stream.send(GET)
        assert (await read_response(stream)).endswith(b"hello")


async def test_pipelined_requests_get_their_responses_in_order(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server:
        responses = await server.ask(PUT + GET + PUT + LAST)
        assert responses.count(b"HTTP/1.1 200 OK") == 4
        first, value, second, live = (
            responses.index(part) for part in (b'"index":1', b"hello", b'"index":2', b'"live"')
        )
        assert first < value < second < live


async def test_the_first_bytes_distinguish_a_peer_from_a_client(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server:
        assert await server.ask(MAGIC + b"and more") == b"hello, peer"
        assert server.peers == [MAGIC + b"and more"]
        assert b"HTTP/1.1 200" in await server.ask(LAST)


async def test_an_error_in_one_peers_connection_closes_no_other(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with open_server() as server, await server.connect() as client:
        assert await server.ask(MAGIC + BROKEN) == b""
        assert [record.message for record in caplog.records] == [
            "closing a connection after an internal error"
        ]
        await client.send(LAST)
        assert b"HTTP/1.1 200" in await until_closed(client)


async def test_a_peers_handshake_is_recognized_even_in_pieces(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        for byte in MAGIC:
            await stream.send(bytes([byte]))
            await anyio.lowlevel.checkpoint()
        assert await until_closed(stream) == b"hello, peer"
        assert server.peers[0].startswith(MAGIC)


async def test_a_client_that_half_closes_after_its_request_gets_the_response(
    make_parser: MakeParser,
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        await stream.send(GET)
        await stream.send_eof()
        assert b"404" in await until_closed(stream)


async def test_a_client_that_expects_100_continue_gets_it(make_parser: MakeParser) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        start, _, body = PUT.partition(b"\r\n\r\n")
        await stream.send(start + b"\r\nExpect: 100-continue\r\n\r\n")
        assert await read_response(stream) == b"HTTP/1.1 100 Continue\r\n\r\n"
        await stream.send(body)
        assert b"HTTP/1.1 200 OK" in await read_response(stream)


async def test_the_largest_value_comes_back(make_parser: MakeParser) -> None:
    value = bytes(range(256)) * (VALUE_BYTES_MAX // 256)
    put = PUT.replace(b"Length: 5", b"Length: %d" % len(value)).removesuffix(b"hello") + value
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        await stream.send(put)
        assert b"200 OK" in await read_response(stream)
        await stream.send(GET)
        assert (await read_response(stream)).endswith(value)


async def test_an_internal_error_gets_500_and_is_logged_without_the_key(
    make_parser: MakeParser, caplog: pytest.LogCaptureFixture
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        server.store.error = ZeroDivisionError("broken")
        await stream.send(PUT.replace(b"kv/a", b"kv/private"))
        response = await read_response(stream)
        assert b" 500 " in response
        assert b"broken" not in response
        assert "ZeroDivisionError" in caplog.text
        assert "private" not in caplog.text
        server.store.error = None
        await stream.send(PUT)
        assert b" 200 " in await read_response(stream)


# Hostile input.


@pytest.mark.parametrize(
    "sent, status",
    [
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", b"400"),
        (b"rubbish\r\n\r\n" * 10_000, b"400"),
        (b"GET /" + b"y" * 200_000, b"4"),
        (b"GET / HTTP/1.1\r\nX: " + b"y" * 200_000, b"4"),
        (
            b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % (2 << 20)
            + bytes(2 << 20),
            b"413",
        ),
    ],
    ids=["tls", "rubbish", "target", "header", "body"],
)
async def test_a_refused_client_can_read_the_reason_although_it_sent_more(
    make_parser: MakeParser, sent: bytes, status: bytes
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        async with anyio.create_task_group() as both:
            both.start_soon(try_to_send, stream, sent)
            response = await until_closed(stream)
        assert response.startswith(b"HTTP/1.1 " + status)
        assert response.count(b"HTTP/1.1 4") == 1
        assert b"Connection: close" in response
        assert b'"definite":true' in response
        assert b"Huffleraft-Node: n1" in response


async def try_to_send(stream: SocketStream, sent: bytes) -> None:
    try:
        await stream.send(sent)
        await stream.send_eof()
    except (anyio.BrokenResourceError, OSError):
        pass


@pytest.mark.long
@pytest.mark.parametrize(
    "sent, part",
    [(b"GET / HT", b"head"), (PUT[:-2], b"body"), (PUT + GET[:5], b"head")],
    ids=["head", "body", "second head"],
)
async def test_an_incomplete_request_times_out_with_408(
    make_parser: MakeParser, sent: bytes, part: bytes
) -> None:
    async with open_server(SHORT_TIMEOUTS, make_parser) as server:
        with anyio.fail_after(5):
            response = await server.ask(sent)
        assert b"HTTP/1.1 408 Request Timeout" in response
        assert b"the request's " + part in response


@pytest.mark.long
async def test_single_bytes_do_not_extend_a_deadline(make_parser: MakeParser) -> None:
    async with open_server(SHORT_TIMEOUTS, make_parser) as server, await server.connect() as stream:
        with anyio.fail_after(5):
            async with anyio.create_task_group() as both:
                both.start_soon(drip, stream)
                response = await until_closed(stream)
                both.cancel_scope.cancel()
        assert response.startswith(b"HTTP/1.1 408")


async def drip(stream: SocketStream) -> None:
    """Send a head one byte at a time, fast enough that no single read would time out."""
    await stream.send(b"GET / HTTP/1.1\r\nX: ")
    try:
        while True:
            await stream.send(b"y")
            await anyio.sleep(SHORT_TIMEOUTS.head_timeout / 10)
    except (anyio.BrokenResourceError, OSError):
        pass


async def test_a_request_that_arrives_byte_by_byte_is_served(make_parser: MakeParser) -> None:
    settings = HttpSettings(small_read_pause=0.001)
    async with open_server(settings, make_parser) as server, await server.connect() as stream:
        for byte in PUT:
            await stream.send(bytes([byte]))
            await anyio.lowlevel.checkpoint()
        assert b"200 OK" in await read_response(stream)
        await stream.send(GET)
        assert (await read_response(stream)).endswith(b"hello")


@pytest.mark.long
@pytest.mark.parametrize("sent", [b"", MAGIC[:2]])
async def test_a_silent_connection_is_closed(make_parser: MakeParser, sent: bytes) -> None:
    async with open_server(SHORT_TIMEOUTS, make_parser) as server, await server.connect() as stream:
        if sent:
            await stream.send(sent)
        with anyio.fail_after(5):
            assert await until_closed(stream) == b""
        assert server.peers == []


@pytest.mark.long
async def test_an_idle_client_is_closed_without_a_response(make_parser: MakeParser) -> None:
    async with open_server(SHORT_TIMEOUTS, make_parser) as server, await server.connect() as stream:
        await stream.send(PUT)
        assert b"200 OK" in await read_response(stream)
        with anyio.fail_after(5):
            assert await until_closed(stream) == b""
        assert server.listener.clients == 0


@pytest.mark.long
async def test_a_client_that_reads_no_response_is_closed(make_parser: MakeParser) -> None:
    async with open_server(SHORT_TIMEOUTS, make_parser) as server:
        # Connect only afterwards, or the server may close the connection for being idle.
        await server.store.set("a", bytes(VALUE_BYTES_MAX))
        async with await server.connect() as stream:
            with anyio.fail_after(30):
                await stream.send(GET * 20)  # 20 MiB, more than any buffer between the two
                while server.listener.clients == 0:
                    await anyio.lowlevel.checkpoint()
                while server.listener.clients:
                    await anyio.lowlevel.checkpoint()


# Stopping.


async def test_a_stop_finishes_the_request_in_flight_and_then_closes(
    make_parser: MakeParser,
) -> None:
    async with open_server(make_parser=make_parser) as server:
        idle, midway = await server.connect(), await server.connect()
        async with idle, midway:
            await idle.send(PUT)
            await read_response(idle)
            await midway.send(PUT[:-1])
            while server.listener.clients < 2:
                await anyio.lowlevel.checkpoint()
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(server.listener.stop, 5.0)
                assert await until_closed(idle) == b""
                await midway.send(PUT[-1:])
                response = await until_closed(midway)
            assert b"200 OK" in response
            assert b"Connection: close" in response
        with pytest.raises(OSError):
            await server.connect()


async def test_a_stop_cuts_off_a_client_that_does_not_finish_its_request(
    make_parser: MakeParser,
) -> None:
    async with open_server(make_parser=make_parser) as server, await server.connect() as stream:
        await stream.send(PUT[:-1])
        while not server.listener.clients:
            await anyio.lowlevel.checkpoint()
        with anyio.fail_after(5):
            await server.listener.stop(0.05)
            assert await until_closed(stream) == b""
