"""`Backlog`: the work that a system has accepted, and finishes in the background."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Backlog:
    """The state of the jobs at one moment."""

    outstanding: frozenset[Hashable]
    """The acknowledged jobs that must still be finished."""
    finished: int
    """How many jobs have been finished."""
    by_node: Mapping[str, int] = field(default_factory=dict)
    """How many of them each node has finished, as far as the client knows."""
