"""Decides how long queued commands or reads wait, so that the core gets them in one batch.

A round (one round trip to the followers) costs about the same for one request as for a hundred. The
leader does not start a round while another is in flight (decision 5), so new requests lose nothing
by waiting for the current round. When that round completes, many of the clients that it served
immediately send their next request. The batch waits a little longer for those requests, so that
they all share the next round. The batch never waits for a slow client: it is released after a few
event loop iterations in which no new request arrives.
"""

from __future__ import annotations

from typing import Final

from huffleraft.driver.timers import NEVER
from huffleraft.node.runtime.context import Context

_HEARTBEATS: Final = 0.25
"""The longest time that a batch may wait, as a fraction of the heartbeat interval."""

_IDLE_ITERATIONS: Final = 5
"""A batch is released after this many event loop iterations without a new request.

A client needs about that many iterations to receive a response and send its next request.
"""


class Batching:
    """Decides when to pass a batch of commands, or a batch of reads, to the core.

    A batch that reaches the size *full* is released immediately. The main loop calls `may_go` in
    every iteration while the batch is not empty.
    """

    __slots__ = ("_context", "_full", "_idle_left", "_seen", "due")

    def __init__(self, context: Context, full: int) -> None:
        self._context = context
        self._full = full
        self._seen = self._idle_left = 0
        self.due = NEVER
        """The latest time at which the waiting batch will be released."""

    def may_go(self, size: int, now: float, *, in_round: bool) -> bool:
        """Return whether a batch of this *size* should be released now.

        *in_round* is true if the leader is waiting for a round trip to its followers. If this
        method returns False, the main loop runs again no later than the time `due`.
        """
        if size < self._full and now < self.due:
            if in_round:
                self.due = min(self.due, now + _HEARTBEATS * self._context.settings.heartbeat)
                self._seen = 0
                return False
            self._idle_left = _IDLE_ITERATIONS if size > self._seen else self._idle_left - 1
            self._seen = size
            if self.due != NEVER and self._idle_left:
                self._context.wakeup.set()
                return False
        self.due = NEVER
        return True
