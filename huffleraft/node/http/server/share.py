"""What one connection holds of the node's budgets, and its waits for more.

A request that is expected to be large first waits for memory for its result, and then for a turn.
It has had no effect yet, so it can still be refused. A small request waits for neither.
"""

from __future__ import annotations

import math
import re
import time
from collections.abc import Awaitable, Callable
from typing import Final

import anyio
from anyio.abc import ByteStream

from huffleraft.errors import OutcomeUnknown, Overloaded
from huffleraft.node.http.access import only_reads
from huffleraft.node.http.limits import UNCOUNTED_BYTES
from huffleraft.node.http.messages import Piece, Request, Response
from huffleraft.node.http.server.memory_budget import (
    BodyMemory,
    MemoryBudget,
    MemoryBudgets,
    ResponseMemory,
)
from huffleraft.node.kv.costs import Cost
from huffleraft.node.kv.limits import SMALL_BYTES

_RETRY_MIN: Final = 0.1
_RETRY_MAX: Final = 10.0
"""The bounds, in seconds, on the retry delay sent to a client when a budget is exhausted."""

_NOTABLE_SECONDS: Final = 1.0
"""A wait that takes longer than this is logged."""

_PACED_BYTES: Final = 256 << 10
"""After a larger response, a connection lets the event loop serve others before it goes on."""

_TIMEOUT_OPTION: Final = re.compile(rb"(?:^|&)timeout=([^&]+)")


class Share:
    """The share of *budgets* of the connection from *client*. Implements `messages.Gate`.

    A large request that has no timeout of its own waits for at most *patience* seconds.
    """

    def __init__(self, budgets: MemoryBudgets, client: str, patience: float) -> None:
        self._budgets = budgets
        self._client = client
        self._patience = patience
        self._turn: anyio.Lock | None = None
        self._waited = 0.0
        self.body = BodyMemory(budgets.bodies, budgets.slow_bodies)
        self.responses = ResponseMemory(budgets.responses)

    def note(self, event: str) -> None:
        """Log that this connection ran into a budget."""
        self._budgets.log.note(self._client, event)

    async def admit(
        self, estimate: Callable[[], Awaitable[Cost]], seconds: float | None, *, writes: bool
    ) -> None:
        """Wait until a request may run. See `Gate.admit`."""
        deadline = time.monotonic() + (self._patience if seconds is None else seconds)
        cost = Cost(is_long=True)
        with anyio.move_on_after(deadline - time.monotonic()):  # the disk may hang
            cost = await estimate()
        if cost.result_bytes > SMALL_BYTES:
            in_base64 = 4 * cost.result_bytes // 3
            await self._wait_for_response(in_base64, deadline - time.monotonic())
        turn = self._budgets.write_turn if writes else self._budgets.read_turn
        if cost.is_long and self._turn is not turn:
            self.end_turn()
            left = deadline - time.monotonic()
            await self._wait(None, turn.acquire(), left, "a turn for a large request")
            self._turn = turn

    def end_turn(self) -> None:
        """Let the next large request run, if the current one had a turn."""
        if self._turn is not None:
            self._turn.release()
            self._turn = None

    async def wait_for_body(self, head: Request, size: int) -> None:
        """Wait for memory for the body of *head*, of *size* bytes. Raise Overloaded if too late."""
        began, seconds = time.monotonic(), self._seconds_left(head)
        waiting = self.body.wait(size)
        await self._wait(self._budgets.bodies, waiting, seconds, "memory for a large body")
        self._waited += time.monotonic() - began

    def take_waited(self) -> float:
        """Return the seconds that the current body has waited, and start counting for the next."""
        waited, self._waited = self._waited, 0.0
        return waited

    async def response(
        self,
        request: Request,
        pending: Awaitable[Response],
        answer: Callable[[Request], Awaitable[Response]],
        *,
        is_watch: bool,
    ) -> Response:
        """Await the response to *request*, and hold memory for it instead of for the request.

        If there is none, a read waits and then gets a new *answer*. A result that is lost raises
        Overloaded, or OutcomeUnknown if the request may have had an effect.
        """
        response = await pending
        # A stream keeps its request in memory, so a large body stays reserved. A small one never
        # does: if it was chunked, it has reserved the maximum body size.
        if self.body.size and (response.pieces is None or _has_small_body(request)):
            self.body.release()
        if request.gate is not None:
            self.end_turn()
        if len(response.body) <= UNCOUNTED_BYTES and not self.responses.size:
            return response
        size, only_read = _size(request, response), response.only_read or only_reads(request)
        can_repeat = only_read and _has_small_body(request)
        if self.responses.resize(size, is_result=not can_repeat, is_watch=is_watch):
            return response
        del response  # Otherwise each client that has stopped reading would keep a large value.
        if can_repeat:
            await self._wait_for_response(size, self._seconds_left(request))
            response = await answer(request)
            self.end_turn()
            if self.responses.resize(_size(request, response), is_result=True):
                return response
        self.note("lost a large result, because too many responses are unread")
        if only_read:
            raise _overloaded(self._budgets.responses)
        raise OutcomeUnknown("the node had no memory for its result")

    async def wait_for_piece(self, piece: Piece) -> None:
        """Hold memory for *piece* of a stream, however long that takes."""
        if piece.is_reservation:
            self.responses.release()
        needs_more = piece.size > max(UNCOUNTED_BYTES, self.responses.size)
        if needs_more and not self.responses.resize(piece.size, is_watch=True):
            await self._wait_for_response(piece.size, math.inf)

    async def send_reserved(self, stream: ByteStream, data: bytes) -> None:
        """Send *data*, and release the memory that was held for it."""
        self.responses.sending()
        await stream.send(data)
        # Otherwise a hundred fast readers would each get a large response in every iteration.
        if self.responses.size > _PACED_BYTES:
            async with self._budgets.pace:
                pass
        self.responses.release()

    def _seconds_left(self, head: Request) -> float:
        """Return how many more seconds the request *head* may wait for memory."""
        option, longest = _TIMEOUT_OPTION.search(head.query), self._patience
        try:
            return min(longest, float(option[1]) / 2 - self._waited) if option else longest
        except ValueError:  # the request's handler will report the invalid timeout
            return longest

    async def _wait_for_response(self, size: int, seconds: float) -> None:
        """Reserve *size* bytes for a response. Raise Overloaded after *seconds*."""
        waiting = self.responses.acquire(size)
        await self._wait(self._budgets.responses, waiting, seconds, "memory for a large response")

    async def _wait(
        self, budget: MemoryBudget | None, waiting: Awaitable[None], seconds: float, what: str
    ) -> None:
        began = time.monotonic()
        with anyio.move_on_after(seconds) as scope:
            await waiting
        if scope.cancelled_caught:
            self.note(f"was refused while it waited for {what}")
            raise _overloaded(budget)
        if time.monotonic() - began > _NOTABLE_SECONDS:
            self.note(f"waited over a second for {what}")


def _overloaded(budget: MemoryBudget | None) -> Overloaded:
    """Build the error for a request that found no room in *budget*, or else got no turn."""
    wait = budget.expected_wait if budget is not None else 0.0
    return Overloaded(round(1000 * min(max(wait, _RETRY_MIN), _RETRY_MAX)))


def _has_small_body(request: Request) -> bool:
    return len(request.body or b"") <= UNCOUNTED_BYTES


def _size(request: Request, response: Response) -> int:
    """Return how many bytes of *response* count against the budget."""
    size = len(response.body)
    return 0 if size <= UNCOUNTED_BYTES or request.method == "HEAD" else size
