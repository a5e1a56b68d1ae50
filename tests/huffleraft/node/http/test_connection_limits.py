"""The limit on client connections, and which connection is closed to make room."""

import os
import resource
import socket
from contextlib import AsyncExitStack

import anyio
import pytest

from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server import connection, listener
from huffleraft.node.http.server.connection import Connection, Rank
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.runtime.peers.frames import MAGIC
from tests.huffleraft.node.http.server import open_server, read_response, until_closed
from tests.huffleraft.node.runtime.harness import TIMEOUT

pytestmark = pytest.mark.anyio

PUT = b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nhello"
GET = b"GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n"
LAST = b"GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"


async def test_if_all_clients_are_busy_one_more_gets_503_but_a_peer_still_connects(
    make_parser: MakeParser,
) -> None:
    settings = HttpSettings(connections=1)
    async with open_server(settings, make_parser) as server, await server.connect() as busy:
        await busy.send(PUT[:-1])
        while not server.listener.clients:
            await anyio.lowlevel.checkpoint()
        response = await server.ask(PUT)
        assert response.startswith(b"HTTP/1.1 503")
        assert b"too-many-connections" in response
        assert b"Retry-After: 1\r\n" in response
        for head_request in (GET.replace(b"GET", b"HEAD"), b"HEAD /"):
            assert (await server.ask(head_request)).endswith(b"\r\n\r\n")
        assert await server.ask(MAGIC) == b"hello, peer"
        await busy.send(PUT[-1:])
        assert b"200 OK" in await read_response(busy)


async def test_the_idle_client_with_the_fewest_requests_is_closed_for_a_new_one() -> None:
    async with open_server(HttpSettings(connections=2)) as server:
        often, once = await server.connect(), await server.connect()
        async with often, once:
            for stream in (often, often, once):
                await stream.send(PUT)
                await read_response(stream)
            assert b"200 OK" in await server.ask(LAST)
            assert await until_closed(once) == b""
            await often.send(GET)
            assert (await read_response(often)).endswith(b"hello")


async def test_a_silent_connection_is_closed_for_a_client_with_a_request(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connection, "_GRACE", 0.05)
    settings = HttpSettings(connections=1, unidentified=1, idle_timeout=3_600)
    async with open_server(settings) as server:
        first, second = await server.connect(), await server.connect()
        async with first, second:
            assert b"200 OK" in await server.ask(LAST)
            assert await until_closed(first) == b""


async def test_a_client_does_not_evict_a_connection_that_may_be_a_peers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connection, "_GRACE", -1)  # so that a silent one could be closed at once
    async with open_server(HttpSettings(connections=1)) as server:
        idle, peer = await server.connect(), await server.connect()
        async with idle, peer:
            await idle.send(PUT)
            await read_response(idle)
            while not server.listener._unidentified:
                await anyio.lowlevel.checkpoint()
            assert b"200 OK" in await server.ask(LAST)
            await peer.send(MAGIC)
            assert await until_closed(peer) == b"hello, peer"
            assert await until_closed(idle) == b""


async def test_one_ranking_of_the_clients_serves_many_new_connections(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    rank, ranked = Connection.rank, list[Connection]()

    def counted(one: Connection, now: float) -> Rank | None:
        ranked.append(one)
        return rank(one, now)

    monkeypatch.setattr(Connection, "rank", counted)
    monkeypatch.setattr(listener, "_SWEEP_MAX", 3_600)  # a sweep would cause another ranking
    settings = HttpSettings(
        connections=30,
        head_timeout=1e5,
        body_timeout=1e5,
        send_timeout=1e5,
        idle_timeout=1e5,
        linger=1e5,
    )
    async with open_server(settings) as server, AsyncExitStack() as stack:
        for _ in range(50):
            stream = await stack.enter_async_context(await server.connect())
            await stream.send(PUT)
            assert b"200 OK" in await read_response(stream)
        assert 0 < len(ranked) <= 2 * 30  # each once, and again before it is closed


async def test_after_a_sweep_the_clients_are_ranked_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(listener, "_RERANK_DELAY_FACTOR", 1e12)
    async with open_server(HttpSettings(connections=1, linger=0.1)) as server:
        first, second = await server.connect(), await server.connect()
        async with first, second:
            for stream in (first, second):
                await stream.send(PUT)
                assert b"200 OK" in await read_response(stream)
            with anyio.fail_after(TIMEOUT):
                while b"200 OK" not in await server.ask(LAST):
                    pass


@pytest.mark.long
async def test_many_concurrent_clients_are_served() -> None:
    responses: list[bytes] = []
    async with open_server() as server, anyio.create_task_group() as clients:

        async def one() -> None:
            responses.append(await server.ask(LAST))

        for _ in range(200):
            clients.start_soon(one)
    assert [b"200 OK" in response for response in responses] == [True] * 200


async def test_without_a_free_descriptor_an_idle_client_is_closed(monkeypatch) -> None:
    monkeypatch.setattr("huffleraft.system.spare_descriptors._COUNT", 0)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    async with open_server() as server, await server.connect() as idle:
        await idle.send(PUT)
        await read_response(idle)
        free = os.dup(0)
        os.close(free)
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (free + 1, hard))
            with socket.create_connection(("127.0.0.1", server.port)) as last:
                last.sendall(LAST)
                await anyio.wait_readable(last)
                assert b"200 OK" in last.recv(1_000)
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        assert await until_closed(idle) == b""


@pytest.mark.long
async def test_many_expired_connections_are_not_all_closed_in_one_loop_iteration() -> None:
    async with open_server() as server, AsyncExitStack() as stack:
        waiting = server.listener._unidentified
        for _ in range(300):
            await stack.enter_async_context(await server.connect())
        while len(waiting) < 300:
            await anyio.lowlevel.checkpoint()
        for one in waiting:
            one._deadline.timeout = -1.0
        most = 0
        while waiting:
            before = len(waiting)
            await anyio.lowlevel.checkpoint()
            most = max(most, before - len(waiting))
    assert 0 < most <= 2 * listener._CANCEL_BATCH


@pytest.mark.parametrize("waiting", ["_unidentified", "_clients"])
async def test_connections_are_closed_in_the_order_of_their_arrival(
    waiting: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    arrived, closed = [], []

    def record(self: Connection) -> None:
        closed.append(self)

    async with open_server() as server, AsyncExitStack() as stack:
        for _ in range(20):
            stream = await stack.enter_async_context(await server.connect())
            if waiting == "_clients":
                await stream.send(PUT[:-1])
            while not (new := set(getattr(server.listener, waiting)).difference(arrived)):
                await anyio.lowlevel.checkpoint()
            arrived += new
        monkeypatch.setattr(Connection, "close_after_response", record)
        server.listener.close_after_responses()
        assert closed == arrived
