"""Who may not ask is told so at the end of the head, and what follows is not read."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from huffleraft.http.access_file import revoke
from huffleraft.http.server.parsers import MakeParser
from huffleraft.kv.limits import VALUE_BYTES_MAX
from tests.huffleraft.http.callers import Callers
from tests.huffleraft.http.server import Server, open_server, response

pytestmark = pytest.mark.anyio


@pytest.fixture
def callers(tmp_path: Path) -> Callers:
    return Callers(tmp_path)


@pytest.fixture
async def server(callers: Callers, make_parser: MakeParser) -> AsyncIterator[Server]:
    async with open_server(make_parser=make_parser, access=callers.access) as opened:
        yield opened


def request(asked: str, *lines: str) -> bytes:
    return "\r\n".join([f"{asked} HTTP/1.1", "Host: n1", *lines, "", ""]).encode("latin-1")


def shown(token: str) -> str:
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
        (shown("x" * 10_240),),
        (shown("réader.x"),),
    ],
)
async def test_a_stranger_is_refused_before_a_body_is_sent(
    server: Server, lines: tuple[str, ...]
) -> None:
    async with await server.connect() as stream:
        await stream.send(request("PUT /v1/kv/a", *lines))
        answer = await response(stream)

    assert answer.startswith(b"HTTP/1.1 401 ")
    assert b'\r\nWWW-Authenticate: Bearer realm="huffleraft"' in answer
    assert b"\r\nConnection: close\r\n" in answer
    assert b'"code":"unauthenticated","definite":true' in answer
    assert server.store.applied == 0


async def test_a_refused_head_is_answered_without_a_body(server: Server) -> None:
    answer = await server.ask(request("HEAD /v1/kv/a"))

    assert answer.startswith(b"HTTP/1.1 401 ")
    assert answer.endswith(b"\r\n\r\n")


async def test_what_came_before_is_answered_and_nothing_after(
    server: Server, callers: Callers
) -> None:
    writer, app = shown(callers.tokens["writer"]), shown(callers.tokens["app"])
    put = request("PUT /v1/kv/a", writer, "Content-Length: 1") + b"1"

    answers = await server.ask(put + request("GET /v1/kv/a", app) + put)

    assert answers.count(b"HTTP/1.1 ") == 2
    assert answers.startswith(b"HTTP/1.1 200 ")
    assert b"HTTP/1.1 403 " in answers
    assert b'"code":"forbidden"' in answers
    assert server.store.applied == 1


async def test_who_may_is_asked_for_the_body_as_ever(server: Server, callers: Callers) -> None:
    lines = (shown(callers.tokens["app"]), "Content-Length: 1", "Expect: 100-continue")
    async with await server.connect() as stream:
        await stream.send(request("PUT /v1/kv/app%2Fa", *lines))
        assert await response(stream) == b"HTTP/1.1 100 Continue\r\n\r\n"
        await stream.send(b"1")
        assert (await response(stream)).startswith(b"HTTP/1.1 200 ")


async def test_a_revoked_token_ends_on_a_connection_that_stands(
    server: Server, callers: Callers
) -> None:
    get = request("GET /v1/kv?limit=1", shown(callers.tokens["reader"]))
    async with await server.connect() as stream:
        await stream.send(get)
        assert (await response(stream)).startswith(b"HTTP/1.1 200 ")
        revoke(callers.file, "reader")
        callers.access.reload()
        await stream.send(get)
        assert (await response(stream)).startswith(b"HTTP/1.1 401 ")


async def test_refusals_are_counted_and_not_logged(
    server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    for _ in range(3):
        await server.ask(request("GET /v1/kv/a", shown("reader.secret")))

    metrics = await server.ask(request("GET /metrics", "Connection: close"))

    assert b'huffleraft_http_requests_total{operation="other",status="401"} 3.0' in metrics
    assert caplog.messages == []
