"""Refuses a request for another cluster, or for entries that this cluster has lost.

The headers `Huffleraft-Cluster` and `Huffleraft-Position` say what the request is for.
Session ids and log indexes recur in every cluster, and in one that has gone back in time. So do
lease ids. A client could therefore use somebody else's. It gets the error that it would get if its
own had ended, with the cause `other-cluster`.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from huffleraft import errors
from huffleraft.driver.history import Position, Presence
from huffleraft.node import wire
from huffleraft.node.http.messages import Request
from huffleraft.node.http.options import SESSION
from huffleraft.node.http.problems import RETRY_MS, Problem, to_problem
from huffleraft.node.service.service import Service

CLUSTER: Final = b"huffleraft-cluster"
POSITION: Final = b"huffleraft-position"

_POSITION: Final = re.compile(wire.POSITION_PATTERN.encode())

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
    why = f"the request is for the cluster {identity}, but this node belongs to another one"
    return _refusal(request, why)


def can_serve_now(api: Service, named: bytes, *, is_local: bool) -> bool:
    """Return whether a request with the positions *named* needs no `check_positions`.

    If it *is_local*, it may outlast the leader, so this node itself must have them.
    """
    if b"," in named:
        return all(can_serve_now(api, one.strip(), is_local=is_local) for one in named.split(b","))
    if (position := _parse(named)) is None:
        return False
    presence = api.positions.judge(position)
    if presence is Presence.UNKNOWN and not is_local:
        return api.positions.leader_has(position)
    return presence is Presence.PRESENT


async def check_positions(
    api: Service, request: Request, *, may_lag: bool, timeout: float | None
) -> Problem | None:
    """Return the error for *request*, if the cluster has lost one of the positions in it.

    Unless the request *may_lag*, a node that cannot tell catches up first. Raises BadRequest, and
    the errors of any read.
    """
    values = (value for name, value in request.headers if name == POSITION)
    for named in b",".join(values).split(b","):
        if (position := _parse(named.strip())) is None:
            raise errors.BadRequest(
                f"{wire.POSITION_HEADER} has {named[:60].decode('latin-1')!r}; expected "
                "TERM-TOKEN-INDEX from that header of a response"
            )
        if api.positions.judge(position) is Presence.UNKNOWN:
            if may_lag:
                continue
            await api.catch_up(timeout)
        if api.positions.judge(position) is not Presence.PRESENT:
            why = f"the cluster has lost the entry {position.index}, which the client has seen"
            return _refusal(request, f"{why}, so it has gone back in time")
    return None


def _parse(named: bytes) -> Position | None:
    parts = _POSITION.fullmatch(named)
    return Position(int(parts[1]), int(parts[2], 16), int(parts[3])) if parts else None


def _refusal(request: Request, why: str) -> Problem:
    status, code, more, advice = _ending(request)
    return Problem(status, code, f"{why}; {advice}", more={**more, "cause": wire.OTHER_CLUSTER})


def _ending(request: Request) -> tuple[int, str, dict[str, object], str]:
    """Return the status, the code, further fields and advice for a request of another cluster."""
    if request.path == wire.WATCH.encode():
        return 410, errors.HistoryGone.code, {"first": 0}, "read the keys, and watch from there"
    if request.path.startswith((wire.LEASE.encode(), wire.LOCK_WAIT.encode())):
        return 404, "lease-over", {}, "grant a new lease"
    if request.method not in ("GET", "HEAD") and any(one == SESSION for one, _ in request.headers):
        return 409, errors.SessionUnknown.code, {}, "register a new session"
    return 412, errors.ConditionFailed.code, {}, "check the address and the data"
