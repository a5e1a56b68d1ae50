"""Virtual time and a virtual network, for simulations.

No real clock is read. The unit of time is up to the caller: the core simulator uses milliseconds,
and `Network` uses seconds.
"""

from __future__ import annotations

import heapq
import itertools
from abc import ABC, abstractmethod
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

    def run(self, duration: float) -> None:
        """Run the actions that are due within *duration*."""
        until = self.now + duration
        while self._coming and self._coming[0][0] <= until:
            time, _, _, action = heapq.heappop(self._coming)
            self.now = max(self.now, time)
            action()
        self.now = max(self.now, until)


class Network(Timeline, ABC):
    """A timeline on which hosts exchange packets.

    If the attribute ``isolated`` names a host, all packets to or from that host are dropped. A
    subclass decides how packets are delayed, duplicated or lost, and delivers them.
    """

    def __init__(self) -> None:
        super().__init__(0.0)
        self.isolated: str | None = None

    def send(self, source: str, target: str, data: bytes) -> None:
        """Send a packet, which may be lost, duplicated or reordered."""

        def arrive() -> None:
            if self.isolated not in (source, target):
                self.deliver(target, data)

        for _ in range(self.copies()):
            self.after(self.delay(), arrive)

    @abstractmethod
    def copies(self) -> int:
        """Return how many times the next packet arrives."""

    @abstractmethod
    def delay(self) -> float:
        """Return how many seconds the next packet takes."""

    @abstractmethod
    def deliver(self, target: str, data: bytes) -> None:
        """Pass *data* to the host *target*, if it is running."""
