"""Two parsers behind one small protocol: httptools here, and its plain twin in `h11_parser`.

httptools is llhttp, fast, and in C; h11 is Python, and slower.  Neither is asked for more than
where a head, a body and their end are.  What a request may be is decided once, in `request_head`,
so that the two agree on it; one test-suite runs over both.

Where they disagreed about a request's end, so would a proxy and the node behind it, and what one
takes for a body the other would run.  So llhttp is not believed where it ends a request because
another protocol was offered, and what h11 forgives in a head is refused.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Protocol, TypeAlias

import httptools


class Malformed(Exception):  # noqa: N818  # a fact is named for what happened
    """The bytes are no HTTP; the message is the end of a sentence."""


class Sink(Protocol):
    """What a parser calls, in the order of the bytes."""

    def on_message_begin(self) -> None:
        """The first byte of a request came."""
        ...

    def on_head(
        self, method: bytes, target: bytes, version: str, headers: list[tuple[bytes, bytes]]
    ) -> None:
        """A request's line and headers are whole.  Names may be in any case."""
        ...

    def on_body(self, body: bytes) -> None:
        """A piece of the body, with any transfer coding undone."""
        ...

    def on_message_complete(self) -> None:
        """The request is whole."""
        ...


class Parser(Protocol):
    """Bytes in, calls of a `Sink` out."""

    @property
    def method(self) -> bytes:
        """The method of the request whose head is coming in; empty until it is whole."""
        ...

    def feed(self, data: bytes) -> None:
        """Parse *data*.  Raises Malformed; the parser is then of no more use."""
        ...


MakeParser: TypeAlias = Callable[[Sink], Parser]


_FRAMING: Final = frozenset({b"content-length", b"transfer-encoding"})


class HttptoolsParser:
    """llhttp, by way of httptools.

    An offer to switch protocols (`Upgrade`) is declined by answering, and the body belongs to the
    request that it came with (RFC 9110, 7.8).  httptools ends the request at its head instead, and
    calls all that follows the other protocol.  So a parser that was told of the body alone goes on.
    """

    __slots__ = (
        "_headers",
        "_in_head",
        "_named",
        "_offered",
        "_parser",
        "_sink",
        "_target",
        "on_body",
    )

    def __init__(self, sink: Sink) -> None:
        self._sink = sink
        self.on_body = sink.on_body
        self._target = b""
        self._headers: list[tuple[bytes, bytes]] = []
        self._in_head = True
        self._named = False  # the method is whole
        self._offered = False  # from the end of a head with an offer to where its body begins
        self._parser = httptools.HttpRequestParser(self)

    @property
    def method(self) -> bytes:
        """The method of the request whose head is coming in; empty until it is whole."""
        return self._parser.get_method() if self._named else b""

    def feed(self, data: bytes) -> None:
        """Parse *data*."""
        while data:
            try:
                self._parser.feed_data(data)
            except httptools.HttpParserUpgrade as offered:
                data = self._head_of_body() + data[offered.args[0] :]
                self._parser = httptools.HttpRequestParser(self)
            except httptools.HttpParserCallbackError as error:
                # An error in a callback, not the client's: let it be seen as what it is.
                raise error.__context__ or error from None
            except httptools.HttpParserError as error:
                self._named = not isinstance(error, httptools.HttpParserInvalidMethodError)
                if self.method != b"PRI":
                    raise Malformed(str(error) or type(error).__name__) from None
                self._sink.on_head(b"PRI", b"*", "2.0", [])  # HTTP/2 begins so (RFC 9113, 3.4)
                return
            else:
                return

    def _head_of_body(self) -> bytes:
        """A head that says of the body what the last one did, and nothing else."""
        lines = [b"%b: %b" % (name, of) for name, of in self._headers if name.lower() in _FRAMING]
        return b"\r\n".join([b"POST / HTTP/1.1", *lines, b"", b""])

    # What httptools calls.

    def on_message_begin(self) -> None:
        """A new request begins."""
        if self._offered:
            return
        self._target = b""
        self._headers = []
        self._in_head = True
        self._named = False
        self._sink.on_message_begin()

    def on_url(self, piece: bytes) -> None:
        """A piece of the target."""
        self._named = True
        self._target += piece

    def on_header(self, name: bytes, value: bytes) -> None:
        """A header; after the head these are trailers, which mean nothing here."""
        if self._in_head:
            self._headers.append((name, value.rstrip()))  # llhttp leaves the spaces there

    def on_headers_complete(self) -> None:
        """The head is whole."""
        if self._offered:
            self._offered = False
            return
        self._in_head = False
        parser = self._parser
        self._offered = parser.should_upgrade()
        self._sink.on_head(
            parser.get_method(), self._target, parser.get_http_version(), self._headers
        )

    def on_message_complete(self) -> None:
        """The request is whole, unless its body is still to be read."""
        if not self._offered:
            self._sink.on_message_complete()
