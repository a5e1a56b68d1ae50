"""Virtual time, in milliseconds. No real clock is read."""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable
from typing import TypeAlias

Action: TypeAlias = Callable[[], None]


class Timeline:
    """A queue of future actions. Timers expire before other actions at the same time (O4)."""

    def __init__(self) -> None:
        self.now = 0
        self._coming: list[tuple[int, bool, int, Action]] = []
        self._number = itertools.count()

    def after(self, delay: int, action: Action, *, expiry: bool = False) -> None:
        """Schedule *action* for *delay* milliseconds from now."""
        heapq.heappush(self._coming, (self.now + delay, not expiry, next(self._number), action))

    def run(self, duration: int) -> None:
        """Run the actions of the next *duration* milliseconds."""
        until = self.now + duration
        while self._coming and self._coming[0][0] <= until:
            self.now, _, _, action = heapq.heappop(self._coming)
            action()
        self.now = until
