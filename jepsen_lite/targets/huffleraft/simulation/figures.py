"""The extra statistics that are recorded for simulated runs only."""

from __future__ import annotations

from pathlib import Path
from typing import Final, Self

import msgspec

FILE: Final = "simulation.json"


class Figures(msgspec.Struct, frozen=True, kw_only=True):
    """A run's simulated duration, its CPU time, and how often each rare event occurred."""

    seconds: float = 0.0
    cpu_seconds: float = 0.0
    rare_events: dict[str, int] = {}

    def write(self, folder: Path) -> None:
        """Write these statistics to the run's *folder*."""
        (folder / FILE).write_bytes(msgspec.json.encode(self))

    @classmethod
    def read(cls, folder: Path) -> Self:
        """Read the statistics of the run in *folder*."""
        return msgspec.json.decode((folder / FILE).read_bytes(), type=cls)
