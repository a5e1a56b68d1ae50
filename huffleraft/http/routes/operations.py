"""The `operation` label under which a request is counted in the metrics.

The alert rules select `get`, `set` and `delete`, so every request that reads or writes data needs
one of these. A request that waits by design, such as a watch, is `other`: its latency says nothing
about the node.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.http.limits import CALL_PATH, CAS_PATH, TRANSACTIONS_PATH
from huffleraft.http.messages import Request

KEY_OPERATIONS: Final[Mapping[str, str]] = {
    "GET": "get",
    "HEAD": "get",
    "PUT": "set",
    "DELETE": "delete",
}
"""The label of a request for `/v1/kv/KEY`, by method."""

_LEASES_PATH: Final = b"/v1/leases/"

_POST_OPERATIONS: Final[Mapping[bytes, str]] = {
    TRANSACTIONS_PATH: "set",
    b"/v3/kv/range": "get",
    b"/v3/kv/put": "set",
    b"/v3/kv/deleterange": "delete",
    b"/v3/kv/txn": "set",
    b"/v3/lease/grant": "set",
    b"/v3/lease/keepalive": "get",
    b"/v3/lease/revoke": "delete",
    b"/v3/lease/timetolive": "get",
    b"/v3/lease/leases": "get",
    b"/v3/kv/lease/revoke": "delete",
    b"/v3/kv/lease/timetolive": "get",
    b"/v3/kv/lease/leases": "get",
}


def classify(request: Request) -> str:
    """Return the label of a request for any route but `/v1/kv/KEY`."""
    method, path = request.method, request.path
    if method not in ("GET", "HEAD", "POST"):
        return "other"
    if path.startswith(_LEASES_PATH):  # a renewal is served like a read, without a log entry
        return "get"
    if method != "POST":
        return "get" if path == b"/v1/kv" else "other"
    if path.startswith((CAS_PATH, CALL_PATH)):
        return "set"
    return _POST_OPERATIONS.get(path, "other")
