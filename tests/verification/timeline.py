"""Virtual time for simulations.

No real clock is read. The unit of time is up to the caller: the core simulator uses milliseconds,
and the world of replicas uses seconds.
"""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable
from typing import TypeAlias

Action: TypeAlias = Callable[[], object]


class Timeline:
    """A queue of actions that are scheduled in virtual time.

    If a timer and another action are due at the same time, the timer runs first (rule O4). An
    action may advance ``now`` to simulate a stalled process, in which case later actions run late.
    """

    def __init__(self, now: float = 0) -> None:
        self.now = now
        self.order = itertools.count()
        """Unique numbers, which keep simultaneous actions in order."""
        self._coming: list[tuple[float, bool, int, Action]] = []

    def after(self, delay: float, action: Action, *, expiry: bool = False) -> None:
        """Schedule *action* to run after the given delay."""
        heapq.heappush(self._coming, (self.now + delay, not expiry, next(self.order), action))

    def run(self, duration: float, until: Callable[[], object] | None = None) -> None:
        """Run the actions that are due within *duration*. Time stops early once *until* holds."""
        end = self.now + duration
        while self._coming and self._coming[0][0] <= end:
            if until and self._coming[0][0] > self.now and until():
                return
            time, _, _, action = heapq.heappop(self._coming)
            self.now = max(self.now, time)
            action()
        self.now = max(self.now, end)
