"""Requests the status of every member of a cluster, concurrently.

The given endpoints are queried first. The member list is taken from the most up-to-date reply, and
each member that has not replied yet is then queried at its own address. So one endpoint is enough
to find all members. Members are identified by id and not by address, since an endpoint may be a
proxy.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass, replace
from typing import Final

import anyio
import msgspec

from huffleraft.cli.common.security import tls_files, token_file
from huffleraft.client.async_transport import Http
from huffleraft.client.messages import Request
from huffleraft.client.retries import Send
from huffleraft.client.token import Authorization
from huffleraft.node import wire

_ROUNDS: Final = 3
"""The maximum number of rounds of status requests.

Each round can discover more members, because a newly found member may know a newer configuration.
"""


@dataclass(frozen=True, slots=True)
class Reply:
    """The result of a status request to one address.

    If the request succeeded, *status* is the node's status. Otherwise *why* explains the failure.
    """

    address: str
    member: str | None
    """The id of the member at this address, or None if it is unknown."""
    status: wire.Status | None = None
    why: str | None = None
    code: str | None = None
    """The error code, if the node responded with an error."""


async def query_cluster(endpoints: Sequence[str], seconds: float) -> list[Reply]:
    """Request the status of *endpoints* and of all other members, and return the replies."""
    async with status_client(endpoints) as client:
        return await client.discover(endpoints, seconds)


@asynccontextmanager
async def status_client(endpoints: Sequence[str]) -> AsyncIterator[StatusClient]:
    """Yield a `StatusClient` that uses the command's TLS and token options."""
    files = tls_files()
    authorization = Authorization(token_file(), endpoints, encrypted=files is not None)
    async with aclosing(Http(files)) as http:
        yield StatusClient(http, authorization)


@dataclass(frozen=True, slots=True)
class StatusClient:
    """Sends status requests to nodes. In its methods, *seconds* is the timeout of one request."""

    http: Http
    authorization: Authorization

    async def discover(self, endpoints: Sequence[str], seconds: float) -> list[Reply]:
        """Return a reply for each endpoint, and for each member that is found through them."""
        replies: list[Reply] = []
        pending: Mapping[str, str | None] = dict.fromkeys(endpoints)
        for _ in range(_ROUNDS):
            replies += await self.query(pending, seconds)
            responding = {status.id for status in majority_statuses(replies)}
            queried = {reply.address for reply in replies}
            pending = {
                address: member
                for address, member in _members_by_address(replies).items()
                if member not in responding and address not in queried
            }
        members = _members_by_address(replies)
        return [
            one if one.member else replace(one, member=members.get(one.address)) for one in replies
        ]

    async def query(
        self, addresses: Mapping[str, str | None], seconds: float, query: str = ""
    ) -> list[Reply]:
        """Query *addresses*, given as {address: member id or None}, and return their replies."""
        replies: dict[str, Reply] = {}

        async def fetch(address: str, member: str | None) -> None:
            replies[address] = await self._fetch(address, member, seconds, query)

        async with anyio.create_task_group() as tasks:
            for address, member in addresses.items():
                tasks.start_soon(fetch, address, member)
        return [replies[address] for address in addresses]

    async def _fetch(self, address: str, member: str | None, seconds: float, query: str) -> Reply:
        """Return the status of the node at *address*, or the reason why it is unavailable."""
        request = Request("GET", wire.STATUS, query, headers=self.authorization.headers(address))
        response = await self.http.ask(Send(address, request, seconds))
        attempt = response.attempt
        if attempt.code == "timed-out":
            return Reply(address, member, why=f"no response within {seconds:g} s")
        if attempt.status is None:
            return Reply(address, member, why=f"cannot be reached: {attempt.detail}")
        if attempt.status != 200:
            why = f"responded with HTTP {attempt.status}: {attempt.detail}"
            return Reply(address, member, why=why, code=attempt.code)
        try:
            status = msgspec.json.decode(response.body, type=wire.Status)
        except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
            return Reply(address, member, why=f"the response is not a huffleraft status: {error}")
        return Reply(address, status.id, status)


def _members_by_address(replies: Collection[Reply]) -> dict[str, str]:
    latest = most_up_to_date(majority_statuses(replies))
    if latest is None:
        return {}
    return {address: member for member, address in latest.configuration.addresses.items()}


def majority_statuses(replies: Collection[Reply]) -> list[wire.Status]:
    """Group the statuses in *replies* by cluster, and return the largest group.

    If several groups have the same size, return the group that appears first in *replies*. A node
    that does not know the identity of its cluster is grouped by its cluster id alone.
    """
    statuses = [reply.status for reply in replies if reply.status is not None]
    most = Counter(status.cluster_id for status in statuses).most_common(1)
    statuses = [status for status in statuses if status.cluster_id == most[0][0]]
    most = Counter(one.cluster_identity for one in statuses if one.cluster_identity).most_common(1)
    return [
        one for one in statuses if not one.cluster_identity or one.cluster_identity == most[0][0]
    ]


def most_up_to_date(statuses: Collection[wire.Status]) -> wire.Status | None:
    """Return the status most likely to have the latest configuration, or None if there is none.

    The status with the highest term is chosen. Within that term, the leader's status is preferred,
    and then the status with the highest commit index.
    """
    return max(
        statuses, key=lambda one: (one.term, one.role == "leader", one.commit_index), default=None
    )
