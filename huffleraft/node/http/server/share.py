"""What one connection holds of the node's budgets, and its waits for more.

A request that is expected to be large first waits for memory for its result, and then for a turn.
It has had no effect yet, so it can still be refused. A small request waits for neither.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Final

import anyio

from huffleraft.errors import Overloaded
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
"""A wait or a turn that takes longer than this is logged."""


class Share:
    """The share of *budgets* of the connection from *client*. Implements `messages.Gate`.

    A large request that has no timeout of its own waits for at most *patience* seconds.
    """

    __slots__ = ("_budgets", "_client", "_patience", "_turn", "_turn_since", "body", "responses")

    def __init__(self, budgets: MemoryBudgets, client: str, patience: float) -> None:
        self._budgets = budgets
        self._client = client
        self._patience = patience
        self._turn: anyio.Lock | None = None
        self._turn_since = 0.0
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
            await self.wait_for_response(in_base64, deadline - time.monotonic())
        turn = self._budgets.write_turn if writes else self._budgets.read_turn
        if cost.is_long and self._turn is not turn:
            self.end_turn()
            left = deadline - time.monotonic()
            await self._wait(None, turn.acquire(), left, "a turn for a large request")
            self._turn = turn
            self._turn_since = time.monotonic()

    def end_turn(self) -> None:
        """Let the next large request run, if the current one had a turn."""
        if self._turn is not None:
            if time.monotonic() - self._turn_since > _NOTABLE_SECONDS:
                self.note("sent a large request that took over a second")
            self._turn.release()
            self._turn = None

    async def wait_for_body(self, size: int, seconds: float) -> None:
        """Wait for memory for a body of *size* bytes. Raise Overloaded after *seconds*."""
        waiting = self.body.wait(size)
        await self._wait(self._budgets.bodies, waiting, seconds, "memory for a large body")

    async def wait_for_response(self, size: int, seconds: float) -> None:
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
            raise overloaded(budget)
        if time.monotonic() - began > _NOTABLE_SECONDS:
            self.note(f"waited over a second for {what}")


def overloaded(budget: MemoryBudget | None) -> Overloaded:
    """Build the error for a request that found no room in *budget*, or else got no turn."""
    wait = budget.expected_wait if budget is not None else 0.0
    return Overloaded(round(1000 * min(max(wait, _RETRY_MIN), _RETRY_MAX)))
