"""The statistics of one run."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Tally:
    """The number of simulation steps, and of completed writes and reads."""

    steps: int
    written: int
    read: int = 0


@dataclass(frozen=True, slots=True)
class Progressed:
    """The result of a progress run."""

    steps: int
    seconds: float
    """The simulated time from the last healing until all requirements were met."""
    situations: tuple[str, ...]
