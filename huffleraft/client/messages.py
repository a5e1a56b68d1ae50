"""A single HTTP request to one node, and what the client can conclude from the response.

This module does no I/O. A response is trusted only if it has the `Huffleraft-Node` header, because
a proxy's error page does not reveal whether a node applied the request.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final
from urllib.parse import quote, urlsplit

import msgspec

from huffleraft.client.outcomes import Attempt
from huffleraft.node.kv.limits import VALUE_BYTES_MAX

ANSWER_BYTES_MAX: Final = 8 * VALUE_BYTES_MAX
"""The size of the longest valid response.

A response can hold 1 MiB of keys, and escaping them as JSON can turn one byte into six.
"""

CONNECT_SECONDS: Final = 1.0

CONNECTIONS: Final = 100
"""The limit on one client's concurrent requests to one node. Long polls do not count."""

_TLS_REQUIRED: Final = (
    "this node accepts only TLS; give its CA certificate with --tls-ca or HUFFLERAFT_TLS_CA "
    "(in Python, with tls=)"
)
"""The message to show when a node requires TLS.

The node's own message suggests an https URL, but a client takes HOST:PORT rather than a URL.
"""


class Request(msgspec.Struct, frozen=True):
    """An HTTP request that can be sent to any node."""

    method: str
    path: str
    """The path, already percent-encoded."""
    query: str = ""
    """The query string, already percent-encoded. It may be empty."""
    body: bytes = b""
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)
    timed: bool = True
    """Whether to add a `timeout` option to the query. Some routes do not accept one."""
    for_any_cluster: bool = False
    """Whether the request is about the node itself, and so does not name the client's cluster."""

    @property
    def target(self) -> bytes:
        """The request target: the path and the query, as they appear in the request line."""
        return (f"{self.path}?{self.query}" if self.query else self.path).encode("ascii")

    def with_option(self, option: str) -> Request:
        """Return a copy with *option*, such as `leader=forward`, added to the query."""
        query = f"{self.query}&{option}" if self.query else option
        return msgspec.structs.replace(self, query=query)

    def with_timeout(self, seconds: float) -> Request:
        """Return a copy with the option `timeout` set to *seconds*, and with `timed` cleared."""
        option = f"timeout={max(seconds, 0.001):.3f}"
        query = f"{self.query}&{option}" if self.query else option
        return msgspec.structs.replace(self, query=query, timed=False)


class Response(msgspec.Struct, frozen=True):
    """The response to a request.

    If no response arrived, only `attempt` is set, and it records what went wrong.
    """

    attempt: Attempt
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)
    """The headers, with lowercase names."""
    body: bytes = b""
    problem: dict[str, Any] = msgspec.field(default_factory=dict)

    @property
    def leader(self) -> str | None:
        """The leader's HOST:PORT if this response is a redirect, otherwise None."""
        if self.attempt.status != 307:
            return None
        return urlsplit(self.headers.get("location", "")).netloc or None

    @property
    def retry_after(self) -> float | None:
        """How many seconds the node suggests waiting before a retry, or None."""
        advised = self.problem.get("retry_after_ms")
        return advised / 1000 if isinstance(advised, int) else None

    @property
    def replayed(self) -> bool:
        """Whether this is the stored result of a write that had already been applied."""
        return "huffleraft-replayed" in self.headers


def key_path(route: str, key: str) -> str:
    """Return the URL path for *key* under *route*, with special characters and `/` escaped."""
    return route + quote(key, safe="")


def parse_response(
    endpoint: str, status: int, fields: Iterable[tuple[str, str]], body: bytes
) -> Response:
    """Build a `Response` from a complete HTTP response. *fields* are its headers."""
    headers = {name.lower(): value for name, value in fields}
    node = headers.get("huffleraft-node")
    problem: dict[str, Any] = {}
    if status >= 300:
        problem = _problem(headers, body)
    if node is None or (status >= 300 and not problem):
        return foreign_answer(endpoint, f"a response with status {status} that is not from a node")
    code, cause = problem.get("code"), problem.get("cause")
    attempt = Attempt(
        endpoint=endpoint,
        code=code,
        definite=problem.get("definite") is not False,
        detail=_TLS_REQUIRED if code == "tls-required" else str(problem.get("detail", "")),
        status=status,
        node=node,
        cluster=headers.get("huffleraft-cluster"),
        term=_number(headers.get("huffleraft-term")),
        index=_number(headers.get("huffleraft-index")),
        cause=cause if isinstance(cause, str) else None,
    )
    return Response(attempt, headers, body, problem)


def foreign_answer(endpoint: str, detail: str) -> Response:
    """Return the failure for a response that cannot have come from a huffleraft node."""
    return _failure(endpoint, "foreign-answer", detail)


def timed_out(endpoint: str, seconds: float) -> Response:
    """Return the failure for a request that got no complete response within *seconds*."""
    return _failure(endpoint, "timed-out", f"no complete response within {seconds:.3g} s")


def too_long(endpoint: str) -> Response:
    """Return the failure for a response that is longer than any node would send."""
    return foreign_answer(endpoint, "the response is too long")


def unreachable(endpoint: str, why: object) -> Response:
    """Return the failure for a request that was never sent, because connecting failed."""
    return _failure(
        endpoint, "unreachable", f"no connection: {why}", definite=True, cause=_tls_reason(why)
    )


def no_free_connection(endpoint: str) -> Response:
    """Return the failure for a request that was never sent, because all connections were busy."""
    return unreachable(endpoint, f"{CONNECTIONS} other requests to this node are in flight")


def connection_lost(endpoint: str, error: Exception) -> Response:
    """Return the failure for a connection that broke before the response was complete."""
    reason = _tls_reason(error) or ""
    if "ALERT" in reason and ("CERTIFICATE" in reason or "UNKNOWN_CA" in reason):
        # In TLS 1.3, a client learns that its certificate was rejected only after it has sent
        # its request. The node has not processed that request.
        why = f"the node rejected this client's certificate: {reason}"
        return _failure(endpoint, "certificate-refused", why, definite=True)
    return _failure(endpoint, "connection-lost", str(error) or type(error).__name__)


def _tls_reason(error: object) -> str | None:
    """Return OpenSSL's name of the error that led to *error*, such as `WRONG_VERSION_NUMBER`."""
    while isinstance(error, BaseException):
        if isinstance(error, OSError) and (reason := getattr(error, "reason", None)):
            return str(reason)
        error = error.__cause__ or error.__context__
    return None


def _failure(
    endpoint: str, code: str, detail: str, *, definite: bool = False, cause: str | None = None
) -> Response:
    return Response(
        Attempt(endpoint=endpoint, code=code, definite=definite, detail=detail, cause=cause)
    )


def _problem(headers: Mapping[str, str], body: bytes) -> dict[str, Any]:
    """Return the JSON problem document in *body*, or an empty dict if it is not a valid one."""
    if headers.get("content-type") != "application/problem+json":
        return {}
    try:
        document = msgspec.json.decode(body)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return {}
    whole = (
        isinstance(document, dict)
        and isinstance(document.get("code"), str)
        and isinstance(document.get("definite"), bool)
    )
    return document if whole else {}


def _number(text: str | None) -> int | None:
    """Parse a decimal number of up to 20 digits, and return None for any other text.

    The length is limited because `int` raises an error for very long input.
    """
    return int(text) if text and len(text) <= 20 and text.isascii() and text.isdigit() else None
