"""When commands, or reads, wait for more of their kind before the core is given them.

A round of the cluster costs about as much for one request as for a hundred.  While one is under way
the peers would not be sent another (decision 5), and when it ends, many of those who were answered
ask again at once.  Who waits for both shares the next round with them.  Nobody waits for a client:
once a few passes of the event loop have brought no further request, the batch goes.
"""

from __future__ import annotations

from typing import Final

from huffleraft.runtime.context import Context
from huffleraft.runtime.timers import NEVER

_HEARTBEATS: Final = 0.25
"""So long a batch waits at most."""

_IDLE_TURNS: Final = 5
"""So many passes of the event loop lie between an answer and the request that follows it."""


class Batching:
    """Asked in each turn in which requests of one kind wait; a *full* batch waits for nothing."""

    __slots__ = ("_context", "_full", "_patience", "_seen", "due")

    def __init__(self, context: Context, full: int) -> None:
        self._context = context
        self._full = full
        self._seen = self._patience = 0
        self.due = NEVER
        """When those that wait go in any case."""

    def may_go(self, size: int, now: float, *, in_round: bool) -> bool:
        """Whether a batch of this *size* goes now; if not, another turn comes, or is `due`."""
        if size < self._full and now < self.due:
            if in_round:
                self.due = min(self.due, now + _HEARTBEATS * self._context.settings.heartbeat)
                self._seen = 0
                return False
            self._patience = _IDLE_TURNS if size > self._seen else self._patience - 1
            self._seen = size
            if self.due != NEVER and self._patience:
                self._context.wakeup.set()
                return False
        self.due = NEVER
        return True
