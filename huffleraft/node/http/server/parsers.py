"""The interface to an HTTP parser, and its implementation with httptools.

httptools wraps llhttp, a fast parser written in C. A parser's only job is to find the head, the
body and the end of each request. The module `request_head` validates the request, whichever parser
is used. The tests also run against a slower parser built on h11, which is pure Python, to check
that the two parsers agree.

Agreement matters because of request smuggling. If a proxy and the node behind it disagree about
where a request ends, the node could treat part of a body as a new request. llhttp gets the end of a
request wrong in one case: if the request has an `Upgrade` header, llhttp ends it before its body.
`HttptoolsParser` works around this.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Protocol, TypeAlias

import httptools


class Malformed(Exception):  # noqa: N818  # our style omits the Error suffix
    """The input is not valid HTTP. The exception's message becomes part of the error response."""


class Sink(Protocol):
    """The callbacks that a parser invokes, in the order of the input."""

    def on_message_begin(self) -> None:
        """Called when the first byte of a request arrives."""
        ...

    def on_head(
        self, method: bytes, target: bytes, version: str, headers: list[tuple[bytes, bytes]]
    ) -> None:
        """Called when the request line and headers are complete. Header names keep their case."""
        ...

    def on_body(self, body: bytes) -> None:
        """Called with each part of the body, after any transfer coding has been removed."""
        ...

    def on_message_complete(self) -> None:
        """Called when the request is complete."""
        ...


class Parser(Protocol):
    """An incremental HTTP request parser that reports what it finds to a `Sink`."""

    @property
    def method(self) -> bytes:
        """The method of the current request, or `b""` if the method has not fully arrived."""
        ...

    def feed(self, data: bytes) -> None:
        """Parse *data*. Raise `Malformed` if it is invalid; the parser is then unusable."""
        ...


MakeParser: TypeAlias = Callable[[Sink], Parser]


_FRAMING: Final = frozenset({b"content-length", b"transfer-encoding"})


class HttptoolsParser:
    """A `Parser` that uses llhttp through httptools.

    The server declines an `Upgrade` header simply by responding in HTTP/1.1, so the body still
    belongs to the request (RFC 9110, 7.8). But httptools ends such a request after its head, and
    treats all further input as the new protocol. To read the body anyway, we start a fresh parser
    and feed it a synthetic head that contains only the original framing headers.
    """

    __slots__ = (
        "_has_method",
        "_headers",
        "_in_head",
        "_parser",
        "_sink",
        "_target",
        "_upgrading",
        "on_body",
    )

    def __init__(self, sink: Sink) -> None:
        self._sink = sink
        self.on_body = sink.on_body
        self._target = b""
        self._headers: list[tuple[bytes, bytes]] = []
        self._in_head = True
        self._has_method = False  # whether the method has been fully parsed
        self._upgrading = False  # true from the end of a head with `Upgrade` until its body starts
        self._parser = httptools.HttpRequestParser(self)

    @property
    def method(self) -> bytes:
        """The method of the current request, or `b""` if the method has not fully arrived."""
        return self._parser.get_method() if self._has_method else b""

    def feed(self, data: bytes) -> None:
        """Parse *data* and invoke the sink's callbacks. Raise `Malformed` if it is invalid."""
        while data:
            try:
                self._parser.feed_data(data)
            except httptools.HttpParserUpgrade as upgrade:
                data = self._framing_head() + data[upgrade.args[0] :]
                self._parser = httptools.HttpRequestParser(self)
            except httptools.HttpParserCallbackError as error:
                # One of our callbacks failed. That is not the client's fault, so re-raise the
                # original error.
                raise error.__context__ or error from None
            except httptools.HttpParserError as error:
                self._has_method = not isinstance(error, httptools.HttpParserInvalidMethodError)
                if self.method != b"PRI":
                    raise Malformed(str(error) or type(error).__name__) from None
                # This is the HTTP/2 connection preface (RFC 9113, 3.4).
                self._sink.on_head(b"PRI", b"*", "2.0", [])
                return
            else:
                return

    def _framing_head(self) -> bytes:
        """Return a synthetic request head with only the framing headers of the current request."""
        lines = [
            b"%b: %b" % (name, value) for name, value in self._headers if name.lower() in _FRAMING
        ]
        return b"\r\n".join([b"POST / HTTP/1.1", *lines, b"", b""])

    # Callbacks for httptools.

    def on_message_begin(self) -> None:
        """Reset the state for a new request, unless this is the synthetic head after `Upgrade`."""
        if self._upgrading:
            return
        self._target = b""
        self._headers = []
        self._in_head = True
        self._has_method = False
        self._sink.on_message_begin()

    def on_url(self, piece: bytes) -> None:
        """Collect part of the request target."""
        self._has_method = True
        self._target += piece

    def on_header(self, name: bytes, value: bytes) -> None:
        """Collect a header. Trailers, which arrive through the same callback, are ignored."""
        if self._in_head:
            self._headers.append((name, value.rstrip()))  # llhttp keeps trailing whitespace

    def on_headers_complete(self) -> None:
        """Pass the complete head to the sink, unless it is the synthetic head after `Upgrade`."""
        if self._upgrading:
            self._upgrading = False
            return
        self._in_head = False
        parser = self._parser
        self._upgrading = parser.should_upgrade()
        self._sink.on_head(
            parser.get_method(), self._target, parser.get_http_version(), self._headers
        )

    def on_message_complete(self) -> None:
        """Report the end of the request, unless llhttp ended it early because of `Upgrade`."""
        if not self._upgrading:
            self._sink.on_message_complete()
