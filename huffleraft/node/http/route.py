"""The classes for declaring a route, and the argument that its handler receives.

A `Route` is used as a decorator on its handler. That one declaration determines dispatch, access
control, the body size limit, the metrics label and the route's entry in the OpenAPI document.
"""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from enum import Enum
from functools import cached_property, partial
from typing import Any, Literal, NamedTuple, TypeAlias, TypeVar

import anyio
import msgspec

from huffleraft.errors import BadRequest
from huffleraft.node.codec.json_values import check_value_count
from huffleraft.node.http.access_file import Role
from huffleraft.node.http.change_streams import ChangeStreams
from huffleraft.node.http.messages import JSON, BodyAwaited, Headers, Request, Response
from huffleraft.node.http.metrics import RequestCounts
from huffleraft.node.http.options import KnownOptions, Option, Options
from huffleraft.node.http.position import PositionHeaders
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from huffleraft.node.kv.transactions import Transaction
from huffleraft.node.machine.ranges import Range
from huffleraft.node.service.coordination import Coordination
from huffleraft.node.service.results import ApiOutcome
from huffleraft.node.service.service import Service

T = TypeVar("T")

Json: TypeAlias = dict[str, Any]

Content: TypeAlias = type | tuple[type, ...] | Mapping[str, type | Json]
"""The format of a request or response body, as the OpenAPI document describes it.

It is one of: a struct that is sent as JSON, a tuple of alternative structs, or a mapping from media
type to a struct or a JSON schema.
"""

Handler: TypeAlias = Callable[["Call"], Awaitable[Response]]


class Keys(Enum):
    """Which keys a route touches. A caller may touch only keys that start with its prefix."""

    NONE = "no keys"
    ONE = "the key in the path"
    PAGE = "the keys that start with the option `prefix`"
    ALL = "any key, so a caller that is limited to a prefix is rejected"
    BOUNDED = "several keys, which the handler checks against `Request.prefix`"


@dataclass(frozen=True, eq=False)
class Rule:
    """The settings that every route has, whether it is in the native API or the etcd API.

    By default, the caller must be an admin and must not be limited to a key prefix.
    """

    method: str
    """The HTTP method. A GET route also serves HEAD."""
    path: str
    """The route's path. It may end in one parameter, as in `/v1/members/{id}`."""
    role: Role = Role.ADMIN
    keys: Keys = Keys.ALL
    _: KW_ONLY
    public: bool = False
    """Whether the route needs no credentials. `access.is_open` adds further conditions."""
    waits: bool = False
    """Whether the route is a stream or a long poll, and is therefore safe to cancel and repeat."""
    body_bytes_max: int = VALUE_BYTES_MAX
    metric: Literal["get", "set", "delete", "other"] = "other"
    """The route's `operation` label in the metrics.

    The Prometheus alert rules look only at `get`, `set` and `delete`, so a route that reads or
    writes data needs one of these labels. A route that is meant to wait, such as a watch, uses
    `other`, because its latency says nothing about the node's health.
    """

    @property
    def is_about_node(self) -> bool:
        """Whether the route only describes the node that responds, as `/v1/status` does."""
        return self.method == "GET" and self.metric == "other" and not self.waits

    @cached_property
    def fixed_path(self) -> bytes:
        """The part of the path before the parameter, or the whole path if it has no parameter."""
        return self.path.partition("{")[0].encode()


class Body(NamedTuple):
    """The description of a request body in the OpenAPI document."""

    content: Content
    required: bool = True
    description: str = ""


class Reply(NamedTuple):
    """The description of a successful response in the OpenAPI document."""

    description: str
    content: Content | None = None
    headers: Sequence[str] | Json = ()
    """The response's headers, apart from those that every response has.

    Give either a list of header names that are defined in `openapi.components`, or a mapping from
    header names to OpenAPI definitions.
    """


async def _undecorated(_: Call) -> Response:
    raise NotImplementedError("a Route must decorate its handler")


@dataclass(frozen=True, eq=False, kw_only=True)
class Route(Rule):
    """A route of the native API. Use it to decorate a handler in a module of `routes`."""

    summary: str
    responses: Mapping[int, Reply | str]
    """The route's responses by status. A string is the description of an error.

    Errors that any route can return need not be listed.
    """
    parameters: Sequence[Option[Any] | Json] = ()
    """The route's query options, and the OpenAPI objects for its headers and path parameter.

    A request with a query option that is not listed here is rejected.
    """
    body: Body | None = None
    operation_id: str = ""
    """Defaults to the handler's name."""
    allows_conditions: bool = False
    """Whether a write may have `If-Match` and similar headers. If false, such a write gets 400."""
    handler: Handler = field(default=_undecorated, repr=False)

    def __call__(self, handler: Handler) -> Route:
        """Return this route, bound to *handler*.

        Raises TypeError if the handler refers to an `Option` that the route does not list.
        """
        for used in inspect.getclosurevars(handler).globals.values():
            if isinstance(used, Option) and used not in self.parameters:
                raise TypeError(
                    f"{handler.__name__} reads the option {used.name!r}, which its route does not "
                    "declare; add the option to the route's `parameters`"
                )
        return replace(self, handler=handler, operation_id=self.operation_id or handler.__name__)

    @cached_property
    def options(self) -> KnownOptions:
        """The query options that the route accepts, by name."""
        return KnownOptions({one.name: one for one in self.parameters if isinstance(one, Option)})


class Context(msgspec.Struct, frozen=True):
    """The objects that all requests to one node share."""

    position: PositionHeaders
    streams: ChangeStreams
    counts: RequestCounts
    routes: tuple[Route, ...]


class Call(msgspec.Struct, frozen=True, gc=False):
    """A request that matched a route. This is the only argument of a handler."""

    api: Service
    context: Context
    request: Request
    options: Options
    argument: bytes
    """The value of the path's parameter.

    If the parameter is a key, it is still percent-encoded, and `options.parse_key` decodes it. Any
    other parameter has already been decoded.
    """

    @property
    def store(self) -> Coordination:
        """The object on which to run this request's key-value operations.

        It forwards them to the leader if the request asks for forwarding, or if the node forwards
        by default.
        """
        api = self.api
        return api.forwarding if api.forwards(self.options.forward) else api

    @property
    def body(self) -> bytes:
        """The request's body. Raises BodyAwaited if the client has not sent it yet."""
        if (body := self.request.body) is None:
            raise BodyAwaited
        return body

    @property
    def time_left(self) -> float | None:
        """The request's timeout, minus the time that the node waited before reading the body."""
        timeout = self.options.timeout
        return None if timeout is None else timeout - self.request.waited

    async def admit(self, work: Transaction | Range, limit: int | None = None) -> float | None:
        """Wait until the request may do *work*, and return the timeout that then remains.

        *work* is a transaction, or a range of which at most *limit* keys are read. Raises
        Overloaded if the request is large, and would have to wait for half of its timeout.
        """
        left, began = self.time_left, anyio.current_time()
        if (gate := self.request.gate) is None:
            return left
        estimate, writes = partial(self.api.cost, work, limit), isinstance(work, Transaction)
        await gate.admit(estimate, None if left is None else left / 2, writes=writes)
        return None if left is None else left - min(anyio.current_time() - began, left / 2)

    def option(self, option: Option[T]) -> T:
        """Return the value of *option* in this request, or its default."""
        value: T = self.options.given.get(option.name, option.default)
        return value

    def decode(self, kind: type[T], expected: str) -> T:
        """Decode the JSON body as *kind*, or raise BadRequest.

        *expected* describes a valid body, for use in the error message.
        """
        check_value_count(self.body)
        try:
            return msgspec.json.decode(self.body, type=kind)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise BadRequest(f"the body is not {expected}: {error}") from None

    def respond(
        self,
        document: object,
        outcome: ApiOutcome[object] | None = None,
        status: int = 200,
        headers: Headers = (),
    ) -> Response:
        """Return a JSON response for *document*.

        If *outcome* is given, the response's headers report the log position of that outcome.
        """
        if outcome is not None:
            headers += self.context.position.for_outcome(outcome)
        return Response(status, (JSON, *headers), msgspec.json.encode(document) + b"\n")
