"""One request to one node, and what can be known from its answer.

Nothing is sent, followed or repeated here, and nothing is believed that does not bear a node's
name: a proxy's error page says nothing of what a node did.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final
from urllib.parse import quote, urlsplit

import msgspec

from huffleraft.client.outcomes import Attempt
from huffleraft.kv.limits import VALUE_BYTES_MAX

ANSWER_BYTES_MAX: Final = 8 * VALUE_BYTES_MAX
"""The longest answer: a mebibyte of keys in JSON, which may take six bytes for one."""

CONNECT_SECONDS: Final = 1.0

CONNECTIONS: Final = 100
"""Concurrent requests of one client to one node, not counting long polls; further ones wait."""

_TLS_REQUIRED: Final = (
    "this node accepts only TLS; give its CA certificate with --tls-ca or HUFFLERAFT_TLS_CA "
    "(in Python, with tls=)"
)
"""Replaces the node's advice to use https, which is of no use with an endpoint."""


class Request(msgspec.Struct, frozen=True):
    """What is to be sent, to whichever node."""

    method: str
    path: str
    """Percent-encoded, as it goes on the wire."""
    query: str = ""
    """Likewise; empty where there is none."""
    body: bytes = b""
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)
    timed: bool = True
    """Whether the node takes a `timeout`; else it answers at once."""

    @property
    def target(self) -> bytes:
        """Path and query, as they go on the wire."""
        return (f"{self.path}?{self.query}" if self.query else self.path).encode("ascii")

    def with_option(self, option: str) -> Request:
        """Return a copy with *option*, such as `leader=forward`, added to the query."""
        query = f"{self.query}&{option}" if self.query else option
        return msgspec.structs.replace(self, query=query)

    def with_timeout(self, seconds: float) -> Request:
        """Return a copy that allows the node *seconds*, and so takes no further `timeout`."""
        option = f"timeout={max(seconds, 0.001):.3f}"
        query = f"{self.query}&{option}" if self.query else option
        return msgspec.structs.replace(self, query=query, timed=False)


class Response(msgspec.Struct, frozen=True):
    """What came back, and what can be known from it; also of a request without an answer."""

    attempt: Attempt
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)
    """By their names in small letters."""
    body: bytes = b""
    problem: dict[str, Any] = msgspec.field(default_factory=dict)

    @property
    def leader(self) -> str | None:
        """Where the node says that the leader is, HOST:PORT."""
        if self.attempt.status != 307:
            return None
        return urlsplit(self.headers.get("location", "")).netloc or None

    @property
    def retry_after(self) -> float | None:
        """The pause that the node advises, in seconds."""
        advised = self.problem.get("retry_after_ms")
        return advised / 1000 if isinstance(advised, int) else None

    @property
    def replayed(self) -> bool:
        """Whether it is the kept answer to a write that was sent before."""
        return "huffleraft-replayed" in self.headers


def key_path(route: str, key: str) -> str:
    """The path of *key* on *route*: every byte of it is data."""
    return route + quote(key, safe="")


def parse_response(
    endpoint: str, status: int, fields: Iterable[tuple[str, str]], body: bytes
) -> Response:
    """What *endpoint* said, whole; *fields* are its headers."""
    headers = {name.lower(): value for name, value in fields}
    node = headers.get("huffleraft-node")
    problem: dict[str, Any] = {}
    if status >= 300:
        problem = _problem(headers, body)
    if node is None or (status >= 300 and not problem):
        return foreign_answer(endpoint, f"an answer with status {status} that no node gives")
    code = problem.get("code")
    attempt = Attempt(
        endpoint=endpoint,
        code=code,
        definite=problem.get("definite") is not False,
        detail=_TLS_REQUIRED if code == "tls-required" else str(problem.get("detail", "")),
        status=status,
        node=node,
        term=_number(headers.get("huffleraft-term")),
        index=_number(headers.get("huffleraft-index")),
    )
    return Response(attempt, headers, body, problem)


def foreign_answer(endpoint: str, detail: str) -> Response:
    """An answer that no node gives."""
    return _failure(endpoint, "foreign-answer", detail)


def timed_out(endpoint: str, seconds: float) -> Response:
    """No answer, or no whole one, within *seconds*."""
    return _failure(endpoint, "timed-out", f"no whole answer within {seconds:.3g} s")


def too_long(endpoint: str) -> Response:
    """An answer longer than any that a node gives."""
    return foreign_answer(endpoint, "the answer has no end")


def unreachable(endpoint: str, why: object) -> Response:
    """Nothing was sent, as there is no connection."""
    return _failure(endpoint, "unreachable", f"no connection: {why}", definite=True)


def no_free_connection(endpoint: str) -> Response:
    """Nothing was sent, because other requests used all connections until the deadline."""
    return unreachable(endpoint, f"{CONNECTIONS} other requests to this node are in flight")


def connection_lost(endpoint: str, error: Exception) -> Response:
    """The connection ended by *error* before the answer was whole."""
    cause: BaseException | None = error
    while cause is not None:
        reason = str(getattr(cause, "reason", ""))
        if "ALERT" in reason and ("CERTIFICATE" in reason or "UNKNOWN_CA" in reason):
            # In TLS 1.3 a client that has sent its request learns only now that it was refused.
            why = f"the node does not take this client's certificate: {reason}"
            return _failure(endpoint, "certificate-refused", why, definite=True)
        cause = cause.__cause__ or cause.__context__
    return _failure(endpoint, "connection-lost", str(error) or type(error).__name__)


def _failure(endpoint: str, code: str, detail: str, *, definite: bool = False) -> Response:
    return Response(Attempt(endpoint=endpoint, code=code, definite=definite, detail=detail))


def _problem(headers: Mapping[str, str], body: bytes) -> dict[str, Any]:
    """The problem document in *body*; empty where it is none."""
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
    """None for what is no number of 64 bits' length; `int` raises for thousands of digits."""
    return int(text) if text and len(text) <= 20 and text.isascii() and text.isdigit() else None
