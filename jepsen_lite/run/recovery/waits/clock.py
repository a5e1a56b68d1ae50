"""The time that a system has to recover."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

MOMENTS_PER_WAIT: Final = 6
MOMENT_SECONDS_MAX: Final = 5.0
"""A moment is a whole wait divided by `MOMENTS_PER_WAIT`, up to `MOMENT_SECONDS_MAX`."""

LAST_WAIT_SHARE: Final = 0.9
"""A wait for this share of the time that is left counts as the last one."""

UNRECOVERED_SECONDS: Final = 2.0
"""How long a later stage is retried if the cluster has already failed to recover."""


def moment_of(seconds: float) -> float:
    """Return the least time for each kind of evidence, because nothing can be observed at once."""
    return min(MOMENT_SECONDS_MAX, seconds / MOMENTS_PER_WAIT)


def stage_seconds(recovery_seconds: float, *, has_failed: bool) -> float:
    """Return how long a stage after the load may take. That is brief if recovery *has_failed*."""
    return min(recovery_seconds, UNRECOVERED_SECONDS) if has_failed else recovery_seconds


def second_wait_notice(problem: str) -> str:
    """Return the line that announces a second wait for *problem*."""
    return f"suspicion: {problem.splitlines()[0]}; waiting once more"


class Clock:
    """Gives the system *seconds* from now, or until *due_ns* if an earlier clock has set that."""

    def __init__(self, now: Callable[[], int], seconds: float, due_ns: float | None = None) -> None:
        self._now, self.seconds, self.moment = now, seconds, moment_of(seconds)
        self._is_second_wait = False
        self.begin_ns = now()
        """When the current wait began."""
        self.due_ns = self.begin_ns + seconds * 1e9 if due_ns is None else due_ns
        """The deadline. Only requests that are sent after it count against a node."""

    @property
    def is_second_wait(self) -> bool:
        """Whether the first wait has been used up, and the system has been given another."""
        return self._is_second_wait

    def restart(self) -> float:
        """Begin a whole wait, and return its length. The second one keeps the deadline."""
        self.begin_ns = self._now()
        if not self._is_second_wait:
            self.due_ns = self.begin_ns + self.seconds * 1e9
        return self.seconds

    def begin_second_wait(self) -> None:
        """Give the system as much time again."""
        self._is_second_wait = True
        self.restart()

    def count_as_second_wait(self) -> None:
        """Count the current wait as the second one, so that there will be no third."""
        self._is_second_wait = True

    def for_next_gate(self, *, again: bool) -> Clock:
        """Return a new clock. A gate that checks *again* soon after a fault keeps its deadline."""
        is_soon = self._now() < self.due_ns + self.seconds * 1e9
        return Clock(self._now, self.seconds, self.due_ns if again and is_soon else None)

    def left(self) -> float:
        """Return how many seconds the next kind of evidence may take."""
        return max(self.moment, self.seconds - (self._now() - self.begin_ns) / 1e9)

    def is_used_up_by(self, seconds: float) -> bool:
        """Return whether a wait of *seconds* is the last, and not the one before `intervene`."""
        return seconds >= LAST_WAIT_SHARE * self.left()
