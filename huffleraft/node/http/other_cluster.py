"""Refuses a request whose `Huffleraft-Cluster` header names another cluster than this node's.

Session ids and log indexes recur in every cluster, and so do lease ids that clients choose. A
client that outlives its cluster could therefore use somebody else's. It gets the error that it
would get if its own had ended, with the cause `other-cluster`.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from huffleraft import errors
from huffleraft.node import wire
from huffleraft.node.http.messages import Request
from huffleraft.node.http.options import SESSION
from huffleraft.node.http.problems import RETRY_MS, Problem, to_problem
from huffleraft.node.service.service import Service

CLUSTER: Final = b"huffleraft-cluster"

IDENTITY_PATTERN: Final = "^[0-9a-f]{16}$"

_CATCH_UP_SECONDS: Final = 1.0


async def refuse(api: Service, request: Request, named: bytes) -> Problem:
    """Return the error for *request*, whose header has *named* and not this node's identity.

    Raises BadRequest, and the errors of any read if the node does not know its identity.
    """
    identity = named.decode("latin-1")
    if not re.fullmatch(IDENTITY_PATTERN, identity):
        raise errors.BadRequest(
            f"{wire.CLUSTER_HEADER} is {identity[:40]!r}; expected the 16 hexadecimal digits from "
            "that header of a response"
        )
    if await api.may_belong_to(identity, _CATCH_UP_SECONDS):
        # To serve the request this late could reorder it with those that are pipelined after it.
        why = f"this node has not yet learned whether it belongs to the cluster {identity}"
        return replace(to_problem(errors.NoLeader(RETRY_MS)), detail=f"{why}; try again")
    status, code, more, advice = _ending(request)
    why = f"the request is for the cluster {identity}, but this node belongs to another one"
    return Problem(status, code, f"{why}; {advice}", more={**more, "cause": wire.OTHER_CLUSTER})


def _ending(request: Request) -> tuple[int, str, dict[str, object], str]:
    """Return the status, the code, further fields and advice for a request of another cluster."""
    if request.path == wire.WATCH.encode():
        return 410, errors.HistoryGone.code, {"first": 0}, "read the keys, and watch from there"
    if request.path.startswith((wire.LEASE.encode(), wire.LOCK_WAIT.encode())):
        return 404, "lease-over", {}, "grant a new lease"
    if request.method not in ("GET", "HEAD") and any(one == SESSION for one, _ in request.headers):
        return 409, errors.SessionUnknown.code, {}, "register a new session"
    return 412, errors.ConditionFailed.code, {}, "check the address"
