"""Both parsers find the same end of a request, however its bytes are split.

If a proxy sees a body where the node sees a request, that request runs without the proxy's
knowledge. So each request here is followed by another, which must be parsed intact, or not at all
if the first was refused.
"""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.node.http.messages import Request
from huffleraft.node.http.problems import Problem
from huffleraft.node.http.server.parsers import HttptoolsParser, MakeParser
from tests.huffleraft.node.http.h11_parser import H11Parser
from tests.huffleraft.node.http.test_http_protocol import head, parse_all

INNER = b"DELETE /v1/kv/k HTTP/1.1\r\nHost: localhost\r\n\r\n"
"""A body that would do harm as a request."""
CHUNKED = b"%x\r\n%b\r\n0\r\n\r\n" % (len(INNER), INNER)
NEXT = b"GET /next HTTP/1.1\r\nHost: localhost\r\n\r\n"

LENGTH = f"Content-Length: {len(INNER)}"
CODED = "Transfer-Encoding: chunked"
OFFERS = (
    ("Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAMAAABk"),
    ("Upgrade: websocket", "connection: keep-alive, upgrade", "Sec-WebSocket-Version: 13"),
)


def put(*lines: str, version: str = "1.1") -> bytes:
    return head(f"PUT /v1/kv/a HTTP/{version}", "Host: localhost", *lines)


def splits(sent: bytes) -> tuple[list[bytes], ...]:
    """Return *sent* as one piece, and as single bytes."""
    return [sent], [sent[n : n + 1] for n in range(len(sent))]


def summarize(taken: list[Request | Problem]) -> list[tuple[str, bytes] | int]:
    """Reduce each request to its method and body, and each refusal to its status."""
    return [
        (one.method, one.body or b"") if isinstance(one, Request) else one.status for one in taken
    ]


@pytest.mark.parametrize("offer", [(), *OFFERS])
@pytest.mark.parametrize(
    "framing, body", [((LENGTH,), INNER), ((CODED,), CHUNKED), ((), b"")], ids=["long", "coded", ""]
)
def test_a_body_belongs_to_its_request_even_with_an_upgrade_offer(
    make_parser: MakeParser, offer: tuple[str, ...], framing: tuple[str, ...], body: bytes
) -> None:
    stored = ("PUT", INNER if body else b"")
    for lines in ((*offer, *framing), (*framing, *offer)):
        for pieces in splits(put(*lines) + body + NEXT):
            assert summarize(parse_all(make_parser, *pieces)) == [stored, ("GET", b"")]


@pytest.mark.parametrize(
    "sent",
    [
        b"\r\n" + put(LENGTH) + INNER + b"\r\n",  # RFC 9112, 2.2: old clients send empty lines
        put("Content-Length: \t" + str(len(INNER)) + " ") + INNER,
        put("Content-Length: 00" + str(len(INNER))) + INNER,
        put("transfer-encoding:CHUNKED") + CHUNKED,
        put("Transfer-Encoding: chunked  ", "Expect: 100-continue \t") + CHUNKED,
        put("Connection: keep-alive", LENGTH, version="1.0") + INNER,
    ],
)
def test_unusual_but_valid_framing_is_understood(make_parser: MakeParser, sent: bytes) -> None:
    for pieces in ([sent, NEXT], *splits(sent + NEXT)):
        assert summarize(parse_all(make_parser, *pieces)) == [("PUT", INNER), ("GET", b"")]


@pytest.mark.long
@pytest.mark.parametrize(
    "sent",
    [
        put(LENGTH, CODED) + CHUNKED,
        put(CODED, LENGTH) + CHUNKED,
        put(LENGTH, LENGTH) + INNER,
        put(LENGTH, "X: y", LENGTH.lower()) + INNER,
        put(LENGTH, "Content-Length: 0") + INNER,
        put(f"{LENGTH}, {len(INNER)}") + INNER,
        put("Content-Length: +3") + INNER,
        put("Content-Length: " + "0" * 5_000 + "3") + INNER,
        put("Content-Length: 0x3") + INNER,
        put("Content-Length: 1_0") + INNER,
        put("Content-Length:") + INNER,
        put("Content-Length : 3") + INNER,
        put("Content-Length: 18446744073709551619") + INNER,  # 3, in 64 bits
        put(CODED, CODED) + CHUNKED,
        put(f"{CODED}, identity") + CHUNKED,
        put("Transfer-Encoding: identity", LENGTH) + INNER,
        put("Transfer-Encoding: identity, chunked") + CHUNKED,
        put("Transfer-Encoding: xchunked") + CHUNKED,
        put("Transfer-Encoding: \x0bchunked") + CHUNKED,
        put("Transfer-Encoding : chunked") + CHUNKED,
        put(CODED, version="1.0") + CHUNKED,
        put("Transfer-Encoding:\r\n chunked") + CHUNKED,
        put("X: y\n" + LENGTH) + INNER,
        put("X: y\r" + LENGTH) + INNER,
        put(LENGTH).replace(b"\r\n", b"\n") + INNER,
        put(CODED) + CHUNKED.replace(b"\r\n0", b"\n0"),
        put(CODED) + b"0x" + CHUNKED,
        put(CODED) + b"-" + CHUNKED,
        b"CONNECT n1:80 HTTP/1.1\r\nHost: localhost\r\n\r\n" + INNER,
        head("CONNECT /v1/kv/a HTTP/1.1", "Host: localhost", LENGTH) + INNER,
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    ],
)
def test_ambiguous_framing_is_refused_and_nothing_after_it_is_read(
    make_parser: MakeParser, sent: bytes
) -> None:
    for pieces in splits(NEXT + sent + NEXT):
        first, refused = summarize(parse_all(make_parser, *pieces))
        assert first == ("GET", b"")
        assert refused in (400, 413, 501, 505)


def test_a_folded_line_is_one_header_or_refused(make_parser: MakeParser) -> None:
    """The result depends on llhttp's version. RFC 9112, 5.2, allows both."""
    for pieces in splits(put("X: y\r\n z", LENGTH) + INNER + NEXT):
        assert summarize(parse_all(make_parser, *pieces)) in ([400], [("PUT", INNER), ("GET", b"")])


def test_an_http_2_preface_gets_505(make_parser: MakeParser) -> None:
    (refused,) = parse_all(make_parser, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04")
    assert isinstance(refused, Problem)
    assert (refused.status, refused.code) == (505, "http-version-unknown")


def test_proxy_connection_close_is_honored(make_parser: MakeParser) -> None:
    assert summarize(parse_all(make_parser, put("Proxy-Connection: close") + NEXT)) == [
        ("PUT", b"")
    ]
    stays = parse_all(make_parser, put("Proxy-Connection: Keep-Alive") + NEXT)
    assert summarize(stays) == [("PUT", b""), ("GET", b"")]


@pytest.mark.long
@given(
    sent=st.lists(
        st.tuples(
            st.binary(max_size=40) | st.just(INNER), st.booleans(), st.sampled_from([(), *OFFERS])
        ),
        max_size=4,
    ),
    cuts=st.lists(st.integers(0, 900), max_size=8),
)
def test_pipelined_requests_keep_their_bodies_however_they_are_split(
    sent: list[tuple[bytes, bool, tuple[str, ...]]], cuts: list[int]
) -> None:
    stream = b""
    for body, coded, offer in sent:
        if coded:
            stream += put(*offer, CODED) + (b"%x\r\n%b\r\n" % (len(body), body) if body else b"")
            stream += b"0\r\n\r\n"
        else:
            stream += put(f"Content-Length: {len(body)}", *offer) + body
    places = sorted({0, len(stream), *(cut for cut in cuts if cut < len(stream))})
    pieces = [stream[a:b] for a, b in pairwise(places)]
    for make_parser in (HttptoolsParser, H11Parser):
        assert summarize(parse_all(make_parser, *pieces)) == [("PUT", body) for body, _, _ in sent]


LINES = (
    LENGTH,
    CODED,
    *OFFERS[0],
    "Connection: close",
    "Expect: 100-continue",
    "Content-Length: 0",
)
SCRAPS = (
    b"\r\n",
    b"\n",
    b"\r",
    b" ",
    b"\t",
    b":",
    b",",
    b"0",
    b"\x00",
    b"\xff",
    b"0\r\n\r\n",
    b"HEAD ",
)


@given(
    lines=st.lists(st.sampled_from(LINES), max_size=4),
    body=st.sampled_from([INNER, CHUNKED, b""]),
    scraps=st.lists(st.tuples(st.integers(0, 250), st.sampled_from(SCRAPS)), max_size=3),
)
def test_the_parsers_never_disagree_about_a_request(
    lines: list[str], body: bytes, scraps: list[tuple[int, bytes]]
) -> None:
    """Either may refuse what the other accepts, but up to there they parse the same requests."""
    sent = put(*lines) + body + NEXT
    for place, scrap in scraps:
        sent = sent[:place] + scrap + sent[place:]
    taken = []
    for make_parser in (HttptoolsParser, H11Parser):
        at_once, in_pieces = (summarize(parse_all(make_parser, *pieces)) for pieces in splits(sent))
        assert at_once == in_pieces
        taken.append([one for one in at_once if not isinstance(one, int)])
    shorter, longer = sorted(taken, key=len)
    assert longer[: len(shorter)] == shorter
