"""HTTP/1, and HTTP/2 without TLS, which includes gRPC."""

from __future__ import annotations

import re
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

_START: Final = re.compile(rb"HTTP/1\.\d (\d{3})|([A-Z]+) ([^\s?]*+)\S* HTTP/1\.\d")
_CHUNK: Final = re.compile(rb"([0-9a-fA-F]{1,7})\r\n")
_LENGTH: Final = re.compile(rb"\ncontent-length: *(\d+)")


class Http:
    """A message is a request, a response, or a chunk of a body that stays open as a stream."""

    def __init__(self) -> None:
        self._after_head: dict[bool, float] = {}  # seconds since the head of an open body
        self._method = b""
        self._runs_to_close = False

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if start := _START.match(data):
            return self._message(data, start, origin)
        if chunk := _CHUNK.match(data):
            count = int(chunk[1], 16)
            age = self._after_head.get(origin.is_caller, 1) + origin.pause
            self._after_head[origin.is_caller] = age
            length = chunk.end() + count + 2
            return opaque(length, "stream chunk") if count and age > 0.1 else Piece(length)
        if not origin.is_caller and self._runs_to_close:
            return Piece(len(data))
        if b"\n" in data or CONTROL.search(data) or not data[:1].isalnum():
            raise ValueError("not HTTP")
        return None

    def _message(self, data: bytes, start: re.Match[bytes], origin: Origin) -> Piece | None:
        head, blank, rest = data.partition(b"\r\n\r\n")
        if not blank:
            return None
        head, (status, method, path) = head.lower(), start.groups()
        declared = _LENGTH.search(head)
        has_no_body = status and (
            status < b"200" or status in {b"204", b"304"} or self._method == b"HEAD"
        )
        count = int(declared[1]) if declared and not has_no_body else 0
        is_examined = count <= BODY_BYTES_MAX
        # A client may act on the status alone, so a trap must stop a response at its head.
        if method and is_examined and len(rest) < count:
            return None
        self._runs_to_close = bool(status) and not (declared or has_no_body or b"chunked" in head)
        self._after_head[origin.is_caller] = 0
        length = len(head) + 4 + count
        if status and status < b"200":
            return Piece(length)
        if status:
            # A few bytes may be all that tells a job from an empty poll.
            return Piece(length, "response", Turn.RESPONSE, min(count, 32 + byte_class(count)))
        self._method, body = method, rest[:count] if is_examined else b""
        words = (known(method) or "request", _route(method, path), json_command(body))
        is_opaque = not is_examined or CONTROL.search(body) is not None
        size = byte_class(count) if is_opaque else size_of(body)
        return Piece(length, " ".join(filter(None, words)), Turn.REQUEST, size, is_opaque)


def _route(method: bytes, path: bytes) -> str:
    """Return the known words at the start of *path*.

    A POST may name a procedure, such as /v3/kv/put. Otherwise a key follows the first noun.
    """
    prefix = re.match(rb"(/api)?(/v\d)?/[^/]*", path)
    route = prefix[0] if prefix and method != b"POST" else path
    words = takewhile(bool, map(known, route.split(b"/")[1:4]))
    return "".join(f"/{word}" for word in words).lower()


class Http2:
    """A message is a DATA frame, or the HEADERS that end a stream. Headers are compressed."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if len(data) < 9:
            return None
        if data.startswith(PREFACE[:9]):
            return Piece(len(PREFACE))
        count, kind, flags = int.from_bytes(data[:3]), data[3], data[4]
        if kind > 16 or count > 1 << 20:
            raise ValueError("not HTTP/2")
        label = "HTTP/2 request" if origin.is_caller else "HTTP/2 response"
        if kind == 0 and count:
            return opaque(9 + count, label)
        if kind == 1 and flags & 1:
            return Piece(9 + count, f"end of {label}")
        return Piece(9 + count, None, Turn.PART if kind == 1 else Turn.ALONE)
