"""Translate operations into requests to huffleraft's HTTP API, and classify the responses.

A response is trusted only if it clearly comes from a huffleraft node. For example, a response with
a malformed body could come from an intermediary, so it reveals nothing about what the node did.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, TypeAlias
from urllib.parse import quote, urlsplit

import msgspec

from jepsen_lite.history.models import AS_ASKED
from jepsen_lite.support.values import Value
from jepsen_lite.workload.clients.request import Request

_MISMATCH: Final = "cas-mismatch"
_NO_KEY: Final = "key-not-found"
_DENIALS: Final = frozenset({"transaction-refused", "lease-over", "history-gone"})


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """An HTTP request that has not been serialized yet."""

    method: str
    target: str
    body: bytes = b""


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """An HTTP response. Header names are in lowercase."""

    status: int
    headers: Mapping[str, str]
    body: bytes


@dataclass(frozen=True, slots=True)
class Done:
    """The operation succeeded.

    *value* is the result of a read. *body* is the decoded response to a transaction, a lease
    renewal or a watch.
    """

    value: Value = None
    body: object = None


@dataclass(frozen=True, slots=True)
class Mismatched:
    """A compare-and-set found the value *observed* instead of the one it expected."""

    observed: Value


@dataclass(frozen=True, slots=True)
class Denied:
    """The node evaluated the request and rejected it, for example because its lease had expired.

    *problem* is the complete error document from the response.
    """

    code: str
    problem: object


@dataclass(frozen=True, slots=True)
class Redirected:
    """The request had no effect and should be sent to *address* (host:port) instead."""

    address: str
    code: str


@dataclass(frozen=True, slots=True)
class Refused:
    """The request definitely had no effect, so it is safe to retry."""

    code: str


@dataclass(frozen=True, slots=True)
class Unclear:
    """The request may or may not have taken effect. *code* is a human-readable reason."""

    code: str


Answer: TypeAlias = Done | Mismatched | Denied | Redirected | Refused | Unclear


class _Problem(msgspec.Struct):
    """The fields of huffleraft's error responses that are needed to classify them."""

    code: str
    definite: bool
    current: str | None = None


_decode_problem = msgspec.json.Decoder(_Problem).decode


def http_request(request: Request, within: float) -> HttpRequest:
    """Build the HTTP request for an operation, with a server-side timeout of *within* seconds."""
    key, limit = quote(request.key, safe="/"), f"timeout={within:g}"
    match request.f:
        case "read":
            consistency = "&consistency=lease" if request.lease else ""
            return HttpRequest("GET", f"/v1/kv/{key}?{limit}{consistency}")
        case "write":
            return HttpRequest("PUT", f"/v1/kv/{key}?{limit}", _bytes(request.value))
        case "delete":
            return HttpRequest("DELETE", f"/v1/kv/{key}?{limit}")
        case "cas":
            old, new = request.pair()
            expected = None if old is None else b64encode(_bytes(old)).decode()
            body = {"old": expected, "new": b64encode(_bytes(new)).decode()}
            return HttpRequest("POST", f"/v1/cas/{key}?{limit}", msgspec.json.encode(body))
        case "transaction":
            transaction = msgspec.json.encode(request.value)
            return HttpRequest("POST", f"/v1/transactions?{limit}", transaction)
        case "renew":
            return HttpRequest("POST", f"/v1/leases/{request.value}?{limit}")
        case "watch":
            query = f"prefix={quote(request.key, safe='')}&after_index={request.value}"
            return HttpRequest("GET", f"/v1/watch?{query}&{limit}")
        case unknown:
            raise ValueError(f"unknown operation {unknown!r}")


def classify_response(request: Request, response: HttpResponse) -> Answer:
    """Interpret *response* as the result of one attempt at *request*."""
    if response.status in _SUCCESS[request.f]:
        return _done(request, response)
    try:
        problem = _decode_problem(response.body)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return Unclear(f"foreign-body-{response.status}")
    if response.status == 404 and problem.code == _NO_KEY and request.f == "read":
        return Done(None)
    if response.status == 409 and problem.code == _MISMATCH and request.f == "cas":
        return _mismatched(problem)
    if problem.code in _DENIALS:
        return Denied(problem.code, msgspec.json.decode(response.body))
    if not problem.definite:
        return Unclear(problem.code)
    if response.status == 307:
        address = urlsplit(response.headers.get("location", "")).netloc
        return Redirected(address, problem.code) if address else Refused(problem.code)
    return Refused(problem.code)


_SUCCESS: Final[Mapping[str, frozenset[int]]] = {
    "read": frozenset({200}),
    "write": frozenset({200}),
    "delete": frozenset({204}),
    "cas": frozenset({200}),
    **dict.fromkeys(AS_ASKED, frozenset({200})),
}


def _done(request: Request, response: HttpResponse) -> Answer:
    """Interpret a success response. It is trusted only if it has the `huffleraft-node` header."""
    if "huffleraft-node" not in response.headers:
        return Unclear(f"foreign-success-{response.status}")
    if request.f in AS_ASKED:
        return Done(body=msgspec.json.decode(response.body))
    return Done(decode_value(response.body)) if request.f == "read" else Done()


def decode_value(found: bytes | None) -> Value:
    """Decode the bytes that a client read, so that they can be recorded in the history as text.

    If the bytes are not valid UTF-8, return their `repr`. No client writes such a value, so the
    checker will report the read as a violation.
    """
    try:
        return None if found is None else found.decode()
    except UnicodeDecodeError:
        return repr(found)


def _mismatched(problem: _Problem) -> Answer:
    if problem.current is None:
        return Mismatched(None)
    try:
        return Mismatched(b64decode(problem.current, validate=True).decode())
    except ValueError:
        return Unclear("foreign-current")


def _bytes(value: object) -> bytes:
    return str(value).encode()
