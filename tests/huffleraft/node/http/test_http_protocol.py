"""Parsing and encoding of HTTP: requests, their order, their limits, and refusals."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.node.http.limits import (
    CAS_BODY_BYTES_MAX,
    HEAD_BYTES_MAX,
    HEADERS_MAX,
    READ_BYTES,
    SLICE_BYTES,
)
from huffleraft.node.http.messages import Request, Response, problem_response
from huffleraft.node.http.problems import Problem, too_slow
from huffleraft.node.http.server.http_protocol import HttpProtocol, Phase
from huffleraft.node.http.server.parsers import HttptoolsParser, MakeParser
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from tests.huffleraft.node.http.h11_parser import H11Parser

GET = b"GET /v1/kv/a HTTP/1.1\r\nHost: n1\r\n\r\n"
PUT = b"PUT /v1/kv/a HTTP/1.1\r\nHost: n1\r\nContent-Length: 5\r\n\r\nhello"


def take_all(protocol: HttpProtocol) -> list[Request | Problem]:
    taken = []
    while (one := protocol.take()) is not None:
        taken.append(one)
    return taken


def parse_all(make_parser: MakeParser, *pieces: bytes) -> list[Request | Problem]:
    """Return all requests and refusals that parsing *pieces* produces."""
    protocol = HttpProtocol(make_parser)
    taken = []
    for piece in pieces:
        protocol.receive(piece)
        taken += take_all(protocol)
    return taken


def only_request(make_parser: MakeParser, *pieces: bytes) -> Request:
    (one,) = parse_all(make_parser, *pieces)
    assert isinstance(one, Request), one
    return one


def refusal(make_parser: MakeParser, *pieces: bytes) -> Problem:
    (one,) = parse_all(make_parser, *pieces)
    assert isinstance(one, Problem), one
    return one


def head(*lines: str) -> bytes:
    return "\r\n".join([*lines, "", ""]).encode("latin-1")


# Valid requests.


def test_a_request_keeps_its_parts_as_they_were_sent(make_parser: MakeParser) -> None:
    request = only_request(
        make_parser,
        head("PUT /v1/kv/a%2Fb//..?timeout=0.6&x=%20 HTTP/1.1", "HOST: n1", "Content-Length: 5")
        + b"hello",
    )
    assert request.method == "PUT"
    assert request.path == b"/v1/kv/a%2Fb//.."
    assert request.query == b"timeout=0.6&x=%20"
    assert request.target == b"/v1/kv/a%2Fb//..?timeout=0.6&x=%20"
    assert request.headers == ((b"host", b"n1"), (b"content-length", b"5"))
    assert request.body == b"hello"
    assert request.keep_alive


@pytest.mark.parametrize("size", [1, 2, 7])
def test_a_request_in_pieces_is_the_same_request(make_parser: MakeParser, size: int) -> None:
    pieces = [PUT[start : start + size] for start in range(0, len(PUT), size)]
    assert only_request(make_parser, *pieces) == only_request(make_parser, PUT)


def test_an_absolute_url_as_the_target_is_reduced_to_its_path_and_query(
    make_parser: MakeParser,
) -> None:
    request = only_request(make_parser, head("GET http://n1:80/v1/kv/a?b=c HTTP/1.1", "Host: n1"))
    assert request.target == b"/v1/kv/a?b=c"
    request = only_request(make_parser, head("GET http://n1 HTTP/1.1", "Host: n1"))
    assert request.target == b"/"


def test_a_chunked_body_is_assembled_and_its_trailers_are_dropped(make_parser: MakeParser) -> None:
    request = only_request(
        make_parser,
        head("PUT /v1/kv/a HTTP/1.1", "Host: n1", "Transfer-Encoding: chunked"),
        b"3\r\nhel\r\n",
        b"2;x=y\r\nlo\r\n0\r\nX-Trailer: t\r\n\r\n",
    )
    assert request.body == b"hello"
    assert b"x-trailer" not in dict(request.headers)


def test_pipelined_requests_are_parsed_in_order(make_parser: MakeParser) -> None:
    first, second, third = parse_all(make_parser, PUT + GET + PUT)
    assert [one.method for one in (first, second, third) if isinstance(one, Request)] == [
        "PUT",
        "GET",
        "PUT",
    ]


def test_only_one_slice_of_pipelined_requests_is_parsed_at_a_time(
    make_parser: MakeParser,
) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(GET * (READ_BYTES // len(GET)))
    protocol.take()
    assert len(protocol._requests) <= SLICE_BYTES // len(GET)
    assert len(take_all(protocol)) == READ_BYTES // len(GET) - 1


def test_an_offer_to_switch_protocols_is_ignored(make_parser: MakeParser) -> None:
    offer = head("GET /v1/kv/a HTTP/1.1", "Host: n1", "Connection: Upgrade", "Upgrade: h2c")
    first, second = parse_all(make_parser, offer + PUT)
    assert isinstance(first, Request)
    assert isinstance(second, Request)
    assert second.body == b"hello"


@pytest.mark.parametrize(
    "version, header, stays",
    [
        ("1.1", "X: y", True),
        ("1.1", "Connection: close", False),
        ("1.1", "Connection: foo, CLOSE", False),
        ("1.0", "X: y", False),
        ("1.0", "Connection: Keep-Alive", True),
    ],
)
def test_the_version_and_the_connection_header_decide_keep_alive(
    make_parser: MakeParser, version: str, header: str, stays: bool
) -> None:
    request = only_request(make_parser, head(f"GET /a HTTP/{version}", "Host: n1", header))
    assert request.keep_alive is stays


def test_nothing_is_parsed_after_a_clients_last_request(make_parser: MakeParser) -> None:
    last = head("GET /a HTTP/1.1", "Host: n1", "Connection: close")
    assert only_request(make_parser, last + GET, GET, b"\x00rubbish").path == b"/a"


# Incomplete requests.


def test_the_phase_shows_which_part_of_a_request_is_expected(make_parser: MakeParser) -> None:
    protocol = HttpProtocol(make_parser)
    seen = [protocol.phase]
    for piece in (PUT[:9], PUT[9:-2], PUT[-2:]):
        protocol.receive(piece)
        take_all(protocol)
        seen.append(protocol.phase)
    assert seen == [Phase.IDLE, Phase.HEAD, Phase.BODY, Phase.IDLE]


EXPECTING = head("PUT /v1/kv/a HTTP/1.1", "Host: n1", "Content-Length: 5", "Expect: 100-continue")


def test_a_client_that_expects_100_continue_gets_it_once(make_parser: MakeParser) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(EXPECTING)
    assert protocol.take() is None
    assert protocol.interim() == b"HTTP/1.1 100 Continue\r\n\r\n"
    assert protocol.interim() == b""
    protocol.receive(b"hello")
    request = protocol.take()
    assert isinstance(request, Request)
    assert request.body == b"hello"


def test_a_client_that_has_started_its_body_gets_no_100_continue(make_parser: MakeParser) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(EXPECTING + b"hel")
    assert protocol.take() is None
    assert protocol.interim() == b""


def test_a_body_that_would_be_refused_gets_no_100_continue(make_parser: MakeParser) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(EXPECTING.replace(b": 5", b": %d" % (VALUE_BYTES_MAX + 1)))
    refused = protocol.take()
    assert isinstance(refused, Problem)
    assert refused.status == 413
    assert protocol.interim() == b""


# Invalid requests.


@pytest.mark.parametrize(
    "sent",
    [
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",  # TLS
        b"SET a 1\r\n\r\n",
        b"GET / HTTP/1.1\r\nno colon\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: n1\r\nContent-Length: x\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: n1\r\nContent-Length: -1\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: n1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        b"PUT / HTTP/1.1\r\nHost: n1\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n",
        b"PUT / HTTP/1.1\r\nHost: n1\r\nTransfer-Encoding: gzip\r\n\r\n",
        b"PUT / HTTP/1.1\r\nHost: n1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
        b"PUT / HTTP/1.0\r\nHost: n1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        b"PUT / HTTP/1.1\r\nHost: n1\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
        b"GET / HTTP/1.1\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
        b"GET a HTTP/1.1\r\nHost: n1\r\n\r\n",
        b"OPTIONS * HTTP/1.1\r\nHost: n1\r\n\r\n",
        b"GET /\xff HTTP/1.1\r\nHost: n1\r\n\r\n",
        b"GET /a#b HTTP/1.1\r\nHost: n1\r\n\r\n",
        b"GET /v1/kv/a b HTTP/1.1\r\nHost: n1\r\n\r\n",
    ],
)
def test_an_invalid_request_is_refused_with_a_one_line_detail(
    make_parser: MakeParser, sent: bytes
) -> None:
    problem = refusal(make_parser, sent, GET)
    assert problem.status in (400, 501)
    assert problem.code in ("bad-request", "transfer-coding-unknown")
    assert problem.definite
    assert "\n" not in problem.detail


def test_an_unsupported_http_version_is_refused(make_parser: MakeParser) -> None:
    problem = refusal(make_parser, b"GET / HTTP/2.0\r\nHost: n1\r\n\r\n")
    assert problem.status in (400, 505)


def test_an_unknown_expectation_is_refused(make_parser: MakeParser) -> None:
    problem = refusal(make_parser, EXPECTING.replace(b"100-continue", b"wonders"))
    assert problem.status == 417


def test_valid_requests_before_an_invalid_one_are_still_parsed(make_parser: MakeParser) -> None:
    first, second, third = parse_all(make_parser, PUT + GET + b"\x00\x00\r\n\r\n" + GET)
    assert isinstance(first, Request)
    assert isinstance(second, Request)
    assert isinstance(third, Problem)


# Limits.


def test_a_head_up_to_the_limit_is_accepted_and_a_larger_one_is_refused(
    make_parser: MakeParser,
) -> None:
    def with_padding(size: int) -> bytes:
        return head("GET /a HTTP/1.1", "Host: n1", "X: " + "y" * size)

    only_request(make_parser, with_padding(HEAD_BYTES_MAX - 200))
    assert refusal(make_parser, with_padding(HEAD_BYTES_MAX + 1)).status in (400, 431)


@pytest.mark.parametrize("start", [b"GET /", b"GET /a HTTP/1.1\r\nHost: n1\r\nX: ", b"GET /a?"])
def test_an_endless_head_is_refused_before_it_fills_memory(
    make_parser: MakeParser, start: bytes
) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(start)
    fed = 0
    while (taken := protocol.take()) is None:
        protocol.receive(b"y" * 1024)
        fed += 1024
        assert fed <= HEAD_BYTES_MAX + 2 * SLICE_BYTES
    assert isinstance(taken, Problem)
    assert taken.status in (400, 431)


def test_too_many_headers_are_refused(make_parser: MakeParser) -> None:
    few = [f"X-{n}: y" for n in range(HEADERS_MAX - 1)]
    only_request(make_parser, head("GET /a HTTP/1.1", "Host: n1", *few))
    assert refusal(make_parser, head("GET /a HTTP/1.1", "Host: n1", *few, "Y: z")).status == 431


def test_a_content_length_above_the_limit_is_refused_before_the_body_arrives(
    make_parser: MakeParser,
) -> None:
    def announcing(size: int, path: str) -> list[Request | Problem]:
        return parse_all(
            make_parser, head(f"PUT {path} HTTP/1.1", "Host: n1", f"Content-Length: {size}")
        )

    assert announcing(VALUE_BYTES_MAX, "/v1/kv/a") == []
    (problem,) = announcing(VALUE_BYTES_MAX + 1, "/v1/kv/a")
    assert isinstance(problem, Problem)
    assert problem.status == 413
    assert str(VALUE_BYTES_MAX) in problem.detail
    assert announcing(CAS_BODY_BYTES_MAX, "/v1/cas/a") == []
    (problem,) = announcing(CAS_BODY_BYTES_MAX + 1, "/v1/cas/a")
    assert isinstance(problem, Problem)
    (problem,) = announcing(10**18, "/v1/kv/a")
    assert isinstance(problem, Problem)


def test_the_largest_value_is_accepted(make_parser: MakeParser) -> None:
    start = head("PUT /v1/kv/a HTTP/1.1", "Host: n1", f"Content-Length: {VALUE_BYTES_MAX}")
    pieces = [b"v" * READ_BYTES] * (VALUE_BYTES_MAX // READ_BYTES)
    assert len(only_request(make_parser, start, *pieces).body or b"") == VALUE_BYTES_MAX


def test_a_chunked_body_is_refused_once_it_exceeds_the_limit(make_parser: MakeParser) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(head("PUT /v1/kv/a HTTP/1.1", "Host: n1", "Transfer-Encoding: chunked"))
    fed = 0
    chunk = b"%x\r\n%b\r\n" % (READ_BYTES, b"v" * READ_BYTES)
    while (taken := protocol.take()) is None:
        protocol.receive(chunk)
        fed += READ_BYTES
        assert fed <= VALUE_BYTES_MAX + READ_BYTES
    assert isinstance(taken, Problem)
    assert taken.status == 413


@pytest.mark.parametrize(
    "endless", [b"1;" + b"e" * 1022, b"0\r\nX: " + b"t" * 1018], ids=["extension", "trailer"]
)
def test_endless_chunk_extensions_and_trailers_are_refused(
    make_parser: MakeParser, endless: bytes
) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(head("PUT /v1/kv/a HTTP/1.1", "Host: n1", "Transfer-Encoding: chunked"))
    protocol.take()
    protocol.receive(endless)
    fed = 0
    while (taken := protocol.take()) is None:
        protocol.receive(b"e" * 1024)
        fed += 1024
        assert fed <= HEAD_BYTES_MAX + 2 * SLICE_BYTES
    assert isinstance(taken, Problem)


# Responses.


def encode_response(make_parser: MakeParser, sent: bytes, response: Response) -> tuple[str, bytes]:
    protocol = HttpProtocol(make_parser)
    protocol.receive(sent)
    request = protocol.take()
    assert isinstance(request, Request)
    start, _, body = protocol.respond(request, response).partition(b"\r\n\r\n")
    return start.decode(), body


FOUND = Response(200, ((b"ETag", b'"7"'),), b"hello")


ALWAYS = "Cache-Control: no-store\r\nCross-Origin-Resource-Policy: same-origin"


def test_a_response_has_a_content_length(make_parser: MakeParser) -> None:
    assert encode_response(make_parser, GET, FOUND) == (
        f'HTTP/1.1 200 OK\r\n{ALWAYS}\r\nETag: "7"\r\nContent-Length: 5',
        b"hello",
    )


def test_a_response_to_head_equals_that_to_get_without_the_body(make_parser: MakeParser) -> None:
    start, body = encode_response(make_parser, GET.replace(b"GET", b"HEAD"), FOUND)
    assert (start, body) == (encode_response(make_parser, GET, FOUND)[0], b"")


@pytest.mark.parametrize(
    "sent",
    [
        head("HEAD /a HTTP/1.1"),
        head("HEAD /a HTTP/1.1", "Host: n1", "no colon"),
        head("HEAD a HTTP/1.1", "Host: n1"),
        head("HEAD /a HTTP/2.0", "Host: n1"),
        head("HEAD /a HTTP/1.1", "Host: n1", "Expect: wonders"),
        head("HEAD /a HTTP/1.1", "Host: n1", f"Content-Length: {VALUE_BYTES_MAX + 1}"),
        head("HEAD /a HTTP/1.1", "Host: n1", "Transfer-Encoding: gzip") + b"0\r\n\r\n",
        head("HEAD /a HTTP/1.1", "Host: n1", "Transfer-Encoding: chunked") + b"xyz\r\n",
        head("HEAD /a HTTP/1.1", "Host: n1", *["X: y"] * HEADERS_MAX),
        b"HEAD /" + b"y" * HEAD_BYTES_MAX * 2,
    ],
)
def test_a_refusal_lacks_its_body_only_for_a_head_request(
    make_parser: MakeParser, sent: bytes
) -> None:
    for method, is_head in ((b"HEAD", True), (b"PUT", False)):
        protocol = HttpProtocol(make_parser)
        protocol.receive(PUT + GET.replace(b"GET", b"HEAD") + sent.replace(b"HEAD", method) + GET)
        problem = take_all(protocol)[-1]
        assert isinstance(problem, Problem)
        encoded = protocol.refuse(problem_response(problem))
        assert encoded.endswith(b"\r\n\r\n") is is_head, encoded


@pytest.mark.parametrize(
    "received", [b"HEAD /", EXPECTING.replace(b"PUT", b"HEAD"), b"PUT /", b"HE"]
)
def test_a_head_request_that_times_out_gets_no_body_either(
    make_parser: MakeParser, received: bytes
) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(GET.replace(b"GET", b"HEAD") + received)
    assert len(take_all(protocol)) == 1
    encoded = protocol.refuse(problem_response(too_slow("it", 1)))
    assert encoded.endswith(b"\r\n\r\n") is received.startswith(b"HEAD ")


def test_a_204_has_neither_body_nor_length(make_parser: MakeParser) -> None:
    start, body = encode_response(make_parser, GET, Response(204, ()))
    assert (start, body) == (f"HTTP/1.1 204 No Content\r\n{ALWAYS}", b"")


def test_a_response_to_http_1_0_confirms_keep_alive(make_parser: MakeParser) -> None:
    sent = head("GET /a HTTP/1.0", "Connection: keep-alive")
    assert "Connection: keep-alive" in encode_response(make_parser, sent, FOUND)[0]


@pytest.mark.parametrize("why", ["the client", "the server"])
def test_the_last_response_has_connection_close(make_parser: MakeParser, why: str) -> None:
    protocol = HttpProtocol(make_parser)
    client_ends = why == "the client"
    protocol.receive(
        head("GET /a HTTP/1.1", "Host: n1", "Connection: close") if client_ends else GET
    )
    request = protocol.take()
    assert isinstance(request, Request)
    assert not protocol.closing
    sent = protocol.respond(request, FOUND, keep_alive=client_ends)
    assert b"\r\nConnection: close\r\n" in sent
    assert protocol.closing


def test_a_refusal_is_a_problem_document_and_closes_the_connection(make_parser: MakeParser) -> None:
    protocol = HttpProtocol(make_parser)
    protocol.receive(b"nonsense\r\n\r\n")
    problem = protocol.take()
    assert isinstance(problem, Problem)
    start, _, body = protocol.refuse(problem_response(problem)).partition(b"\r\n\r\n")
    assert start.startswith(b"HTTP/1.1 400 Bad Request\r\nCache-Control: no-store\r\n")
    assert b"\r\nContent-Type: application/problem+json\r\n" in start
    assert b"Connection: close" in start
    document = json.loads(body)
    assert document["code"] == "bad-request"
    assert document["definite"] is True
    assert protocol.closing


@given(sent=st.lists(st.binary(max_size=200), max_size=5))
def test_no_bytes_make_either_parser_raise(sent: list[bytes]) -> None:
    for make_parser in (HttptoolsParser, H11Parser):
        for one in parse_all(make_parser, *sent):
            assert isinstance(one, Request | Problem)
