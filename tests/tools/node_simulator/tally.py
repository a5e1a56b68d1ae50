"""The statistics of one run."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Tally:
    """The number of steps (or actions, without a core), and of completed writes and reads."""

    steps: int
    written: int
    read: int = 0
