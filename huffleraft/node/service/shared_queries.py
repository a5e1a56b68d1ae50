"""Runs queries of a replicated class, so that they see the same initial values on every node.

Until the log has the initial values of a class, each node uses its own, and these can differ. A
query that may have seen them therefore asks the leader to log its values, and runs again.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

import anyio

from huffleraft.errors import HuffleraftError
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import SHARE_INITIAL
from huffleraft.node.codec.levels import SERVED
from huffleraft.node.runtime.node import Node
from huffleraft.node.runtime.requests.pending import Answer, Fence
from huffleraft.node.service.retries import Retries


@dataclass(frozen=True, slots=True)
class SharedQueries:
    """Runs queries on the *machine* of *node*. Once *fence* raises, so do they."""

    node: Node
    machine: ClassMachine
    retries: Retries
    fence: Fence | None

    async def run(self, read: Callable[[float], Awaitable[Answer]], seconds: float) -> Answer:
        """Return the answer of *read*, which is repeated if it may have seen unshared values."""
        deadline, was_unshared = anyio.current_time() + seconds, self._has_to_ask()
        first = await self.retries.attempt(read, seconds)
        if self.node.level < SERVED or not (was_unshared or self._has_to_ask()):
            return first
        if (second := await self._share_and_repeat(read, deadline)) is not None:
            return second
        if self.fence is not None:
            self.fence()
        return first

    async def _share_and_repeat(
        self, read: Callable[[float], Awaitable[Answer]], deadline: float
    ) -> Answer | None:
        """Have the initial values logged, and *read* again. Return None if either step fails.

        A query must work where a write does not, as on a full disk, so no error reaches the caller.
        """
        try:
            if self._has_to_ask() and (left := deadline - anyio.current_time()) > 0:
                shared = await self.node.api.write(SHARE_INITIAL, left, forward=True)
                self.machine.note_asked(shared.term)
            left = deadline - anyio.current_time()
            return await read(left) if left > 0 else None
        except HuffleraftError:
            return None

    def _has_to_ask(self) -> bool:
        return self.machine.has_to_ask(self.node.server.current_term)
