"""HTTP/1, and HTTP/2 without TLS, which includes gRPC."""

from __future__ import annotations

import math
import re
from http import HTTPStatus
from itertools import takewhile
from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    Origin,
    Piece,
    Turn,
    byte_class,
    opaque,
)
from jepsen_lite.machine.proxy.messages.protocols.text import CONTROL, json_command, size_of
from jepsen_lite.machine.proxy.messages.protocols.words import known

PREFACE: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

BODY_BYTES_MAX: Final = 1 << 16
"""A larger body is not examined."""

_EXACT_BYTES_MAX: Final = 32
"""About up to here, the size of a response is its exact length.

A few bytes may be all that tells a job from an empty poll.
"""

_STREAM_SECONDS: Final = 0.1
"""A chunk that comes later than this after its head is a message of its own."""

_ROUTE_WORDS_MAX: Final = 3

_CRLF: Final = b"\r\n"
_END_OF_HEAD: Final = 2 * _CRLF

# A frame of HTTP/2 starts with a length of three bytes, a type, flags, and the ID of its stream.
_FRAME_HEADER_BYTES: Final = 9
_DATA: Final = 0
_HEADERS: Final = 1
_END_STREAM: Final = 0x01
# A frame beyond either of these is taken as a sign of another protocol.
_FRAME_TYPE_MAX: Final = 16
_FRAME_BYTES_MAX: Final = 1 << 20

_START: Final = re.compile(rb"HTTP/1\.\d (\d{3})|([A-Z]+) ([^\s?]*+)\S* HTTP/1\.\d")
_CHUNK: Final = re.compile(rb"([0-9a-fA-F]{1,7})\r\n")
_LENGTH: Final = re.compile(rb"\ncontent-length: *(\d+)")


class Http:
    """A message is a request, a response, or a chunk of a body that stays open as a stream."""

    def __init__(self) -> None:
        self._after_head: dict[bool, float] = {}
        """For each value of `Origin.is_caller`, the seconds since that side's latest head."""
        self._method = b""
        """The method of the latest request."""
        self._runs_to_close = False
        """Whether the body of the latest response ends only when the connection does."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if start := _START.match(data):
            return self._message(data, start, origin)
        if chunk := _CHUNK.match(data):
            return self._chunk(chunk, origin)
        if not origin.is_caller and self._runs_to_close:
            return Piece(len(data))
        if b"\n" in data or CONTROL.search(data) or not data[:1].isalnum():
            raise ValueError("not HTTP")
        return None

    def _chunk(self, size_line: re.Match[bytes], origin: Origin) -> Piece:
        count = int(size_line[1], 16)
        age = self._after_head.get(origin.is_caller, math.inf) + origin.pause
        self._after_head[origin.is_caller] = age
        length = size_line.end() + count + len(_CRLF)
        return opaque(length, "stream chunk") if count and age > _STREAM_SECONDS else Piece(length)

    def _message(self, data: bytes, start: re.Match[bytes], origin: Origin) -> Piece | None:
        head, blank, rest = data.partition(_END_OF_HEAD)
        if not blank:
            return None
        status, method, path = start.groups()
        if status:
            piece: Piece | None = self._response(int(status), head.lower())
        else:
            piece = self._request(method, path, head.lower(), rest)
        if piece is not None:
            self._after_head[origin.is_caller] = 0
        return piece

    def _request(self, method: bytes, path: bytes, head: bytes, rest: bytes) -> Piece | None:
        count = _content_length(head) or 0
        is_examined = count <= BODY_BYTES_MAX
        if is_examined and len(rest) < count:
            return None
        self._method, self._runs_to_close = method, False
        body = rest[:count] if is_examined else b""
        words = (known(method) or "request", _route(method, path), json_command(body))
        is_opaque = not is_examined or CONTROL.search(body) is not None
        size = byte_class(count) if is_opaque else size_of(body)
        length = len(head) + len(_END_OF_HEAD) + count
        return Piece(length, " ".join(filter(None, words)), Turn.REQUEST, size, is_opaque)

    def _response(self, status: int, head: bytes) -> Piece:
        """Do not wait for the body. A client may act on the status, so a trap must stop that."""
        is_interim = status < HTTPStatus.OK
        has_no_body = (
            is_interim
            or status in {HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED}
            or self._method == b"HEAD"
        )
        declared = 0 if has_no_body else _content_length(head)
        self._runs_to_close = declared is None and b"chunked" not in head
        count = declared or 0
        length = len(head) + len(_END_OF_HEAD) + count
        if is_interim:
            return Piece(length)
        size = min(count, _EXACT_BYTES_MAX + byte_class(count))
        return Piece(length, "response", Turn.RESPONSE, size)


def _content_length(head: bytes) -> int | None:
    declared = _LENGTH.search(head)
    return int(declared[1]) if declared else None


def _route(method: bytes, path: bytes) -> str:
    """Return the known words at the start of *path*.

    A POST may name a procedure, such as /v3/kv/put. Otherwise a key follows the first noun.
    """
    prefix = re.match(rb"(/api)?(/v\d)?/[^/]*", path)
    route = prefix[0] if prefix and method != b"POST" else path
    words = takewhile(bool, map(known, route.split(b"/")[1 : 1 + _ROUTE_WORDS_MAX]))
    return "".join(f"/{word}" for word in words).lower()


class Http2:
    """A message is a DATA frame, or the HEADERS that end a stream. Headers are compressed."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if len(data) < _FRAME_HEADER_BYTES:
            return None
        if data.startswith(PREFACE[:_FRAME_HEADER_BYTES]):
            return Piece(len(PREFACE))
        count, kind, flags = int.from_bytes(data[:3]), data[3], data[4]
        if kind > _FRAME_TYPE_MAX or count > _FRAME_BYTES_MAX:
            raise ValueError("not HTTP/2")
        length = _FRAME_HEADER_BYTES + count
        label = "HTTP/2 request" if origin.is_caller else "HTTP/2 response"
        if kind == _DATA and count:
            return opaque(length, label)
        if kind != _HEADERS:
            return Piece(length)
        if flags & _END_STREAM:
            return Piece(length, f"end of {label}")
        return Piece(length, None, Turn.PART)
