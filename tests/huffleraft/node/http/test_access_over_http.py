"""An unauthorized request is refused at the end of its head, and the rest is not read."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from huffleraft.node.http.access_file import revoke
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from tests.huffleraft.node.http.callers import Callers
from tests.huffleraft.node.http.server import Server, open_server, read_response

pytestmark = pytest.mark.anyio


@pytest.fixture
def callers(tmp_path: Path) -> Callers:
    return Callers(tmp_path)


@pytest.fixture
async def server(callers: Callers, make_parser: MakeParser) -> AsyncIterator[Server]:
    async with open_server(make_parser=make_parser, access=callers.access) as opened:
        yield opened


def request(line: str, *lines: str) -> bytes:
    return "\r\n".join([f"{line} HTTP/1.1", "Host: localhost", *lines, "", ""]).encode("latin-1")


def bearer(token: str) -> str:
    return f"Authorization: Bearer {token}"


@pytest.mark.long
@pytest.mark.parametrize(
    "lines",
    [
        ("Content-Length: 1",),
        (f"Content-Length: {VALUE_BYTES_MAX}", "Expect: 100-continue"),
        ("Transfer-Encoding: chunked", "Expect: 100-continue"),
        ("Content-Length: 0",),
        ("Authorization: Bearer reader.x", "Authorization: Bearer reader.x"),
        (bearer("x" * 10_240),),
        (bearer("réader.x"),),
    ],
)
async def test_an_unauthenticated_request_is_refused_before_its_body_is_sent(
    server: Server, lines: tuple[str, ...]
) -> None:
    async with await server.connect() as stream:
        await stream.send(request("PUT /v1/kv/a", *lines))
        response = await read_response(stream)

    assert response.startswith(b"HTTP/1.1 401 ")
    assert b'\r\nWWW-Authenticate: Bearer realm="huffleraft"' in response
    assert b"\r\nConnection: close\r\n" in response
    assert b'"code":"unauthenticated","definite":true' in response
    assert server.store.applied == 0


async def test_a_refused_head_request_gets_no_body(server: Server) -> None:
    response = await server.ask(request("HEAD /v1/kv/a"))

    assert response.startswith(b"HTTP/1.1 401 ")
    assert response.endswith(b"\r\n\r\n")


async def test_requests_before_a_refused_one_are_served_and_later_ones_are_not(
    server: Server, callers: Callers
) -> None:
    writer, app = bearer(callers.tokens["writer"]), bearer(callers.tokens["app"])
    put = request("PUT /v1/kv/a", writer, "Content-Length: 1") + b"1"

    responses = await server.ask(put + request("GET /v1/kv/a", app) + put)

    assert responses.count(b"HTTP/1.1 ") == 2
    assert responses.startswith(b"HTTP/1.1 200 ")
    assert b"HTTP/1.1 403 " in responses
    assert b'"code":"forbidden"' in responses
    assert server.store.applied == 1


async def test_an_authorized_request_gets_100_continue(server: Server, callers: Callers) -> None:
    lines = (bearer(callers.tokens["app"]), "Content-Length: 1", "Expect: 100-continue")
    async with await server.connect() as stream:
        await stream.send(request("PUT /v1/kv/app%2Fa", *lines))
        assert await read_response(stream) == b"HTTP/1.1 100 Continue\r\n\r\n"
        await stream.send(b"1")
        assert (await read_response(stream)).startswith(b"HTTP/1.1 200 ")


async def test_a_revoked_token_stops_working_on_an_open_connection(
    server: Server, callers: Callers
) -> None:
    get = request("GET /v1/kv?limit=1", bearer(callers.tokens["reader"]))
    async with await server.connect() as stream:
        await stream.send(get)
        assert (await read_response(stream)).startswith(b"HTTP/1.1 200 ")
        revoke(callers.file, "reader")
        await callers.reload()
        await stream.send(get)
        assert (await read_response(stream)).startswith(b"HTTP/1.1 401 ")


async def test_refusals_are_counted_and_not_logged(
    server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    for _ in range(3):
        await server.ask(request("GET /v1/kv/a", bearer("reader.secret")))

    metrics = await server.ask(request("GET /metrics", "Connection: close"))

    assert b'huffleraft_http_requests_total{operation="other",status="401"} 3.0' in metrics
    assert caplog.messages == []
