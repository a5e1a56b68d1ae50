"""A faster simulation mode that passes messages as Python objects instead of bytes.

Connections and handshakes work as usual, and a fault on a connection still affects all messages in
flight on it. This mode does not encode peer frames or HTTP messages. It also does not run the tasks
that would read and write those bytes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import cache, cached_property
from typing import Any, Self

from anyio.abc import SocketAttribute

from huffleraft.client import async_transport, messages
from huffleraft.client.pipelining import Batch
from huffleraft.node.http.messages import Request, Response
from huffleraft.node.http.router import Router
from huffleraft.node.runtime.peers import connection as peer_connection
from huffleraft.node.runtime.peers import incoming, network, outgoing
from huffleraft.node.runtime.peers.connection import OutgoingConnection
from huffleraft.node.runtime.peers.incoming import IncomingLink
from huffleraft.node.service.service import Service
from jepsen_lite.targets.huffleraft.clients import connection
from jepsen_lite.targets.huffleraft.clients.connection import Broken, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest, HttpResponse
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket


def install() -> None:
    """Patch all client and peer connections in this process to send objects instead of bytes."""
    replaced: Mapping[Any, Mapping[str, Any]] = {
        connection: {"Connection": HarnessConnection},
        async_transport: {"_Connection": ProductConnection},
        network: {"IncomingLink": IncomingValues},
        outgoing: {"OutgoingConnection": OutgoingValues},
        peer_connection: {"encode_frame": _identity},
        incoming: {"decode_peer_message": _identity},
    }
    for module, names in replaced.items():
        for name, replacement in names.items():
            assert hasattr(module, name), f"{module.__name__} no longer has {name}"
            setattr(module, name, replacement)


def _identity(message: Any, _version: int = 0) -> Any:
    return message


# Connections between clients and nodes.


@cache
def _router(api: Service) -> Router:
    return Router(api)


class _NodeConnection(asyncio.Protocol):
    """The node's end of a client connection."""

    def __init__(self, accepted: SimulatedSocket, router: Router) -> None:
        self._socket = accepted
        self._router = router

    def on_object(self, request: Request) -> None:
        """Start a task that responds to *request*."""
        # Keep a reference to the task, because the event loop holds only a weak one.
        self._task = asyncio.get_running_loop().create_task(self._respond(request))

    async def _respond(self, request: Request) -> None:
        self._socket.send(await self._router.answer(request))


def _serve(accepted: SimulatedSocket) -> None:
    """Serve requests on the socket *accepted*, in the context of the node that owns the socket."""
    incarnation = accepted.incarnation
    assert incarnation is not None, "clients connect only to nodes"
    assert incarnation.api is not None, "the node is ready"
    end = _NodeConnection(accepted, _router(incarnation.api))
    accepted.on_object = end.on_object
    incarnation.context().run(accepted.attach, end)


class _ClientConnection(asyncio.Protocol):
    """The client's end of a connection. It has at most one request in flight."""

    def __init__(self, socket: SimulatedSocket, tls: object) -> None:
        self.tls = tls
        self._socket = socket
        self._response: asyncio.Future[Response] | None = None

    @classmethod
    async def connect(cls, address: str, tls: object = None) -> Self:
        """Connect to *address*. Raise OSError if the connection is refused."""
        socket = SimulatedSocket()
        self = cls(socket, tls)
        socket.serve, socket.on_object = _serve, self._take
        try:
            await socket.connect(int(address.rpartition(":")[2]))
        except BaseException:
            socket.close()
            raise
        socket.attach(self)
        return self

    @property
    def is_open(self) -> bool:
        """Whether the connection is still open."""
        return not self._socket.is_closing()

    async def exchange_values(self, request: Request) -> Response:
        """Send *request* and return the response. Raise OSError if the connection is lost."""
        self._response = asyncio.get_running_loop().create_future()
        if not self.is_open:
            raise ConnectionResetError("the connection was closed")
        self._socket.send(request)
        return await self._response

    def _take(self, answer: Response) -> None:
        if self._response is not None and not self._response.done():
            self._response.set_result(answer)

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail the request in flight, if there is one."""
        if self._response is not None and not self._response.done():
            self._response.set_exception(exc or ConnectionResetError("the connection was closed"))


class HarnessConnection(_ClientConnection):
    """Replaces `jepsen_lite.targets.huffleraft.clients.connection.Connection`."""

    @classmethod
    async def open(cls, address: str, tls: object = None) -> Self:
        """Connect to *address*. Raise NoConnection if that fails."""
        try:
            return await cls.connect(address, tls)
        except OSError as error:
            raise NoConnection(f"{type(error).__name__}: {error}") from error

    @property
    def usable(self) -> bool:
        """Whether another request may be sent."""
        return self.is_open

    async def exchange(self, request: HttpRequest) -> HttpResponse:
        """Send *request* and return the response. Raise Broken if the connection is lost."""
        try:
            answer = await self.exchange_values(
                _request(request.method, request.target.encode(), {}, request.body)
            )
        except OSError as error:
            raise Broken(f"{type(error).__name__}: {error}") from error
        headers = {name.decode().lower(): value.decode() for name, value in answer.headers}
        return HttpResponse(answer.status, headers, answer.body)

    async def close(self) -> None:
        """Close the connection."""
        self._socket.close()


class ProductConnection(_ClientConnection):
    """Replaces the HTTP connections of `huffleraft.client`."""

    is_reusable = False
    """Whether every request sent on this connection has received its response."""

    async def ask(self, batch: Batch[Any]) -> None:
        """Send the requests in *batch* one by one, and add each response to `batch.responses`."""
        self.is_reusable = False
        for request in batch.requests:
            answer = await self.exchange_values(
                _request(request.method, request.target, request.headers, request.body)
            )
            fields = [(name.decode(), value.decode()) for name, value in answer.headers]
            response = messages.parse_response(batch.endpoint, answer.status, fields, answer.body)
            batch.responses.append(response)
        self.is_reusable = True

    async def aclose(self) -> None:
        """Close the connection."""
        self._socket.close()


def _request(method: str, target: bytes, headers: Mapping[str, str], body: bytes) -> Request:
    path, _, query = target.partition(b"?")
    named = tuple((name.lower().encode(), value.encode()) for name, value in headers.items())
    return Request(method, path, query, named, body, keep_alive=True)


# Connections between peers.


class OutgoingValues(OutgoingConnection):
    """An outgoing peer connection that sends message objects immediately, without a queue."""

    @cached_property
    def _socket(self) -> Any:
        return self.stream.extra(SocketAttribute.raw_socket)  # noqa: S610  # not Django's `extra`

    def _offer(self, frame: object, _queue: object) -> bool:
        """Send *frame*, which is a peer message or a keepalive."""
        self._socket.send(frame)
        self._last_sent = self._clock.now()
        return True


class IncomingValues(IncomingLink):
    """The receiving end of `OutgoingValues`."""

    async def run(self) -> None:
        """Deliver incoming messages to the node until the connection closes."""
        # not Django's `extra`
        socket: Any = self._stream.extra(SocketAttribute.raw_socket)  # noqa: S610
        socket.on_object = self._take
        await super().run()

    def _take(self, body: Any) -> None:
        self._last_received = self._clock.now()
        super()._take(body)
