"""The error responses of the HTTP API, which are RFC 9457 problem documents.

Each has a stable `code` for programs, a human-readable `detail`, and the flag `definite`. If
`definite` is true, the request had no effect and will have none. `to_problem` converts the
exceptions of `huffleraft.errors`, and the other functions build the errors that exist only in HTTP.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import ClassVar, Final

import msgspec
from msgspec.structs import asdict

from huffleraft import errors
from huffleraft.errors.requests import MembersAwaited
from huffleraft.node import wire

PROBLEM_TYPE: Final = b"application/problem+json"

RETRY_MS = 100
"""The retry delay that is suggested to clients when the node has no better estimate."""

_UNREACHABLE_RETRY_MS = 500
"""The retry delay that is suggested when a joining node could not be reached."""

_DETAIL_LENGTH_MAX = 1_000


@dataclass(frozen=True, slots=True)
class Problem:
    """An error response: an HTTP status, a stable code and a human-readable message.

    `more` holds additional fields of the document, and `headers` additional response headers.
    """

    status: int
    code: str
    detail: str
    definite: bool = True
    more: Mapping[str, object] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)

    media_type: ClassVar[bytes] = PROBLEM_TYPE

    def document(self) -> bytes:
        """Return the response body: a JSON object and a newline."""
        title = self.code.replace("-", " ")
        fields = wire.Problem(
            "about:blank", title, self.status, self.code, self.definite, self.detail
        )
        members = {**asdict(fields), **self.more}
        return msgspec.json.encode(members) + b"\n"


# Errors that exist only in HTTP.


def malformed(why: str) -> Problem:
    """Return the 400 for input that is not a valid HTTP request."""
    return Problem(400, "bad-request", f"the request cannot be understood: {why}")


def shorten(detail: str) -> str:
    """Cut the middle out of a long message, such as a decoder's error that quotes a huge input."""
    half = _DETAIL_LENGTH_MAX // 2
    return detail if len(detail) <= _DETAIL_LENGTH_MAX else f"{detail[:half]}...{detail[-half:]}"


def refused(status: int, code: str, detail: str) -> Problem:
    """Return a definite error (the request had no effect) with no extra fields or headers."""
    return Problem(status, code, detail)


def head_too_large(limit: int, what: str) -> Problem:
    """Return the 431 for a request head that exceeds *limit*. *what* is "bytes" or "headers"."""
    return refused(431, "head-too-large", f"the request's head has more than {limit} {what}")


def body_too_large(size: int | None, limit: int) -> Problem:
    """Return the 413 for a body that exceeds *limit*. *size* is its Content-Length, if known."""
    has = f"has {size} bytes" if size is not None else f"has more than {limit} bytes"
    return refused(
        413,
        "value-too-large",
        f"the body {has}, but only {limit} are allowed; split the value over several keys",
    )


def too_slow(what: str, seconds: float) -> Problem:
    """Return the 408 for a request that did not arrive in time."""
    return refused(
        408, "request-timeout", f"{what} did not arrive within {seconds:g} s; send it again"
    )


def too_many_connections(limit: int) -> Problem:
    """Return the 503 for a connection that exceeds the limit."""
    return _retry_later(
        "too-many-connections",
        f"this node has reached its limit of {limit} client connections; try again in "
        f"{RETRY_MS} ms, or use another node",
        RETRY_MS,
    )


def not_ready(reason: str, lag: int) -> Problem:
    """Return the 503 of a failed readiness check. *lag* counts log entries."""
    problem = _retry_later("not-ready", f"this node is not ready: {reason}", RETRY_MS)
    return replace(problem, more={**problem.more, "reason": reason, "lag": lag})


def tls_required() -> Problem:
    """Return the 403 for a plaintext request to a node that requires TLS."""
    return refused(403, "tls-required", "this node accepts only TLS; use https")


def key_not_found() -> Problem:
    """Return the 404 for a read of a key that does not exist."""
    return refused(404, "key-not-found", "there is no such key")


def lease_over(lease: int) -> Problem:
    """Return the 404 for a lease that has ended or never existed."""
    return refused(
        404,
        "lease-over",
        f"lease {lease} has expired, was revoked or never existed; grant a new one",
    )


def no_backup() -> Problem:
    """Return the 404 for a request to download a backup when the node has no backup."""
    return refused(404, "no-backup", "this node has no backup; make one with POST /v1/backup")


def precondition_failed(tag: str) -> Problem:
    """Return the 412 for a read whose `If-Match` does not match the current ETag, *tag*."""
    has = f"the current ETag is {tag}" if tag else "this resource has no ETag"
    return refused(412, "precondition-failed", f"If-Match does not match: {has}")


def key_exists(tag: str) -> Problem:
    """Return the 412 for a PUT that has `If-None-Match: *` when the key already exists."""
    detail = f"the key already exists, with the ETag {tag}; nothing was changed"
    return refused(412, "precondition-failed", detail)


def cas_mismatch(found: wire.Mismatch) -> Problem:
    """Return the 409 for a compare-and-set that found a different value."""
    detail = "the key does not have the expected value; nothing was changed"
    return Problem(409, "cas-mismatch", detail, more=asdict(found))


def no_such_route(path: str) -> Problem:
    """Return the 404 for a path that matches no route."""
    shown = path if len(path) <= 80 else path[:77] + "..."
    return refused(
        404,
        "no-such-route",
        f"there is nothing at {shown}; keys are at /v1/kv/KEY, and this node's status is at "
        "/v1/status",
    )


def method_not_allowed(method: str, allowed: str) -> Problem:
    """Return the 405 for an unsupported method. *allowed* lists the supported ones."""
    return Problem(
        405,
        "method-not-allowed",
        f"{method} is not allowed on this path; it allows {allowed}",
        headers={"Allow": allowed},
    )


def internal_error() -> Problem:
    """Return the 500 for a bug in huffleraft. The request's outcome is unknown."""
    return Problem(
        500,
        "internal-error",
        "internal error, see the node's log; the request may or may not have taken effect",
        definite=False,
    )


def _retry_later(code: str, detail: str, retry_after_ms: int, **more: str) -> Problem:
    return Problem(
        503,
        code,
        detail,
        more={"retry_after_ms": retry_after_ms, **more},
        headers={"Retry-After": str(math.ceil(retry_after_ms / 1000))},
    )


# Errors that the node raises.


def to_problem(error: errors.HuffleraftError, target: bytes = b"") -> Problem:
    """Convert *error* to a problem. *target* is the request's path and query, for redirects."""
    match error:
        case errors.NotLeader(leader, address) if address is not None:
            return Problem(
                307,
                error.code,
                str(error),
                more={"leader": leader, "leader_address": address},
                headers={"Location": f"http://{address}{target.decode('ascii')}"},
            )
        case errors.DiskFull():
            return _retry_later(error.code, str(error), error.retry_after_ms)
        case (
            errors.NotLeader()
            | errors.ReadTimedOut()
            | errors.TooStale()
            | errors.Stopping()
            | errors.Halted()
            | errors.StateNotSaved()
            | errors.TooManyWatches()
            | errors.LevelTooLow()
            | errors.StorageFull()  # from a backup, a snapshot or a hash
        ):
            return _retry_later(error.code, str(error), RETRY_MS)
        case MembersAwaited(retry_after_ms):
            return _retry_later(error.code, str(error), retry_after_ms, cause=error.cause)
        case (
            errors.NoLeader(retry_after_ms)
            | errors.Overloaded(retry_after_ms)
            | errors.ChangePending(retry_after_ms)
            | errors.TransferPending(retry_after_ms)
        ):
            return _retry_later(error.code, str(error), retry_after_ms)
        case errors.MemberUnreachable():
            return _retry_later(error.code, str(error), _UNREACHABLE_RETRY_MS)
        case (
            errors.MemberRefused()
            | errors.MemberRemoved()
            | errors.QuorumAtRisk()
            | errors.TransferRefused()
            | errors.IndexMissed()
            | errors.StateDiverged()
        ):
            return Problem(409, error.code, str(error))
        case errors.Forbidden():
            return Problem(403, error.code, str(error))
        case errors.TransactionRefused(fault, why):
            return Problem(409, error.code, str(error), more=asdict(wire.Refused(fault, why)))
        case errors.HistoryGone(first=first):
            return Problem(410, error.code, str(error), more={"first": first})
        case errors.ConditionFailed(index):
            tag = {} if index is None else {"ETag": f'"{index}"'}
            return Problem(412, error.code, str(error), headers=tag)
        case errors.NoSuchMember():
            return Problem(404, error.code, str(error))
        case errors.OutcomeUnknown(cause=str(cause)):
            return Problem(504, error.code, str(error), definite=False, more={"cause": cause})
        case errors.OutcomeUnknown() | errors.TransferUndecided():
            return Problem(504, error.code, str(error), definite=False)
        case errors.InvalidKey() | errors.BadRequest() | errors.LeaseDisabled():
            return Problem(400, error.code, shorten(str(error)))
        case errors.ValueTooLarge():
            return Problem(413, error.code, str(error))
        case errors.MethodRaised():
            more = asdict(
                wire.Raised(method=error.method, error=error.error, message=error.message)
            )
            return Problem(422, error.code, str(error), definite=False, more=more)
        case errors.SessionUnknown() | errors.SequencePassed():
            return Problem(409, error.code, str(error), definite=False)
        case _:
            # The remaining errors should never reach a client. If one does, its `definite`
            # attribute says whether the request is known to have had no effect.
            return Problem(500, error.code, str(error), definite=error.definite)
