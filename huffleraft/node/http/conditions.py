"""Evaluates `If-Match` and `If-None-Match`, in the order that RFC 9110 prescribes (13.2.2).

A client that already has a value can send the value's `ETag`, and gets 304 without a body if the
value is still current. For a read, these headers are evaluated only if the response would otherwise
be 200. For a write, this module just parses `If-Match`, and the state machine evaluates the
condition when it applies the write's log entry.

This API has no modification dates and serves no byte ranges. It therefore ignores
`If-Modified-Since`, `If-Unmodified-Since`, `Range` and `If-Range`, as the RFC allows (13.1.3,
13.1.4 and 14.2).
"""

from __future__ import annotations

import re
from typing import Final

from huffleraft.core.types import LogIndex
from huffleraft.errors import BadRequest
from huffleraft.node.http.messages import Headers, Response, problem_response
from huffleraft.node.http.problems import precondition_failed
from huffleraft.node.kv.limits import CONDITIONS_MAX
from huffleraft.node.machine.limits import INTEGER_MAX

_INDEX: Final = re.compile(rb'"([1-9][0-9]{0,17})"')

_TAG: Final = re.compile(rb'(W/)?("[^"]*")')


def apply_conditions(headers: Headers, response: Response) -> Response:
    """Apply the conditions in a request's *headers* to its 200 *response*.

    Return *response* if they hold, and a 304 or 412 response otherwise.
    """
    match = none_match = b""
    for name, value in headers:
        if name == b"if-match":
            match += b"," + value
        elif name == b"if-none-match":
            none_match += b"," + value
    if not match and not none_match:
        return response
    tag = next((value for name, value in response.headers if name == b"ETag"), b"")
    kept = tuple(one for one in response.headers if one[0].lower() != b"content-type")
    if match and not _matches(match, tag, weakly=False):
        return problem_response(precondition_failed(tag.decode()), kept)
    if none_match and _matches(none_match, tag, weakly=True):
        return Response(304, kept)
    return response


def parse_if_match(headers: Headers) -> tuple[LogIndex, ...] | None:
    """Parse the ETags in a write's `If-Match` header, and return them as log indexes.

    A key's ETag is the log index of its last change. The write takes effect only if the key's ETag
    is among the returned indexes.

    Returns None if there is no such header. Returns an empty tuple for `*`, which matches any
    existing key. Raises BadRequest if the header has too many ETags.
    """
    match = b",".join(value for name, value in headers if name == b"if-match")
    if not match:
        return None
    if match.strip(b", \t") == b"*":
        return ()
    strong = (tag for weak, tag in _TAG.findall(match) if not weak)
    indexes = tuple(int(found[1]) for found in map(_INDEX.fullmatch, strong) if found)
    if len(indexes) > CONDITIONS_MAX:
        raise BadRequest(f"If-Match has more than {CONDITIONS_MAX} ETags; send fewer")
    # If no ETag is a valid log index, return an index that no key has, so that the write fails.
    return indexes or (INTEGER_MAX,)


def _matches(listed: bytes, tag: bytes, *, weakly: bool) -> bool:
    """Return whether the ETag *tag* is in the header value *listed*.

    A weak ETag in the header can match only if *weakly* is true (RFC 9110, 8.8.3.2).
    """
    if listed.strip(b", \t") == b"*":
        return True
    return any(one == tag and (weakly or not weak) for weak, one in _TAG.findall(listed))
