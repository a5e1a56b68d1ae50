"""Serves one accepted connection, from its first bytes until it closes.

Peers and clients share a port, and the first bytes show whether a peer or a client has connected.
The listener hands a peer's connection to the peer network. Anything else is treated as HTTP.

A connection has no timers of its own. It records what it is waiting for and when the wait began,
and a single task in the listener (the sweeper) cancels connections that have timed out. Each
connection also has a rank, which the listener uses to choose a connection to close when there are
too many.

If a client sends only a few bytes at a time, the server pauses between reads, because reading one
byte costs as much as reading many.
"""

from __future__ import annotations

import math
import re
import time
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final, TypeAlias

import anyio
import msgspec
from anyio.abc import ByteStream

from huffleraft.errors import HuffleraftError, OutcomeUnknown, Overloaded
from huffleraft.node.http.access import only_reads
from huffleraft.node.http.etcd.refusals import adapt_problem
from huffleraft.node.http.limits import (
    BODY_READ_BYTES,
    KV_PATH,
    READ_BYTES,
    SMALL_READS_MAX,
    UNCOUNTED_BYTES,
    HttpSettings,
    is_for_etcd,
)
from huffleraft.node.http.messages import Piece, Request, Response, over_https
from huffleraft.node.http.problems import (
    Problem,
    to_problem,
    too_many_connections,
    too_slow,
)
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.caller import Caller
from huffleraft.node.http.server.deadline import UNBOUNDED, Deadline
from huffleraft.node.http.server.http_protocol import HttpProtocol, Phase
from huffleraft.node.http.server.memory_budget import MemoryBudgets
from huffleraft.node.http.server.parsers import MakeParser
from huffleraft.node.http.server.pipelining import cancel_batch
from huffleraft.node.http.server.request_head import is_chunked
from huffleraft.node.http.server.share import Share, overloaded
from huffleraft.node.http.server.stream_response import chunk, send_pieces
from huffleraft.node.http.sites import Sites
from huffleraft.node.http.table import WAITING_PATHS
from huffleraft.node.runtime.peers.dialling import LOST
from huffleraft.node.runtime.peers.frames import MAGIC
from huffleraft.node.tls.stream import TlsStream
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

_PACED_BYTES: Final = 256 << 10
"""After a larger response, a connection lets the event loop serve others before it goes on."""

_TIMEOUT_OPTION: Final = re.compile(rb"(?:^|&)timeout=([^&]+)")

_GRACE: Final = 2.0
"""Seconds for which a new or rejected connection is safe from eviction.

This gives a new client time to send its first bytes, and a rejected client time to read the error.
"""

_LIVENESS_SECONDS: Final = 5.0
"""The time between two checks that the client of a watch is still there."""


class Connection:
    """One accepted connection. The listener closes its stream after `serve_http` returns."""

    __slots__ = (
        "_body",
        "_budgets",
        "_caller",
        "_checked_at",
        "_closing",
        "_deadline",
        "_http",
        "_is_inactive",
        "_response_count",
        "_response_to",
        "_responses",
        "_router",
        "_scope",
        "_settings",
        "_share",
        "_waited",
        "is_idle",
        "is_watching",
        "stream",
    )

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
        self.stream = stream
        """The connection's stream. It is replaced by a `TlsStream` after a TLS handshake."""
        self._caller = caller
        self._router = router
        self._response_to = router.answer if caller is None else partial(caller.answer, router)
        self._settings = settings
        self._budgets = budgets
        self._share = Share(budgets, client, settings.memory_timeout)
        self._body, self._responses = self._share.body, self._share.responses
        self._waited = 0.0
        self._http = HttpProtocol(make_parser, (caller or sites).refusal)
        self._scope = anyio.CancelScope()
        self._deadline = Deadline(settings)
        self._checked_at = self._deadline.since
        self._closing = False
        self._response_count = 0
        self._is_inactive = True  # true until the first bytes arrive, and after the final response
        self.is_idle = False
        """Whether the connection is between requests, so that closing it loses nothing."""
        self.is_watching = False
        """Whether the current request is a watch or long poll, which is safe to interrupt."""

    # Methods that the listener uses to supervise the connection.

    def is_overdue(self, now: float) -> bool:
        """Return whether the connection timed out or its client stalled on a large response."""
        if not (self._deadline.has_passed(now) or self._responses.is_stalled(now, self.stream)):
            return False
        if self._responses.size:
            self._share.note("is closed, because it reads a large response too slowly")
        return True

    def is_abandoned(self, now: float) -> bool:
        """Return whether the client of a watch has vanished."""
        if not self.is_watching or now - self._checked_at < _LIVENESS_SECONDS:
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
        if self.is_idle:
            return True, self._response_count, since
        if self._is_inactive and now - since > _GRACE:
            return False, 0, since
        return None

    def release_if_slow(self, now: float) -> None:
        """Release the memory reserved for a request body if the body is arriving too slowly."""
        self._body.release_if_slow(now)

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
        self._closing = True
        if self.is_idle or self.is_watching:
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
        received = b""
        with self._scope, suppress(*LOST):
            received = await self.stream.receive(READ_BYTES)
            if self._caller is not None and self._caller.wants_tls(received):
                self._deadline.begin(self._settings.head_timeout)
                self.stream = await self._caller.start_tls(self.stream, received)
                received = await self.stream.receive(READ_BYTES)
            while len(received) < len(MAGIC) and MAGIC.startswith(received):
                received += await self.stream.receive(READ_BYTES)
            self._is_inactive = False
            return received
        return b""

    async def serve_http(self, received: bytes) -> None:
        """Serve HTTP requests until either side closes. *received* holds the bytes already read."""
        try:
            with self._new_scope(), suppress(*LOST):
                await self._serve_requests(received)
        finally:
            self._discard_input()
            self._responses.release()
            self._share.end_turn()
        if not self._scope.cancelled_caught:
            return
        # The phase is None while a response is being produced or sent. In that case no timeout
        # error is sent, since it could land in the middle of the response.
        phase = self._deadline.phase
        if self._closing or self._http.closing:
            return
        if phase is not None and phase is not Phase.IDLE:
            problem = too_slow(phase.value, self._deadline.timeout)
            with self._new_scope(), suppress(*LOST):
                await self._send_final(self._http.refuse(self._router.problem(problem)))

    async def refuse(self, received: bytes) -> None:
        """Send a "too many connections" error. *received* holds the bytes already read."""
        answer = self._router.problem(too_many_connections(self._settings.connections))
        self._http.receive(received)
        request = self._http.take()
        with self._new_scope(), suppress(*LOST):
            if isinstance(request, Request):
                last = self._respond(request, answer, keep_alive=False)
            else:
                last = self._http.refuse(answer)
            await self._send_final(last)

    async def _serve_requests(self, received: bytes) -> None:
        http, stream = self._http, self.stream
        while True:
            http.receive(received)
            while (taken := http.take()) is not None:
                if isinstance(taken, Problem):
                    await self._send_final(http.refuse(self._router.problem(taken)))
                    return
                # If memory is reserved for the request's body, handle the request on its own, and
                # release the memory afterwards. Other pipelined requests may be handled as a batch.
                await self._handle_batch(
                    [taken] if self._body.size else [taken, *http.take_more(taken)]
                )
                if http.closing:
                    return
            self.is_idle = http.phase is Phase.IDLE
            in_body = not self.is_idle and http.phase is Phase.BODY
            if in_body and (refusal := await self._prepare_for_body()):
                await self._send_final(refusal)
                return
            self._deadline.record_read(http.phase, len(received))
            del received  # an idle connection must not keep the end of a large request
            if self._deadline.small_reads > SMALL_READS_MAX:
                await anyio.sleep(self._settings.small_read_pause)
            received = await stream.receive(BODY_READ_BYTES if in_body else READ_BYTES)
            self.is_idle = False

    async def _prepare_for_body(self) -> bytes:
        """Prepare to read more of a request body: reserve memory, and send 100 Continue if needed.

        Return `b""` if the caller should read the body. Return the connection's final response
        instead in two cases:

        - The node can answer the request without its body.
        - No memory became free in time.
        """
        http, body = self._http, self._body
        bytes_read, size = http.body_bytes
        has_memory = size <= UNCOUNTED_BYTES or body.may_read(bytes_read, size)
        if has_memory and not http.expects_continue:
            return b""
        head = http.incoming()
        self._deadline.suspend()  # the client must not time out while it waits for the node
        if (is_chunked(head) or not http.expects_continue) and (
            answer := await self._router.answer_head(head, self._response_to)
        ):
            return self._respond(head, answer, keep_alive=False)
        if not has_memory and (refusal := await self._wait_for_body(head, size)):
            return http.refuse(refusal)
        if interim := http.interim():
            await self.stream.send(interim)
        return b""

    async def _wait_for_body(self, head: Request, size: int) -> Response | None:
        """Wait for memory for the body of *head*. Return the refusal if none is free in time."""
        begin = time.monotonic()
        try:
            await self._share.wait_for_body(size, self._memory_timeout(head))
        except Overloaded as error:
            return self._problem(error, head)
        self._waited += time.monotonic() - begin
        return None

    def _memory_timeout(self, head: Request) -> float:
        """Return how many more seconds the request *head* may wait for memory."""
        option = _TIMEOUT_OPTION.search(head.query)
        longest = self._settings.memory_timeout
        try:
            return min(longest, float(option[1]) / 2 - self._waited) if option else longest
        except ValueError:  # the request's handler will report the invalid timeout
            return longest

    def _problem(self, error: HuffleraftError, head: Request) -> Response:
        return self._router.problem(adapt_problem(to_problem(error), head.path))

    async def _handle_batch(self, requests: list[Request]) -> None:
        """Handle a batch of pipelined requests, and combine small responses into one send."""
        self._deadline.suspend()
        if self._body.size:
            if not self._body.complete() and (
                refusal := await self._wait_for_body(requests[0], self._body.size)
            ):
                self._body.release()
                await self._send(self._respond(requests[0], refusal, keep_alive=False))
                return
            requests[0] = msgspec.structs.replace(requests[0], waited=self._waited)
            self._waited = 0.0
        if not requests[0].path.startswith(KV_PATH):  # such a request is never in a batch
            requests[0] = msgspec.structs.replace(requests[0], gate=self._share)
        self.is_watching = requests[0].path in WAITING_PATHS
        # Do not start a watch on a connection that is closing, because it would stay open.
        if self.is_watching and self._closing:
            self._http.closing = True
            return
        in_flight = deque(map(self._response_to, requests))
        unsent, has_sent = b"", False
        try:
            for request in requests:
                response = await self._response(request, in_flight.popleft(), is_late=has_sent)
                if response.pieces is not None:
                    await self._stream(request, response)
                    return
                self.is_watching = False
                self._response_count += 1
                keep_open = bool(in_flight) or not self._closing
                unsent += self._respond(request, response, keep_alive=keep_open)
                del response  # keep only one copy of a large value while the client reads it
                if len(unsent) > UNCOUNTED_BYTES or not in_flight:
                    await self._send(unsent)
                    self._deadline.suspend()
                    unsent, has_sent = b"", True
        finally:
            if in_flight:
                await cancel_batch(in_flight)

    async def _response(
        self, request: Request, pending: Awaitable[Response], *, is_late: bool
    ) -> Response:
        """Await the response to *request*, reserve memory for it, and return it.

        This also releases the memory that was reserved for the request's body.

        *is_late* is true if earlier responses in the same batch have already been sent. This
        request may have timed out while the client was reading those responses. A late GET that
        failed with 503 is therefore retried once.
        """
        response = await pending
        if is_late and response.status == 503 and request.method == "GET":
            response = await self._response_to(request)
        # Release the body's reservation. The only exception is a large body whose response is a
        # stream, because a stream keeps its request in memory. A small body is always released: if
        # it was chunked, it has reserved the maximum body size.
        if self._body.size and (
            response.pieces is None or len(request.body or b"") <= UNCOUNTED_BYTES
        ):
            self._body.release()
        if request.gate is not None:
            self._share.end_turn()
        if len(response.body) <= UNCOUNTED_BYTES and not self._responses.size:
            return response
        size, only_read = _size(request, response), response.only_read or only_reads(request)
        can_repeat = only_read and len(request.body or b"") <= UNCOUNTED_BYTES
        if self._responses.resize(size, is_result=not can_repeat, is_watch=self.is_watching):
            return response
        # Drop the response. Otherwise each client that has stopped reading would keep a large
        # value in memory.
        del response
        if can_repeat:
            return await self._retry_with_memory(request, size)
        return self._without_memory(request, only_read=only_read)

    async def _retry_with_memory(self, request: Request, size: int) -> Response:
        """Reserve *size* bytes, waiting if necessary, and then handle *request* again.

        The first response to *request* was discarded because there was no memory for it.
        """
        try:
            await self._share.wait_for_response(size, self._memory_timeout(request))
        except Overloaded as error:
            return self._problem(error, request)
        response = await self._response_to(request)
        self._share.end_turn()
        if self._responses.resize(_size(request, response), is_result=True):
            return response
        return self._without_memory(request, only_read=True)

    def _without_memory(self, request: Request, *, only_read: bool) -> Response:
        """Return the error that replaces a response for which there is no memory."""
        self._share.note("lost a large result, because too many responses are unread")
        if only_read:
            return self._problem(overloaded(self._budgets.responses), request)
        return self._problem(OutcomeUnknown("the node had no memory for its result"), request)

    async def _stream(self, request: Request, response: Response) -> None:
        """Send a streaming response, such as a watch. The connection closes afterwards."""
        assert response.pieces is not None, "only a streaming response has pieces"
        # Leave out `Connection: close` on the etcd API. Patroni needs access to the socket in order
        # to cancel a watch, but Python's HTTP client drops its reference to the socket when it sees
        # that header.
        omit_close = request.http_1_1 and is_for_etcd(request.path)
        head = self._respond(request, response, keep_alive=omit_close)
        self._http.closing = True

        async def send(piece: Piece) -> None:
            if piece.is_reservation:
                self._responses.release()
            if piece.size > max(
                UNCOUNTED_BYTES, self._responses.size
            ) and not self._responses.resize(piece.size, is_watch=True):
                await self._share.wait_for_response(piece.size, math.inf)
            if not piece.is_reservation:
                await self._send(chunk(piece.render()) if request.http_1_1 else piece.render())
                self._deadline.timeout = UNBOUNDED

        await send_pieces(self.stream, head, response.pieces, send)
        await self.stream.send(chunk(b"") if request.http_1_1 else b"")

    async def _send(self, data: bytes) -> None:
        """Send *data* under the send timeout, then release the memory reserved for it."""
        self._deadline.begin(self._settings.send_timeout)
        if self._responses.size:
            self._responses.sending()
        await self.stream.send(data)
        if self._responses.size:
            # Otherwise a hundred fast readers would each get a large response in every iteration.
            if self._responses.size > _PACED_BYTES:
                async with self._budgets.pace:
                    pass
            self._responses.release()

    def _respond(self, request: Request, response: Response, *, keep_alive: bool) -> bytes:
        if response.status == 307 and isinstance(self.stream, TlsStream):
            response = over_https(response)
        return self._http.respond(request, response, keep_alive=keep_alive)

    def _discard_input(self) -> None:
        """Free what has arrived of further requests, and the memory that is reserved for it."""
        self._http.discard_input()
        self._body.release()

    async def _send_final(self, answer: bytes) -> None:
        """Send the final response, then discard the client's input until the linger timeout.

        Closing a socket that has unread bytes resets the connection, and the client could then lose
        the response that explains its error.
        """
        self._deadline.begin(self._settings.linger)
        self._discard_input()
        await self.stream.send(answer)
        await self.stream.send_eof()
        self._is_inactive = True
        while True:
            await self.stream.receive(BODY_READ_BYTES)


def _size(request: Request, response: Response) -> int:
    """Return how many bytes of *response* count against the budget."""
    size = len(response.body)
    return 0 if size <= UNCOUNTED_BYTES or request.method == "HEAD" else size
