"""Keep a node from being given up only because its final drain loses to that of another node."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from jepsen_lite.history import EventType
from jepsen_lite.workload.clients.request import Outcome


class Drains:
    """The processes whose final request has succeeded, and is being sent again to get more.

    They compete for the values of a queue, which need not be fair. The leader's client may win
    every race until the queue is empty, however long that takes.
    """

    def __init__(self) -> None:
        self._draining: set[int] = set()
        self._taken = 0
        self._changed = asyncio.Event()

    def note_more(self, process: int) -> None:
        """Note that *process* has taken a value, and is about to `send` for the next one."""
        self._draining.add(process)
        self._taken += 1

    def note_end(self, process: int) -> None:
        """Note that *process* is not draining any longer."""
        self._draining.discard(process)
        self._changed.set()

    async def send(self, process: int, attempt: Callable[[], Awaitable[Outcome]]) -> Outcome:
        """Return the outcome of *attempt*. If it fails while others drain, repeat it after them."""
        while True:
            taken = self._taken
            outcome = await attempt()
            self.note_end(process)
            if outcome.type is EventType.OK or taken == self._taken:
                return outcome
            while self._draining:
                self._changed.clear()
                await self._changed.wait()
