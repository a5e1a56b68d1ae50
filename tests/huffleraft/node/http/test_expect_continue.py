"""With `Expect: 100-continue`, a client need not send a body if the head decides the response."""

from collections.abc import AsyncIterator

import pytest

from huffleraft.errors import NotLeader
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from huffleraft.node.wire import Member
from tests.huffleraft.node.http.server import Server, open_server, read_response

pytestmark = pytest.mark.anyio

CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"

WITH_A_BODY = [
    ("PUT", "/v1/kv/a%2Fb"),
    ("POST", "/v1/cas/a"),
    ("POST", "/v1/members"),
    ("POST", "/v1/leader/transfer"),
]


@pytest.fixture
async def server(make_parser: MakeParser) -> AsyncIterator[Server]:
    async with open_server(make_parser=make_parser) as opened:
        yield opened


async def send_head(server: Server, method: str, target: str, *lines: str) -> bytes:
    """Send only the head, and return the first response."""
    framing = lines or ("Transfer-Encoding: chunked",)
    head = [
        f"{method} {target} HTTP/1.1",
        "Host: localhost",
        "Expect: 100-continue",
        *framing,
        "",
        "",
    ]
    async with await server.connect() as stream:
        await stream.send("\r\n".join(head).encode())
        return await read_response(stream)


def make_follower(server: Server) -> None:
    """Make n2 the leader."""
    members = server.store.membership
    members.members["n2"] = Member("n2", "10.0.0.2:7000", "voter")
    members.leader = "n2"


@pytest.mark.long
@pytest.mark.parametrize("method, target", WITH_A_BODY)
async def test_a_chunked_body_is_requested_only_by_a_node_that_can_handle_it(
    server: Server, method: str, target: str
) -> None:
    assert await send_head(server, method, target) == CONTINUE
    make_follower(server)
    redirect = await send_head(server, method, f"{target}?timeout=1")
    assert redirect.startswith(b"HTTP/1.1 307 ")
    assert f"\r\nLocation: http://10.0.0.2:7000{target}?timeout=1\r\n".encode() in redirect
    assert b"\r\nConnection: close\r\n" in redirect
    assert await send_head(server, method, f"{target}?leader=forward") == CONTINUE
    server.store.forwards_by_default = True
    assert await send_head(server, method, target) == CONTINUE
    assert (await send_head(server, method, f"{target}?leader=redirect")).startswith(
        b"HTTP/1.1 307 "
    )
    server.store.membership.leader = None
    for query in ("", "?leader=forward"):
        no_leader = await send_head(server, method, target + query)
        assert no_leader.startswith(b"HTTP/1.1 503 ")
        assert b'"code":"no-leader"' in no_leader


@pytest.mark.long
@pytest.mark.parametrize(
    "method, target, lines, status",
    [
        ("PUT", "/v1/nothing", (), 404),
        ("POST", "/v1/kv/a", (), 405),
        ("PUT", "/v1/cas/a", (), 405),
        ("PUT", "/v1/kv/%zz", (), 400),
        ("PUT", "/v1/kv/a?consistency=stale", (), 400),
        ("POST", "/v1/members?timeout=0", (), 400),
        ("PUT", "/v1/kv/a", ("Transfer-Encoding: chunked", "If-None-Match: 1"), 400),
        ("PUT", "/v1/kv/a", ("Transfer-Encoding: chunked", "Huffleraft-Session: 1"), 400),
        ("PUT", "/v1/kv/a", (f"Content-Length: {VALUE_BYTES_MAX + 1}",), 413),
        # These ignore the body.
        ("GET", "/v1/kv/a", (), 404),
        ("DELETE", "/v1/kv/a", (), 204),
        ("POST", "/v1/sessions", (), 201),
    ],
)
async def test_a_request_that_its_head_decides_gets_the_final_response_at_once(
    server: Server, method: str, target: str, lines: tuple[str, ...], status: int
) -> None:
    make_follower(server)
    response = await send_head(server, method, target, *lines)
    assert response.startswith(b"HTTP/1.1 %d " % status)
    assert b"\r\nConnection: close\r\n" in response


@pytest.mark.parametrize("method, target", WITH_A_BODY)
async def test_a_body_of_known_length_gets_100_continue_on_a_follower(
    server: Server, method: str, target: str
) -> None:
    make_follower(server)
    assert await send_head(server, method, target, "Content-Length: 1") == CONTINUE


async def test_a_request_for_the_node_itself_gets_100_continue_on_a_follower(
    server: Server,
) -> None:
    make_follower(server)
    assert await send_head(server, "PUT", "/v1/log-level") == CONTINUE


async def test_a_client_that_sends_the_body_anyway_can_still_read_the_response(
    server: Server,
) -> None:
    make_follower(server)
    server.store.error = NotLeader("n2", "10.0.0.2:7000")  # if the body arrives with the head
    head = "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n"
    async with await server.connect() as stream:
        await stream.send(f"{head}Expect: 100-continue\r\n\r\n".encode())
        await stream.send(b"%x\r\n%b\r\n0\r\n\r\n" % (VALUE_BYTES_MAX, bytes(VALUE_BYTES_MAX)))
        assert (await read_response(stream)).startswith(b"HTTP/1.1 307 ")
    assert server.store.applied == 0
