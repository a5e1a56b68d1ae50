"""HTTP requests and responses, as immutable values.

Since bodies are limited in size, a request or response normally holds its whole body in memory. A
streaming response instead produces its body in pieces.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from http import HTTPStatus
from typing import Final, NamedTuple, Protocol, TypeAlias

import msgspec

from huffleraft.node.http.problems import Problem
from huffleraft.node.kv.costs import Cost

Headers: TypeAlias = tuple[tuple[bytes, bytes], ...]


JSON: Final = (b"Content-Type", b"application/json")
OCTET_STREAM: Final = (b"Content-Type", b"application/octet-stream")

REPLAYED: Final[Headers] = ((b"Huffleraft-Replayed", b"true"),)
"""The header that tells a client that its write was a retry, and was not executed again."""


class BodyAwaited(Exception):  # noqa: N818  # used for control flow, so no Error suffix
    """Raised when a handler needs the request's body and the client has not sent it yet."""


class Gate(Protocol):
    """Makes large requests wait, so that small ones never queue behind many of them."""

    async def admit(
        self, estimate: Callable[[], Awaitable[Cost]], seconds: float | None, *, writes: bool
    ) -> None:
        """Wait until a request may run, whose cost the function *estimate* returns.

        Call this before the request takes effect. Raise Overloaded after *seconds*, for which None
        selects a default. Reads wait in another line than requests for which *writes* is true.
        """
        ...


class Request(msgspec.Struct, frozen=True, gc=False):
    """An HTTP request that is within the size limits.

    A request may be passed to its handler before its body has arrived, because the handler can
    sometimes respond without the body. This class is a msgspec struct because structs are cheap to
    create.
    """

    method: str
    path: bytes
    """The path, still percent-encoded, with `/v3beta/` replaced by `/v3/`."""
    query: bytes
    """The part of the target after the first question mark, or empty if there is none."""
    headers: Headers
    """The headers in the order in which they were sent, with lowercase names."""
    body: bytes | None
    """The body, or None if it has not arrived. A handler that needs it then raises BodyAwaited."""
    keep_alive: bool
    """Whether the client wants the connection to stay open after the response."""
    http_1_1: bool = True
    waited: float = 0.0
    """How many seconds the node waited before reading the body. This counts toward the timeout."""

    caller: str | None = None
    """The name of the authenticated caller, if any.

    The name is filled in only for requests that use a session or may touch several keys.
    """
    prefix: str = ""
    """The key prefix that the caller is restricted to. Some handlers enforce it themselves."""
    is_secure: bool = False
    """Whether the request arrived over TLS.

    The server does not fill in this field for every request. Only the etcd API's handlers can rely
    on it.
    """
    gate: Gate | None = None
    """The gate of the request's connection. A GET, PUT or DELETE of one key has none."""

    @property
    def target(self) -> bytes:
        """The path and the query, as in the request line."""
        return self.path + b"?" + self.query if self.query else self.path


class Piece(NamedTuple):
    """One part of a streaming response."""

    size: int
    """The estimated size of the piece, in bytes."""
    render: Callable[[], bytes]
    """A function that returns the piece's bytes. It is called once memory is reserved for them."""
    is_reservation: bool = False
    """Whether this piece only reserves memory for the next one. See `reservation`."""


def reservation(size: int) -> Piece:
    """Return a piece that sends nothing, but waits until *size* bytes are reserved for the next.

    It replaces an unused reservation. A stream drops large changes while it waits, and reads them
    again afterwards. Otherwise each waiting stream would keep its own copy of them.
    """
    return Piece(size, bytes, is_reservation=True)


Pieces: TypeAlias = AsyncGenerator[Piece, None]
"""The pieces of a streaming response.

Code that makes or forwards a piece must delete it and its data before waiting for the next one.
Otherwise each idle watch would keep its own copy of the last values that it sent.
"""


class Response(msgspec.Struct, frozen=True):
    """An HTTP response. `render` adds the framing and `Connection` headers."""

    status: int
    headers: Headers
    body: bytes = b""
    pieces: Pieces | None = None
    """For a streaming response, the pieces to send instead of `body`."""
    prefix: str | None = None
    """For a streaming response, a prefix that all keys in the stream share.

    None means that the stream may include any key that the caller is allowed to use.
    """
    only_read: bool = False
    """Whether the request changed nothing, although others on its route may."""


async def at_once(response: Response) -> Response:
    """Return *response*. This wraps a finished response for code that expects an awaitable."""
    return response


def over_https(response: Response) -> Response:
    """Return *response* with its redirect URL changed to HTTPS. Use this for HTTPS clients."""
    headers = tuple(
        (name, value.replace(b"http://", b"https://", 1) if name.lower() == b"location" else value)
        for name, value in response.headers
    )
    return Response(response.status, headers, response.body)


def problem_response(problem: Problem, more: Headers = ()) -> Response:
    """Return the response for *problem*, with the additional headers *more*."""
    headers = [(b"Content-Type", problem.media_type)]
    headers += [(name.encode(), value.encode()) for name, value in problem.headers.items()]
    return Response(problem.status, (*headers, *more), problem.document())


_FIRST_LINES: Final = {
    status.value: (
        f"HTTP/1.1 {status.value} {status.phrase}\r\n"
        "Cache-Control: no-store\r\nCross-Origin-Resource-Policy: same-origin"
    ).encode()
    for status in HTTPStatus
}
"""The first lines of a response, by status.

No response may be cached, because a cache would answer linearizable reads with old values (RFC
9111, 5.2.2.5). Nor may a browser give one to another site, which could run a value as a script.
"""

_BODILESS: Final = frozenset({204, 304})


def render(response: Response, *, head: bool, keep_alive: bool, http_1_1: bool) -> bytes:
    """Serialize *response*. If *head* is true (for a HEAD request), leave out the body.

    The `Date` header is omitted on purpose, so that no response appears to depend on a wall clock.
    """
    status, body = response.status, response.body
    lines = [_FIRST_LINES[status], *map(b": ".join, response.headers)]
    if response.pieces is not None:
        lines.append(b"X-Accel-Buffering: no")  # otherwise nginx buffers the stream
        lines += (b"Transfer-Encoding: chunked",) if http_1_1 else ()
    elif status in _BODILESS:
        body = b""
    else:
        lines.append(b"Content-Length: %d" % len(body))
    if not keep_alive:
        lines.append(b"Connection: close")
    elif not http_1_1:  # HTTP/1.0 closes the connection by default
        lines.append(b"Connection: keep-alive")
    lines += (b"", b"" if head else body)
    return b"\r\n".join(lines)
