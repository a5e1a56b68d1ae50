"""Errors in the form that etcd clients expect: a gRPC status code and a message.

Clients act on the code, and some also match the message. Wherever etcd has a message for an error,
exactly the same text is used here.
"""

from __future__ import annotations

from enum import IntEnum
from http import HTTPStatus
from typing import Final

import msgspec

from huffleraft import errors
from huffleraft.node.http.limits import is_for_etcd
from huffleraft.node.http.messages import Response
from huffleraft.node.http.problems import Problem

JSON: Final = (b"Content-Type", b"application/json")

TIMED_OUT: Final = "etcdserver: request timed out"
TOO_LARGE: Final = "etcdserver: request is too large"
TOO_MANY_OPERATIONS: Final = "etcdserver: too many operations in txn request"

_STRING_TYPE: Final = "type.googleapis.com/google.protobuf.StringValue"


class Code(IntEnum):
    """The gRPC status codes that this API uses."""

    INVALID_ARGUMENT = 3
    NOT_FOUND = 5
    PERMISSION_DENIED = 7
    FAILED_PRECONDITION = 9
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    """A client that gets this code tries the next node."""
    UNAUTHENTICATED = 16


_STATUS: Final = {
    Code.INVALID_ARGUMENT: 400,
    Code.NOT_FOUND: 404,
    Code.PERMISSION_DENIED: 403,
    Code.FAILED_PRECONDITION: 400,
    Code.OUT_OF_RANGE: 400,
    Code.UNIMPLEMENTED: 501,
    Code.INTERNAL: 500,
    Code.UNAVAILABLE: 503,
    Code.UNAUTHENTICATED: 401,
}
"""The HTTP status for each gRPC status code."""


# Like the errors in `huffleraft.errors`, this has no "Error" suffix.
class Refusal(Exception):  # noqa: N818  # our style omits the Error suffix
    """An error to send to an etcd client, with a gRPC status *code* and the message *why*.

    Clients compare the message with etcd's own messages, so any extra information goes in *detail*.
    """

    def __init__(self, code: Code, why: str, detail: str = "") -> None:
        super().__init__(why)
        self.code = code
        self.status = _STATUS[code]
        self.why = why
        self.detail = detail

    def response(self) -> Response:
        """Build the HTTP response that reports this error."""
        return Response(self.status, (JSON,), _document(self.code, self.why, self.detail))

    def encode_for_stream(self) -> bytes:
        """Encode this error as the final message of a stream."""
        document = {
            "grpc_code": self.code,
            "http_code": self.status,
            "message": self.why,
            "http_status": HTTPStatus(self.status).phrase,
        }
        return msgspec.json.encode({"error": document}) + b"\n"


def _document(code: Code, why: str, detail: str = "") -> bytes:
    document: dict[str, object] = {"error": why, "message": why, "code": code}
    if detail:
        document["details"] = [{"@type": _STRING_TYPE, "value": detail}]
    return msgspec.json.encode(document) + b"\n"


_CODES: Final = {
    401: Code.UNAUTHENTICATED,
    403: Code.PERMISSION_DENIED,
    408: Code.UNAVAILABLE,
    500: Code.INTERNAL,
    503: Code.UNAVAILABLE,
    504: Code.UNAVAILABLE,
}
"""The gRPC code for the HTTP status of a `Problem`. Any other status maps to INVALID_ARGUMENT."""


class _EtcdProblem(Problem):
    """An HTTP `Problem` whose body is in etcd's error format."""

    media_type = JSON[1]

    def document(self) -> bytes:
        """Encode the response body in etcd's error format."""
        return _document(_CODES.get(self.status, Code.INVALID_ARGUMENT), self.detail)


def adapt_problem(problem: Problem, path: bytes) -> Problem:
    """Convert *problem* to etcd's error format if *path* belongs to the etcd API."""
    if not is_for_etcd(path):
        return problem
    return _EtcdProblem(problem.status, problem.code, problem.detail, headers=problem.headers)


_FAULTS: Final = {
    "lease-unknown": (Code.NOT_FOUND, "etcdserver: requested lease not found"),
    "lease-taken": (Code.FAILED_PRECONDITION, "etcdserver: lease already exists"),
    "key-missing": (Code.INVALID_ARGUMENT, "etcdserver: key not found"),
}
"""Maps each reason for refusing a transaction to a gRPC code and etcd's error message."""


def to_refusal(error: errors.HuffleraftError) -> Refusal:
    """Convert one of the store's errors to the equivalent etcd error."""
    match error:
        case errors.TransactionRefused("too-much", why):
            return Refusal(Code.INVALID_ARGUMENT, TOO_LARGE, f"{why}; use smaller ranges")
        case errors.TransactionRefused(fault) if fault in _FAULTS:
            return Refusal(*_FAULTS[fault])
        case errors.DiskFull():
            # etcd's "database space exceeded" would make clients give up instead of moving on.
            return Refusal(Code.UNAVAILABLE, str(error))
        case errors.OutcomeUnknown(why, cause=errors.DiskFull.code):
            return Refusal(Code.UNAVAILABLE, TIMED_OUT, why)
        case errors.NoLeader() | errors.NotLeader():
            return Refusal(Code.UNAVAILABLE, "etcdserver: no leader")
        case errors.OutcomeUnknown() | errors.ReadTimedOut():
            return Refusal(Code.UNAVAILABLE, TIMED_OUT)
        case errors.ValueTooLarge():
            return Refusal(Code.INVALID_ARGUMENT, TOO_LARGE, str(error))
        case errors.HistoryGone():
            why = "etcdserver: mvcc: required revision has been compacted"
            return Refusal(Code.OUT_OF_RANGE, why)
        case errors.Forbidden():
            return Refusal(Code.PERMISSION_DENIED, "etcdserver: permission denied")
        case errors.InvalidKey() | errors.BadRequest():
            return Refusal(Code.INVALID_ARGUMENT, str(error))
        case errors.TransactionRefused("key-locked"):
            return Refusal(Code.FAILED_PRECONDITION, str(error))
        case _:
            return Refusal(Code.UNAVAILABLE, str(error))
