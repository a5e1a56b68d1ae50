"""What a request's head may be, and what it says of the body to come.

Decided here once, whichever parser found where the head ends.
"""

from __future__ import annotations

from typing import Final

from huffleraft.http.limits import HEAD_BYTES_MAX, HEADERS_MAX, resolve_alias
from huffleraft.http.messages import Request
from huffleraft.http.problems import Problem, body_too_large, head_too_large, malformed, refused

_DIGITS_MAX: Final = 20
"""More than any length needs; h11 takes no more."""


def head_of(
    method: bytes, target: bytes, version: str, headers: list[tuple[bytes, bytes]]
) -> Request | Problem:
    """The request that a head begins, or what is wrong with it."""
    if version not in ("1.1", "1.0"):
        return refused(
            505, "http-version-unknown", f"HTTP/{version[:8]} is not spoken here; send HTTP/1.1"
        )
    if len(headers) > HEADERS_MAX:
        return head_too_large(HEADERS_MAX, "headers")
    size = len(method) + len(target)
    hosts = 0
    connection = b""
    lowered = []
    for name, value in headers:
        size += len(name) + len(value) + 4
        low = name.lower()
        lowered.append((low, value))
        if low == b"host":
            hosts += 1
        elif low == b"connection":
            connection += b"," + value.lower()
        elif low == b"proxy-connection" and b"close" in value.lower():
            connection += b",close"  # llhttp holds whoever says so to it
    if size > HEAD_BYTES_MAX:
        return head_too_large(HEAD_BYTES_MAX, "bytes")
    if method == b"CONNECT":
        return malformed("CONNECT asks for a tunnel, and this is no proxy")
    http_1_1 = version == "1.1"
    if hosts > 1 or (http_1_1 and not hosts):
        return malformed("an HTTP/1.1 request has exactly one Host header; send one")
    path, _mark, query = (target if target[:1] == b"/" else _origin_form(target)).partition(b"?")
    if not path.startswith(b"/"):
        return malformed("its target is no path; send METHOD /path HTTP/1.1")
    if not path.isascii() or not query.isascii() or b"#" in target:
        return malformed("its target holds bytes that must be percent-encoded; encode them")
    keep_alive = http_1_1
    if connection:
        tokens = {token.strip() for token in connection.split(b",")}
        keep_alive = b"close" not in tokens and (http_1_1 or b"keep-alive" in tokens)
    path = resolve_alias(path)  # here, so that access rules, limits and routes see the same path
    return Request(method.decode("ascii"), path, query, tuple(lowered), b"", keep_alive, http_1_1)


def _origin_form(target: bytes) -> bytes:
    """The path and query of *target*, if it is a whole URL, as if to a proxy."""
    scheme, mark, rest = target.partition(b"://")
    if mark and scheme.lower() in (b"http", b"https"):
        slash = rest.find(b"/")
        return rest[slash:] if slash >= 0 else b"/"
    return target


def is_chunked(head: Request) -> bool:
    """Whether the length of the body that *head* announces is not known before its end."""
    return any(name == b"transfer-encoding" for name, _value in head.headers)


def body_announced(head: Request, body_max: int) -> tuple[int, bool] | Problem:
    """How many bytes the body may have, and whether its client waits for leave to send it.

    Or why none like it is taken.
    """
    length: int | None = None
    chunked = expects = False
    for name, value in head.headers:
        if name == b"content-length":
            # Both parsers refuse what is no number, and more than one; llhttp takes any zeros.
            if len(value) > _DIGITS_MAX:
                return malformed("its Content-Length has too many digits")
            length = int(value)
        elif name == b"transfer-encoding":
            chunked = True
            if value.lower() != b"chunked":
                return refused(
                    501,
                    "transfer-coding-unknown",
                    "the body has a transfer coding other than chunked; send it chunked or with "
                    "its length",
                )
        elif name == b"expect":
            expects = value.lower() == b"100-continue"
            if not expects:
                return refused(417, "expectation-failed", "only 100-continue can be expected here")
    if chunked and (length is not None or not head.http_1_1):
        return malformed("its body is chunked, and so can have no length beside it")
    if length is not None and length > body_max:
        return body_too_large(length, body_max)
    size = body_max if chunked else length or 0
    return size, expects and head.http_1_1 and size > 0
