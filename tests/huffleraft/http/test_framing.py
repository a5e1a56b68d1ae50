"""Where a request ends: the same place by both parsers, however its bytes are cut.

What one party takes for a body and the next for a request would be run unasked, and unseen by a
proxy between them.  So each of these is followed by another request, which must come out whole, or
not at all where what came before it was refused.
"""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.http.messages import Request
from huffleraft.http.problems import Problem
from huffleraft.http.server.parsers import HttptoolsParser, MakeParser
from tests.huffleraft.http.h11_parser import H11Parser
from tests.huffleraft.http.test_http_protocol import head, told

INNER = b"DELETE /v1/kv/k HTTP/1.1\r\nHost: n1\r\n\r\n"
"""A body that would do harm as a request."""
CHUNKED = b"%x\r\n%b\r\n0\r\n\r\n" % (len(INNER), INNER)
NEXT = b"GET /next HTTP/1.1\r\nHost: n1\r\n\r\n"

LENGTH = f"Content-Length: {len(INNER)}"
CODED = "Transfer-Encoding: chunked"
OFFERS = (
    ("Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAMAAABk"),
    ("Upgrade: websocket", "connection: keep-alive, upgrade", "Sec-WebSocket-Version: 13"),
)


def put(*lines: str, version: str = "1.1") -> bytes:
    return head(f"PUT /v1/kv/a HTTP/{version}", "Host: n1", *lines)


def ways(sent: bytes) -> tuple[list[bytes], ...]:
    """*sent* at once, and byte by byte."""
    return [sent], [sent[n : n + 1] for n in range(len(sent))]


def meant(taken: list[Request | Problem]) -> list[tuple[str, bytes] | int]:
    """Requests by method and body, refusals by status."""
    return [
        (one.method, one.body or b"") if isinstance(one, Request) else one.status for one in taken
    ]


@pytest.mark.parametrize("offer", [(), *OFFERS])
@pytest.mark.parametrize(
    "framing, body", [((LENGTH,), INNER), ((CODED,), CHUNKED), ((), b"")], ids=["long", "coded", ""]
)
def test_a_body_belongs_to_its_request_whatever_is_offered(
    make_parser: MakeParser, offer: tuple[str, ...], framing: tuple[str, ...], body: bytes
) -> None:
    stored = ("PUT", INNER if body else b"")
    for lines in ((*offer, *framing), (*framing, *offer)):
        for pieces in ways(put(*lines) + body + NEXT):
            assert meant(told(make_parser, *pieces)) == [stored, ("GET", b"")]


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
def test_odd_ways_to_say_the_same_are_understood(make_parser: MakeParser, sent: bytes) -> None:
    for pieces in ([sent, NEXT], *ways(sent + NEXT)):
        assert meant(told(make_parser, *pieces)) == [("PUT", INNER), ("GET", b"")]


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
        b"CONNECT n1:80 HTTP/1.1\r\nHost: n1\r\n\r\n" + INNER,
        head("CONNECT /v1/kv/a HTTP/1.1", "Host: n1", LENGTH) + INNER,
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    ],
)
def test_who_cannot_be_sure_of_the_end_refuses_and_reads_no_further(
    make_parser: MakeParser, sent: bytes
) -> None:
    for pieces in ways(NEXT + sent + NEXT):
        first, refused = meant(told(make_parser, *pieces))
        assert first == ("GET", b"")
        assert refused in (400, 413, 501, 505)


def test_a_folded_line_is_one_header_or_refused(make_parser: MakeParser) -> None:
    """Which of the two depends on llhttp's version; RFC 9112, 5.2, leaves it open."""
    for pieces in ways(put("X: y\r\n z", LENGTH) + INNER + NEXT):
        assert meant(told(make_parser, *pieces)) in ([400], [("PUT", INNER), ("GET", b"")])


def test_who_begins_with_http_2_is_told_what_is_spoken(make_parser: MakeParser) -> None:
    (refused,) = told(make_parser, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04")
    assert isinstance(refused, Problem)
    assert (refused.status, refused.code) == (505, "http-version-unknown")


def test_a_proxys_word_that_it_will_close_is_taken(make_parser: MakeParser) -> None:
    assert meant(told(make_parser, put("Proxy-Connection: close") + NEXT)) == [("PUT", b"")]
    stays = told(make_parser, put("Proxy-Connection: Keep-Alive") + NEXT)
    assert meant(stays) == [("PUT", b""), ("GET", b"")]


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
def test_requests_sent_together_keep_their_bodies_however_they_are_cut(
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
        assert meant(told(make_parser, *pieces)) == [("PUT", body) for body, _, _ in sent]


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
def test_no_parser_takes_for_a_request_what_the_other_takes_for_something_else(
    lines: list[str], body: bytes, scraps: list[tuple[int, bytes]]
) -> None:
    """Either may refuse what the other understands; until then they take the same."""
    sent = put(*lines) + body + NEXT
    for place, scrap in scraps:
        sent = sent[:place] + scrap + sent[place:]
    taken = []
    for make_parser in (HttptoolsParser, H11Parser):
        at_once, in_pieces = (meant(told(make_parser, *pieces)) for pieces in ways(sent))
        assert at_once == in_pieces
        taken.append([one for one in at_once if not isinstance(one, int)])
    shorter, longer = sorted(taken, key=len)
    assert longer[: len(shorter)] == shorter
