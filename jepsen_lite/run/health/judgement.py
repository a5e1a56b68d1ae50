"""The time that a system has to recover, and what it did with that time."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import IntEnum, auto
from typing import Final

from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.nemeses.gate import RequestsFail
from jepsen_lite.run_checks.record import Symptom

MOMENT_SECONDS_MAX: Final = 5.0


class State(IntEnum):
    """In order, these lead to a pass, a pass in part, an unknown verdict and a finding."""

    WORKS = auto()
    CANNOT_TELL = auto()
    LATE = auto()
    BROKEN = auto()


@dataclass(frozen=True, slots=True)
class Judgement:
    """The *state* of a system. If it is late or broken, *error* ends the faults."""

    state: State
    problem: str = ""
    error: type[ClusterNotReady] = RequestsFail
    nodes: tuple[str, ...] = ()
    """Where the problem still shows. Unless they *are_to_blame*, its cause may be elsewhere."""
    are_to_blame: bool = False
    symptom: Symptom | None = None
    """What a new cluster must show too, if the problem can have harmless causes."""
    is_over: bool = False
    """Whether the problem ended in the second wait."""


class Clock:
    """Gives the system *seconds* from the moment at which it is created."""

    def __init__(self, now: Callable[[], int], seconds: float) -> None:
        self._now, self.seconds = now, seconds
        self.moment = min(MOMENT_SECONDS_MAX, seconds / 6)
        """The least time for each kind of evidence, because nothing can be observed at once."""
        self.is_second_wait = False
        self.restart()

    def restart(self) -> float:
        """Begin a whole wait, and return its length. The second one keeps the deadline."""
        self.begin_ns = self._now()
        if not self.is_second_wait:
            self.due_ns = self.begin_ns + self.seconds * 1e9
        return self.seconds

    def for_next_look(self, *, again: bool) -> Clock:
        """Return a new clock. To look *again* soon after the same fault keeps the deadline."""
        clock = Clock(self._now, self.seconds)
        if again and clock.begin_ns < self.due_ns + self.seconds * 1e9:
            clock.due_ns = self.due_ns
        return clock

    def left(self) -> float:
        """Return how many seconds the next kind of evidence may take."""
        return max(self.moment, self.seconds - (self._now() - self.begin_ns) / 1e9)

    def is_used_up_by(self, seconds: float) -> bool:
        """Return whether a wait of *seconds* is the last, and not the one before `intervene`."""
        return seconds >= 0.9 * self.left()
