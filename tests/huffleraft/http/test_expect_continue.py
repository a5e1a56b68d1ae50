"""Who asks for leave to send a body is spared it where the head has decided already."""

from collections.abc import AsyncIterator

import pytest

from huffleraft.errors import NotLeader
from huffleraft.http.server.parsers import MakeParser
from huffleraft.kv.limits import VALUE_BYTES_MAX
from huffleraft.service.results import Member
from tests.huffleraft.http.server import Server, open_server, response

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


async def told(server: Server, method: str, target: str, *lines: str) -> bytes:
    """What comes before any body was sent."""
    framing = lines or ("Transfer-Encoding: chunked",)
    head = [f"{method} {target} HTTP/1.1", "Host: n1", "Expect: 100-continue", *framing, "", ""]
    async with await server.connect() as stream:
        await stream.send("\r\n".join(head).encode())
        return await response(stream)


def follow(server: Server) -> None:
    """Let n2 lead."""
    members = server.store.membership
    members.members["n2"] = Member("n2", "10.0.0.2:7000", "voter")
    members.leader = "n2"


@pytest.mark.long
@pytest.mark.parametrize("method, target", WITH_A_BODY)
async def test_a_body_goes_to_who_can_take_it(server: Server, method: str, target: str) -> None:
    assert await told(server, method, target) == CONTINUE
    follow(server)
    redirect = await told(server, method, f"{target}?timeout=1")
    assert redirect.startswith(b"HTTP/1.1 307 ")
    assert f"\r\nLocation: http://10.0.0.2:7000{target}?timeout=1\r\n".encode() in redirect
    assert b"\r\nConnection: close\r\n" in redirect
    assert await told(server, method, f"{target}?leader=forward") == CONTINUE
    server.store.forwards_unasked = True
    assert await told(server, method, target) == CONTINUE
    assert (await told(server, method, f"{target}?leader=redirect")).startswith(b"HTTP/1.1 307 ")
    server.store.membership.leader = None
    for query in ("", "?leader=forward"):
        nobody = await told(server, method, target + query)
        assert nobody.startswith(b"HTTP/1.1 503 ")
        assert b'"code":"no-leader"' in nobody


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
        # No body has a say in these.
        ("GET", "/v1/kv/a", (), 404),
        ("DELETE", "/v1/kv/a", (), 204),
        ("POST", "/v1/sessions", (), 201),
    ],
)
async def test_what_the_head_decides_is_answered_at_once(
    server: Server, method: str, target: str, lines: tuple[str, ...], status: int
) -> None:
    follow(server)
    answer = await told(server, method, target, *lines)
    assert answer.startswith(b"HTTP/1.1 %d " % status)
    assert b"\r\nConnection: close\r\n" in answer


@pytest.mark.parametrize("method, target", WITH_A_BODY)
async def test_a_body_of_known_length_is_let_in_whoever_leads(
    server: Server, method: str, target: str
) -> None:
    follow(server)
    assert await told(server, method, target, "Content-Length: 1") == CONTINUE


async def test_a_node_takes_what_is_for_itself_whoever_leads(server: Server) -> None:
    follow(server)
    assert await told(server, "PUT", "/v1/log-level") == CONTINUE


async def test_who_sends_the_body_all_the_same_reads_the_answer(server: Server) -> None:
    follow(server)
    server.store.instead = NotLeader("n2", "10.0.0.2:7000")  # where the body came with the head
    head = "PUT /v1/kv/a HTTP/1.1\r\nHost: n1\r\nTransfer-Encoding: chunked\r\n"
    async with await server.connect() as stream:
        await stream.send(f"{head}Expect: 100-continue\r\n\r\n".encode())
        await stream.send(b"%x\r\n%b\r\n0\r\n\r\n" % (VALUE_BYTES_MAX, bytes(VALUE_BYTES_MAX)))
        assert (await response(stream)).startswith(b"HTTP/1.1 307 ")
    assert server.store.applied == 0
