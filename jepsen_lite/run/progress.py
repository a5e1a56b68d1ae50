"""The status that a run shows while it is in progress, and the way to stop it early."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from jepsen_lite.history import EventType
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.support.values import printable
from jepsen_lite.workload.recorder import Recorder


@dataclass(frozen=True, slots=True)
class Display:
    """Where a test shows its progress. By default, that is nowhere."""

    say: Callable[[str], None] = field(default=lambda _message: None)
    """Prints a line."""
    show: Callable[[str], None] = field(default=lambda _status: None)
    """Replaces the live status."""
    announce: Callable[[str], None] = field(default=lambda _duration: None)
    """Prints how long a run will take. A thorough test has its own estimate instead."""
    revise: Callable[[float], None] = field(default=lambda _left: None)
    """Takes the seconds that a run has left, if its estimate has proved wrong."""


@dataclass(slots=True)
class Progress:
    """The progress of a run, for display in a live status line."""

    phase: str = "starting"
    detail: Callable[[], str] = str
    """Returns what the target is doing or waiting for, if it reports that."""
    recorder: Recorder | None = None
    journal: Journal | None = None
    leader: Callable[[], str | None] | None = None
    """Returns the current leader, if the cluster can name one."""
    say: Callable[[str], None] = field(default=lambda _message: None)
    """Called with each message that should be shown to the user."""
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    """Set this event to stop early. The faults are undone, and the run can still be checked."""
    labels: NodeLabels = field(default_factory=NodeLabels)
    announce: Callable[[str], None] = field(default=lambda _duration: None)
    """Called before the first fault, with a sentence on how long the run will take."""
    revise: Callable[[float], None] = field(default=lambda _left: None)
    """Called with the seconds that are left, if that sentence has proved wrong."""

    def tell(self, message: str) -> None:
        """Print the first line of *message*, which may name nodes and quote their errors."""
        self.say(printable(self.labels.in_text(message.partition("\n")[0])))

    def line(self) -> str:
        """Return the status line: the phase, operation counts, active faults and current leader."""
        parts = list(filter(None, (self.phase, self.detail())))
        if self.recorder is not None:
            ok, info = self.recorder.ended(EventType.OK), self.recorder.ended(EventType.INFO)
            parts.append(f"{self.recorder.total} operations, {ok} ok, {info} unknown")
        if self.journal is not None:
            faults = [f"{one.label} of {', '.join(one.target)}" for one in self.journal.active]
            parts.append("; ".join(faults) or "no active fault")
        if self.leader is not None:
            parts.append(f"leader {self.leader() or 'none'}")
        return self.labels.in_text(" | ".join(parts))
