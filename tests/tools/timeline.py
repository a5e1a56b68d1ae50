"""Virtual time, and a network that runs in it, for simulated cores and hosts.

No real clock is read. The core simulator counts whole milliseconds, and the hosts count seconds.
"""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable
from typing import TypeAlias

Action: TypeAlias = Callable[[], object]


class Timeline:
    """A queue of future actions. Timers expire before other actions at the same time (O4).

    An action may advance ``now`` itself, as a stalled process does. Later actions then run late.
    """

    def __init__(self, now: float = 0) -> None:
        self.now = now
        self.order = itertools.count()
        """Unique numbers, which keep simultaneous actions in order."""
        self._coming: list[tuple[float, bool, int, Action]] = []

    def after(self, delay: float, action: Action, *, expiry: bool = False) -> None:
        """Schedule *action* for *delay* from now."""
        heapq.heappush(self._coming, (self.now + delay, not expiry, next(self.order), action))

    def run(self, duration: float) -> None:
        """Run the actions that are due within *duration*."""
        until = self.now + duration
        while self._coming and self._coming[0][0] <= until:
            time, _, _, action = heapq.heappop(self._coming)
            self.now = max(self.now, time)
            action()
        self.now = max(self.now, until)


class Network(Timeline):
    """A timeline on which hosts exchange packets. Nothing reaches or leaves the host ``isolated``.

    A subclass chooses what happens to each packet, and passes it to its host.
    """

    def __init__(self) -> None:
        super().__init__(0.0)
        self.isolated: str | None = None

    def send(self, source: str, target: str, data: bytes) -> None:
        """Send *data*, which may be lost, duplicated or overtaken."""

        def arrive() -> None:
            if self.isolated not in (source, target):
                self.deliver(target, data)

        for _ in range(self.copies()):
            self.after(self.delay(), arrive)

    def copies(self) -> int:
        """Return how many times the next packet arrives."""
        raise NotImplementedError

    def delay(self) -> float:
        """Return how many seconds the next packet takes."""
        raise NotImplementedError

    def deliver(self, target: str, data: bytes) -> None:
        """Pass *data* to the host *target*, if it is running."""
        raise NotImplementedError
