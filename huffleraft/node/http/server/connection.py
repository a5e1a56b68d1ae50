"""Supervises one accepted connection, and decides when its `Exchange` is cut off.

Peers and clients share a port, and the first bytes show whether a peer or a client has connected.
The listener hands a peer's connection to the peer network. Anything else is treated as HTTP.

A connection has no timers of its own. It records what it is waiting for and when the wait began,
and a single task in the listener (the sweeper) cancels connections that have timed out. Each
connection also has a rank, which the listener uses to choose a connection to close when there are
too many.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final, TypeAlias

import anyio
from anyio.abc import ByteStream

from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.problems import too_many_connections, too_slow
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.caller import Caller
from huffleraft.node.http.server.deadline import UNBOUNDED, Deadline
from huffleraft.node.http.server.exchange import Exchange
from huffleraft.node.http.server.http_protocol import HttpProtocol, Phase
from huffleraft.node.http.server.memory_budget import MemoryBudgets
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.http.server.share import Share
from huffleraft.node.http.sites import Sites
from huffleraft.node.runtime.peers.dialling import LOST
from huffleraft.system.liveness import has_vanished

ServePeer: TypeAlias = Callable[[ByteStream, bytes], Awaitable[None]]
"""A function that serves a peer's connection and then closes it.

Its arguments are the stream and the bytes that have already been read from it.
"""

Rank: TypeAlias = tuple[bool, int, float]
"""A connection's eviction rank. At the connection limit, the lowest-ranked connection is closed.

The fields are, in order:

- whether the connection belongs to an idle HTTP client;
- how many responses have been sent on it;
- the time at which it became inactive.
"""

_GRACE: Final = 2.0
"""Seconds for which a new or rejected connection is safe from eviction.

This gives a new client time to send its first bytes, and a rejected client time to read the error.
"""

_LIVENESS_SECONDS: Final = 5.0
"""The time between two checks that the client of a watch is still there."""


class Connection:
    """One accepted connection. The listener closes its stream after `serve_http` returns."""

    def __init__(
        self,
        stream: ByteStream,
        *,
        router: Router,
        settings: HttpSettings,
        budgets: MemoryBudgets,
        make_parser: MakeParser,
        sites: Sites,
        caller: Caller | None = None,
        client: str = "a client",
    ) -> None:
        """*caller* is None if the node uses neither TLS nor access control.

        *client* names the other end in the log.
        """
        self._caller, self._settings = caller, settings
        self._share = Share(budgets, client, settings.memory_timeout)
        self._scope = anyio.CancelScope()
        self._deadline = Deadline(settings)
        self._checked_at = self._deadline.since
        http = HttpProtocol(make_parser, (caller or sites).refusal)
        self._exchange = Exchange(
            stream,
            http,
            self._deadline,
            self._share,
            router=router,
            caller=caller,
            settings=settings,
        )

    @property
    def stream(self) -> ByteStream:
        """The connection's stream, which is a `TlsStream` after a TLS handshake."""
        return self._exchange.stream

    # Methods that the listener uses to supervise the connection.

    def is_overdue(self, now: float) -> bool:
        """Return whether the connection timed out or its client stalled on a large response."""
        responses = self._share.responses
        if not (self._deadline.has_passed(now) or responses.is_stalled(now, self.stream)):
            return False
        if responses.size:
            self._share.note("is closed, because it reads a large response too slowly")
        return True

    def is_abandoned(self, now: float) -> bool:
        """Return whether the client of a watch has vanished."""
        if not self._exchange.is_watching or now - self._checked_at < _LIVENESS_SECONDS:
            return False
        self._checked_at = now
        return has_vanished(self.stream)

    def rank(self, now: float) -> Rank | None:
        """Return the connection's eviction rank, or None if it must not be evicted now.

        An idle client that has made more requests ranks higher, because it is more likely to make
        another.
        """
        if self._scope.cancel_called:
            return None
        since = self._deadline.since
        if self._exchange.is_idle:
            return True, self._exchange.response_count, since
        if self._exchange.is_inactive and now - since > _GRACE:
            return False, 0, since
        return None

    def release_if_slow(self, now: float) -> None:
        """Release the memory reserved for a request body if the body is arriving too slowly."""
        self._share.body.release_if_slow(now)

    def close_if_expired(self, wall_time: float) -> None:
        """If the client's certificate has expired, call `close_after_response`."""
        if self._caller is not None and self._caller.expires < wall_time:
            self.close_after_response()

    def cancel(self) -> None:
        """Stop serving the connection immediately, even in the middle of a request."""
        self._scope.cancel()

    def close_after_response(self) -> None:
        """Close the connection after the current response.

        If the connection is idle or is serving a watch, close it immediately.
        """
        self._exchange.close_after_response()
        if self._exchange.is_idle or self._exchange.is_watching:
            self._scope.cancel()

    def _new_scope(self) -> anyio.CancelScope:
        """Clear the timeout and return a new cancel scope. Later `cancel()` calls use it."""
        self._scope = anyio.CancelScope()
        self._deadline.timeout = UNBOUNDED
        return self._scope

    # Methods that run in the connection's own task.

    async def first_bytes(self) -> bytes:
        """Read enough bytes to distinguish a peer from an HTTP client, and return them.

        If the connection starts with a TLS handshake, complete that first. Return no bytes if the
        connection is lost or times out.
        """
        with self._scope, suppress(*LOST):
            return await self._exchange.first_bytes()
        return b""

    async def serve_http(self, received: bytes) -> None:
        """Serve HTTP requests until either side closes. *received* holds the bytes already read."""
        try:
            with self._new_scope(), suppress(*LOST):
                await self._exchange.serve(received)
        finally:
            self._exchange.discard_input()
            self._share.responses.release()
            self._share.end_turn()
        if not self._scope.cancelled_caught or self._exchange.is_closing:
            return
        # The phase is None while a response is being produced or sent. In that case no timeout
        # error is sent, since it could land in the middle of the response.
        phase = self._deadline.phase
        if phase is not None and phase is not Phase.IDLE:
            problem = too_slow(phase.value, self._deadline.timeout)
            with self._new_scope(), suppress(*LOST):
                await self._exchange.refuse(problem)

    async def refuse(self, received: bytes) -> None:
        """Send a "too many connections" error. *received* holds the bytes already read."""
        problem = too_many_connections(self._settings.connections)
        with self._new_scope(), suppress(*LOST):
            await self._exchange.refuse_first(received, problem)
