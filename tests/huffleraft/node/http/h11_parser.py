"""A second `Parser`, in pure Python, against which the tests check httptools."""

from __future__ import annotations

import re
from typing import Final

import h11

from huffleraft.node.http.server.parsers import Malformed, Sink

_H11_HEAD_MAX: Final = 16 << 10

_ONLY_H11_ACCEPTS: Final = re.compile(
    rb"(?<!\r)\n|\n[ \t]"  # bare LF line endings, and folded lines
    rb"|[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]"  # control characters
    rb"|\ncontent-length:[^\n]*(?:,|\n(?:.*\n)?content-length:)",  # repeated, even if equal
    re.IGNORECASE | re.DOTALL,
)
"""Heads that h11 accepts and llhttp refuses, as a server may (RFC 9112, 2.2, 5.2 and 6.3)."""


class H11Parser:
    """A parser based on h11, which is only given the bytes that the client sends.

    h11 would wait for our response before it parsed the next request. The server's connection keeps
    that order itself, so each request gets a new h11 connection.
    """

    __slots__ = ("_connection", "_head", "_sink")

    def __init__(self, sink: Sink) -> None:
        self._sink = sink
        self._begin()

    def _begin(self) -> None:
        self._head = bytearray()  # the raw head and any later bytes; empty between requests
        self._connection = h11.Connection(h11.SERVER, max_incomplete_event_size=_H11_HEAD_MAX)

    @property
    def method(self) -> bytes:
        """The method of the current request, or empty if it is not complete yet."""
        method, space, _ = self._head.partition(b" ")
        return bytes(method) if space else b""

    def feed(self, data: bytes) -> None:
        """Parse *data*."""
        try:
            self._receive(data)
            while self._next():
                pass
        except h11.RemoteProtocolError as error:
            raise Malformed(str(error)) from None

    def _receive(self, data: bytes) -> None:
        if not self._head:
            data = data.lstrip(b"\r\n")  # ignore empty lines before a request (RFC 9112, 2.2)
            if data:
                self._sink.on_message_begin()
        if not data:  # h11 would treat empty data as the end of the stream
            return
        if self._connection.their_state is h11.IDLE:
            self._head += data
        self._connection.receive_data(data)

    def _next(self) -> bool:
        match self._connection.next_event():
            case h11.Request() as request:
                self._require_strict()
                self._sink.on_head(
                    request.method,
                    request.target,
                    request.http_version.decode("ascii"),
                    list(request.headers),
                )
            case h11.Data() as piece:
                self._sink.on_body(bytes(piece.data))
            case h11.EndOfMessage():
                self._sink.on_message_complete()
                rest, _ended = self._connection.trailing_data
                self._begin()
                self._receive(rest)
            case _:  # NEED_DATA; PAUSED cannot occur, because h11 never awaits a response
                return False
        return True

    def _require_strict(self) -> None:
        rest, _ended = self._connection.trailing_data
        if _ONLY_H11_ACCEPTS.search(self._head, 0, len(self._head) - len(rest)):
            raise Malformed(
                "its head has a folded line, one that ends in LF alone, a control character, or "
                "two lengths"
            )
