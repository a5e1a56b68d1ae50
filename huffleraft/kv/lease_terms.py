"""How long each lease still runs, in the memory of the leader: nobody else knows.

Only the beginning and the end of a lease are entries of the log.  So a new leader gives all of them
their full term again, and a lease runs out at the earliest after its term, never before.

A lease has no clock of its own: the time that counts goes on with the ticks of whoever drives this,
and with each by two ticks at most.  After a pause of the whole process, or a jump of its clock,
renewals still wait in its sockets; they come before any lease ends.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.core.types import Term

TICK: Final = 0.5
"""Seconds between two looks."""


class LeaseTerms:
    """The ends of *leases*, which are the state machine's: their seconds, by their numbers."""

    def __init__(self, leases: Mapping[int, int]) -> None:
        self._leases = leases
        self._ends: dict[int, float] = {}
        """Whoever was heard of since the last tick has none: its term begins with the next."""
        self._over: set[int] = set()
        self._term: Term | None = None
        self._time = 0.0
        self._ticked = 0.0

    def tick(self, now: float, term: Term | None) -> list[int]:
        """Which leases are over, where it is *now*, and this node leads in *term*; None: no."""
        self._time += min(now - self._ticked, 2 * TICK)
        self._ticked = now
        if term != self._term:
            self._term = term
            self._ends.clear()
            self._over.clear()
        if term is None:
            return []
        self._ends = {
            lease: self._ends.get(lease, self._time + seconds)
            for lease, seconds in self._leases.items()
        }
        self._over = {lease for lease, end in self._ends.items() if end <= self._time}
        return sorted(self._over, key=self._ends.__getitem__)

    def forget(self, lease: int) -> None:
        """Drop the deadline of *lease*, which has been granted or ended: its id may be reused."""
        self._ends.pop(lease, None)
        self._over.discard(lease)

    def is_over(self, lease: int) -> bool:
        """Whether *lease* had expired at the last tick, and still has to be ended."""
        return lease in self._over

    def renew(self, lease: int) -> int | None:
        """Give *lease* its full term again: its seconds; None where it is over."""
        seconds = self._leases.get(lease, 0)
        if not seconds or lease in self._over:
            return None
        self._ends.pop(lease, None)
        return seconds

    def left(self, lease: int) -> float | None:
        """The seconds that it still has at least; None where it is over."""
        seconds = self._leases.get(lease, 0)
        if not seconds or lease in self._over:
            return None
        end = self._ends.get(lease)
        return float(seconds) if end is None else max(0.0, end - self._time - 2 * TICK)
