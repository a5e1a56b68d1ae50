"""Send the nemesis's requests to nodes. They bypass the proxy, so no network fault blocks them."""

from __future__ import annotations

import asyncio
from http import HTTPStatus
from typing import Final, Protocol

import msgspec

from jepsen_lite.targets.huffleraft.clients.connection import Broken, Connection, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest, HttpResponse
from jepsen_lite.targets.huffleraft.transport import Transport

TIMEOUT_SECONDS: Final = 2.0
"""The timeout for one request to a node."""


class _Cluster(Protocol):
    transport: Transport

    def leader(self) -> str | None: ...
    def ports(self, node: str) -> tuple[int, ...]: ...
    def slowed(self, within: float) -> float: ...


class _NewLeader(msgspec.Struct):
    leader: str


async def transfer_leadership(cluster: _Cluster, node: str, to: str | None) -> str | None:
    """Ask *node* to transfer leadership.

    Return the id of the new leader from the node's response, or None on failure.
    """
    body = b"" if to is None else msgspec.json.encode({"to": to})
    response = await _send(cluster, node, HttpRequest("POST", "/v1/leader/transfer", body))
    if response is None or response.status != HTTPStatus.OK:
        return None
    try:
        return msgspec.json.decode(response.body, type=_NewLeader).leader
    except msgspec.DecodeError:
        # Ignore a malformed response. The checks are responsible for reporting a broken node.
        return None


async def remove_member(cluster: _Cluster, node: str) -> int | None:
    """Ask the leader to remove *node*. Return the HTTP status, or None if there is no response.

    The request is idempotent. Callers do not trust the response. They repeat the request until
    status polls confirm the removal.

    The leader's own removal is forced. It would otherwise hand over first, and no run would test a
    leader that commits its own removal.
    """
    leader = cluster.leader()
    if leader is None:
        return None
    query = "?force=true" if node == leader else ""
    response = await _send(cluster, leader, HttpRequest("DELETE", f"/v1/members/{node}{query}"))
    return None if response is None else response.status


async def _send(cluster: _Cluster, node: str, request: HttpRequest) -> HttpResponse | None:
    """Send *request* directly to *node*. Return the response, or None on failure or timeout."""
    try:
        async with asyncio.timeout(cluster.slowed(TIMEOUT_SECONDS)):
            address = f"127.0.0.1:{cluster.ports(node)[0]}"
            connection = await Connection.open(address, cluster.transport.context)
            try:
                return await connection.exchange(request)
            finally:
                await connection.close()
    except (NoConnection, Broken, TimeoutError):
        return None
