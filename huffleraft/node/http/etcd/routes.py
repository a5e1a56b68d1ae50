"""The route table of the etcd API, and the handlers for cluster status and authentication."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any, Final, TypeAlias

import msgspec

from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.keys import OWN
from huffleraft.node.http.access_file import Role
from huffleraft.node.http.change_streams import ChangeStreams
from huffleraft.node.http.etcd.decoding import decode
from huffleraft.node.http.etcd.keys import EtcdKeys
from huffleraft.node.http.etcd.leases import EtcdLeases
from huffleraft.node.http.etcd.messages import Login, Message, message
from huffleraft.node.http.etcd.node import EtcdNode, numeric_id
from huffleraft.node.http.etcd.refusals import JSON, Code, Refusal, to_refusal
from huffleraft.node.http.etcd.watches import EtcdWatches
from huffleraft.node.http.limits import CAS_BODY_BYTES_MAX, PUBLIC_BODY_BYTES_MAX
from huffleraft.node.http.messages import BodyAwaited, Request, Response
from huffleraft.node.http.route import Keys, Rule
from huffleraft.node.service.service import Service

VERSION: Final = "3.4.0"
"""The version of etcd whose API is implemented."""

Handler: TypeAlias = Callable[[Request], Awaitable[Message | list[Message] | Response]]
"""A route's handler. Most handlers return one message.

The keepalive handler returns one response message per request message, and the watch handler
returns a streaming response.
"""


@dataclass(frozen=True, eq=False, kw_only=True)
class _Route(Rule):
    handler: Callable[[EtcdRoutes], Handler]
    """Selects the route's handler from a node's `EtcdRoutes`."""
    body_bytes_max: int = CAS_BODY_BYTES_MAX


def _post(
    path: str, role: Role, handler: Callable[[EtcdRoutes], Handler], **settings: Any
) -> _Route:
    """Declare a POST route.

    Unless *settings* overrides `keys`, the handler must check that the request's keys start with
    the caller's prefix.
    """
    return _Route("POST", path, role, handler=handler, **{"keys": Keys.BOUNDED, **settings})


_PUBLIC: Final[dict[str, Any]] = {"public": True, "body_bytes_max": PUBLIC_BODY_BYTES_MAX}

_LEASE_ROUTES: Final = (
    _post("/v3/lease/revoke", Role.WRITE, lambda on: on.leases.revoke, metric="delete"),
    _post("/v3/lease/timetolive", Role.READ, lambda on: on.leases.time_to_live, metric="get"),
    _Route("POST", "/v3/lease/leases", handler=lambda on: on.leases.leases, metric="get"),
)
"""The routes that etcd also serves under `/v3/kv/lease/`."""

ETCD_ROUTES: Final = (
    _post("/v3/kv/range", Role.READ, lambda on: on.keys.range, metric="get"),
    _post("/v3/kv/put", Role.WRITE, lambda on: on.keys.put, metric="set"),
    _post("/v3/kv/deleterange", Role.WRITE, lambda on: on.keys.delete, metric="delete"),
    _post("/v3/kv/txn", Role.WRITE, lambda on: on.keys.txn, metric="set"),
    _post("/v3/watch", Role.READ, lambda on: on.watch, waits=True),
    _post("/v3/lease/grant", Role.WRITE, lambda on: on.leases.grant, keys=Keys.NONE, metric="set"),
    _post("/v3/lease/keepalive", Role.WRITE, lambda on: on.leases.keep_alive, metric="get"),
    *_LEASE_ROUTES,
    *(replace(one, path=one.path.replace("/v3/", "/v3/kv/")) for one in _LEASE_ROUTES),
    _post("/v3/maintenance/status", Role.READ, lambda on: on.status, keys=Keys.NONE),
    # Clients of etcd call these routes before they have a token.
    _Route("GET", "/version", handler=lambda on: on.version, **_PUBLIC),
    _Route("POST", "/v3/cluster/member/list", handler=lambda on: on.members, **_PUBLIC),
    _Route("POST", "/v3/auth/authenticate", handler=lambda on: on.authenticate, **_PUBLIC),
)

_BY_REQUEST: Final = {(one.method, one.fixed_path): one for one in ETCD_ROUTES}


class EtcdRoutes:
    """Serves the etcd API on one node."""

    def __init__(
        self, api: Service, streams: ChangeStreams, is_token_of: Callable[[str, str], bool] | None
    ) -> None:
        """Create the handlers.

        *is_token_of* is a function that checks a user name and password. Pass None if the node has
        no access file.
        """
        self._is_token_of = is_token_of
        self._node = node = EtcdNode(api)
        self._watches = EtcdWatches(node, streams)
        self.keys: EtcdKeys = EtcdKeys(node)
        self.leases: EtcdLeases = EtcdLeases(node)

    async def answer(self, request: Request) -> Response:
        """Handle *request* and return the response, converting errors to etcd's format.

        Raise BodyAwaited if the request's body has not arrived yet.
        """
        if request.body is None:
            raise BodyAwaited
        method = "GET" if request.method == "HEAD" else request.method
        if (route := _BY_REQUEST.get((method, request.path))) is None:
            supported = ", ".join(f"{verb} {path.decode()}" for verb, path in _BY_REQUEST)
            why = f"this etcd route is not supported; the supported routes are {supported}"
            return Refusal(Code.NOT_FOUND, why).response()
        try:
            result = await route.handler(self)(request)
            return result if isinstance(result, Response) else _response(result)
        except Refusal as refusal:
            return refusal.response()
        except HuffleraftError as error:
            return to_refusal(error).response()

    async def version(self, _: Request) -> Message:
        """Return the version of etcd whose API is served."""
        return {"etcdserver": VERSION, "etcdcluster": VERSION}

    async def watch(self, request: Request) -> Response:
        """Wait until the node has caught up with the cluster, then start a watch stream."""
        await self._node.require_caught_up()
        return await self._watches.begin(request)

    async def members(self, request: Request) -> Message:
        """List the members of the cluster."""
        scheme = "https" if request.is_secure else "http"
        members = [
            {
                "ID": str(numeric_id(one.id)),
                "name": one.id,
                "peerURLs": [f"{scheme}://{one.address}"],
                "clientURLs": [f"{scheme}://{one.address}"],
            }
            for one in self._node.api.members().members
            # A client that has not authenticated yet sees only the node that it is connected to.
            if request.prefix != OWN or one.id == self._node.api.node_id
        ]
        return {"header": self._node.header(), "members": members}

    async def status(self, _: Request) -> Message:
        """Return the status of this node."""
        facts, leader = await self._node.api.measured_facts(), self._node.api.members().leader
        return message(
            header=self._node.header(facts.applied),
            version=VERSION,
            dbSize=sum(facts.disk_bytes.values()),
            leader=numeric_id(leader) if leader is not None else 0,
            raftIndex=facts.commit_index,
            raftTerm=facts.term,
            raftAppliedIndex=facts.applied,
        )

    async def authenticate(self, request: Request) -> Message:
        """Check a user name and password, and return a token for the client's later requests.

        The client sends its huffleraft access token as the password. This method returns that same
        token.
        """
        body = decode(Login, request)
        if self._is_token_of is None:
            why = "etcdserver: authentication is not enabled"
            raise Refusal(Code.FAILED_PRECONDITION, why)
        # Tokens are ASCII, so reject a non-ASCII password right away. Such a password could contain
        # a lone surrogate, which cannot be encoded as UTF-8.
        if not (body.password.isascii() and self._is_token_of(body.name, body.password)):
            why = "etcdserver: authentication failed, invalid user ID or password"
            raise Refusal(Code.INVALID_ARGUMENT, why)
        return {"header": self._node.header(), "token": body.password}


def _response(answer: Message | list[Message]) -> Response:
    messages = answer if isinstance(answer, list) else [answer]
    return Response(200, (JSON,), msgspec.json.Encoder().encode_lines(messages))
