"""The statistics of one run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Tally:
    """The number of simulation steps, and of completed writes and reads."""

    steps: int
    written: int
    read: int = 0
    completed: Mapping[str, int] = field(default_factory=dict)
