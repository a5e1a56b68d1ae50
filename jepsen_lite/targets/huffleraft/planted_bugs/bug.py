"""The record that describes a planted bug."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.playground.patching import Patch


@dataclass(frozen=True, slots=True)
class PlantedBug:
    """A deliberate bug in huffleraft, defined as patches to its source."""

    name: str
    wrong: str
    """One sentence that describes the incorrect behavior."""
    patches: tuple[Patch, ...]
    check: str | None = None
    """The check that must catch this bug. It is None for `none`, which plants no bug."""
    anomaly: str = ""
    needs_power_loss: bool = False
    """Whether only a power loss can reveal the bug. Simulated nodes do not have that fault."""
