"""Reads the requests of one connection, and writes their responses.

If a client sends only a few bytes at a time, the server pauses between reads, because reading one
byte costs as much as reading many.
"""

from __future__ import annotations

from collections import deque
from functools import partial

import anyio
import msgspec
from anyio.abc import ByteStream

from huffleraft.errors import HuffleraftError, OutcomeUnknown, Overloaded
from huffleraft.node.http.etcd.refusals import adapt_problem
from huffleraft.node.http.limits import (
    BODY_READ_BYTES,
    KV_PATH,
    READ_BYTES,
    SMALL_READS_MAX,
    UNCOUNTED_BYTES,
    HttpSettings,
)
from huffleraft.node.http.messages import Piece, Request, Response, over_https
from huffleraft.node.http.problems import Problem, to_problem
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.caller import Caller
from huffleraft.node.http.server.deadline import UNBOUNDED, Deadline
from huffleraft.node.http.server.http_protocol import HttpProtocol, Phase
from huffleraft.node.http.server.pipelining import cancel_batch, retry_late_read
from huffleraft.node.http.server.request_head import is_chunked
from huffleraft.node.http.server.share import Share
from huffleraft.node.http.server.stream_response import chunk, omits_close, send_pieces
from huffleraft.node.http.table import WAITING_PATHS
from huffleraft.node.runtime.peers.frames import MAGIC
from huffleraft.node.tls.stream import TlsStream


class Exchange:
    """The traffic on *stream*. It records its waits in *deadline*, and its memory in *share*."""

    def __init__(
        self,
        stream: ByteStream,
        http: HttpProtocol,
        deadline: Deadline,
        share: Share,
        *,
        router: Router,
        caller: Caller | None,
        settings: HttpSettings,
    ) -> None:
        self.stream = stream
        """The connection's stream. It is replaced by a `TlsStream` after a TLS handshake."""
        self._http, self._deadline, self._share = http, deadline, share
        self._router, self._caller, self._settings = router, caller, settings
        self._response_to = router.answer if caller is None else partial(caller.answer, router)
        self._closing = False
        self.response_count = 0
        self.is_inactive = True
        """True until the first bytes arrive, and after the final response."""
        self.is_idle = False
        """Whether the connection is between requests, so that closing it loses nothing."""
        self.is_watching = False
        """Whether the current request is a watch or long poll, which is safe to interrupt."""

    @property
    def is_closing(self) -> bool:
        """Whether no request after the current one will be served."""
        return self._closing or self._http.closing

    def close_after_response(self) -> None:
        """Make the response to the current request the last."""
        self._closing = True

    async def first_bytes(self) -> bytes:
        """Complete the TLS handshake if there is one, and read enough to recognize a peer."""
        received = await self.stream.receive(READ_BYTES)
        if self._caller is not None and self._caller.wants_tls(received):
            self._deadline.begin(self._settings.head_timeout)
            self.stream = await self._caller.start_tls(self.stream, received)
            received = await self.stream.receive(READ_BYTES)
        while len(received) < len(MAGIC) and MAGIC.startswith(received):
            received += await self.stream.receive(READ_BYTES)
        self.is_inactive = False
        return received

    async def refuse_first(self, received: bytes, problem: Problem) -> None:
        """Send *problem* as the only response, even if *received* is not a whole request."""
        answer = self._router.problem(problem)
        self._http.receive(received)
        if isinstance(request := self._http.take(), Request):
            await self._send_final(self._respond(request, answer, keep_alive=False))
        else:
            await self._send_final(self._http.refuse(answer))

    async def refuse(self, problem: Problem) -> None:
        """Send *problem* as the final response."""
        await self._send_final(self._http.refuse(self._router.problem(problem)))

    def discard_input(self) -> None:
        """Free what has arrived of further requests, and the memory that is reserved for it."""
        self._http.discard_input()
        self._share.body.release()

    async def serve(self, received: bytes) -> None:
        """Serve requests until either side closes. *received* holds the bytes already read."""
        http, stream, body = self._http, self.stream, self._share.body
        while True:
            http.receive(received)
            while (taken := http.take()) is not None:
                if isinstance(taken, Problem):
                    await self.refuse(taken)
                    return
                # If memory is reserved for the request's body, handle the request on its own, and
                # release the memory afterwards. Other pipelined requests may be handled as a batch.
                await self._handle_batch([taken] if body.size else [taken, *http.take_more(taken)])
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
        http, body = self._http, self._share.body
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
        try:
            await self._share.wait_for_body(head, size)
        except Overloaded as error:
            return self._problem(error, head)
        return None

    def _problem(self, error: HuffleraftError, head: Request) -> Response:
        return self._router.problem(adapt_problem(to_problem(error), head.path))

    async def _handle_batch(self, requests: list[Request]) -> None:
        """Handle a batch of pipelined requests, and combine small responses into one send."""
        self._deadline.suspend()
        share, body = self._share, self._share.body
        if body.size:
            if not body.complete() and (
                refusal := await self._wait_for_body(requests[0], body.size)
            ):
                body.release()
                await self._send(self._respond(requests[0], refusal, keep_alive=False))
                return
            requests[0] = msgspec.structs.replace(requests[0], waited=share.take_waited())
        if not requests[0].path.startswith(KV_PATH):  # such a request is never in a batch
            requests[0] = msgspec.structs.replace(requests[0], gate=share)
        self.is_watching = requests[0].path in WAITING_PATHS
        # Do not start a watch on a connection that is closing, because it would stay open.
        if self.is_watching and self._closing:
            self._http.closing = True
            return
        in_flight = deque(map(self._response_to, requests))
        unsent, has_sent = b"", False
        try:
            for request in requests:
                pending = in_flight.popleft()
                if has_sent:
                    pending = retry_late_read(request, pending, self._response_to)
                try:
                    response = await share.response(
                        request, pending, self._response_to, is_watch=self.is_watching
                    )
                except (Overloaded, OutcomeUnknown) as error:
                    response = self._problem(error, request)
                if response.pieces is not None:
                    await self._stream(request, response)
                    return
                self.is_watching = False
                self.response_count += 1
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

    async def _stream(self, request: Request, response: Response) -> None:
        """Send a streaming response, such as a watch. The connection closes afterwards."""
        assert response.pieces is not None, "only a streaming response has pieces"
        head = self._respond(request, response, keep_alive=omits_close(request))
        self._http.closing = True

        async def send(piece: Piece) -> None:
            await self._share.wait_for_piece(piece)
            if not piece.is_reservation:
                await self._send(chunk(piece.render()) if request.http_1_1 else piece.render())
                self._deadline.timeout = UNBOUNDED

        await send_pieces(self.stream, head, response.pieces, send)
        await self.stream.send(chunk(b"") if request.http_1_1 else b"")

    async def _send(self, data: bytes) -> None:
        """Send *data* under the send timeout, then release the memory reserved for it."""
        self._deadline.begin(self._settings.send_timeout)
        if self._share.responses.size:
            await self._share.send_reserved(self.stream, data)
        else:
            await self.stream.send(data)

    def _respond(self, request: Request, response: Response, *, keep_alive: bool) -> bytes:
        if response.status == 307 and isinstance(self.stream, TlsStream):
            response = over_https(response)
        return self._http.respond(request, response, keep_alive=keep_alive)

    async def _send_final(self, answer: bytes) -> None:
        """Send the final response, then discard the client's input until the linger timeout.

        Closing a socket that has unread bytes resets the connection, and the client could then lose
        the response that explains its error.
        """
        self._deadline.begin(self._settings.linger)
        self.discard_input()
        await self.stream.send(answer)
        await self.stream.send_eof()
        self.is_inactive = True
        while True:
            await self.stream.receive(BODY_READ_BYTES)
