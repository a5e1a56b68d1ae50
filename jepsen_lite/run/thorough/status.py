"""Show which parts of a thorough test are running, and how much is left."""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil
from pathlib import Path
from time import monotonic
from typing import Final

from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.run.chaos import OVERTIME_FACTOR_MAX
from jepsen_lite.run.progress import Display
from jepsen_lite.run.stages import AnyRun
from jepsen_lite.run.thorough.parts import Part
from jepsen_lite.support.values import printable

OVERHEAD_SECONDS: Final = 10.0
OVERRUN_FACTOR: Final = 1.5
"""A part is expected to take this multiple of its time limit, plus `OVERHEAD_SECONDS`."""


class Status:
    """Writes to *display* about *parts*, of which *jobs* run at once."""

    def __init__(self, display: Display, parts: Sequence[Part], jobs: int) -> None:
        self._parts, self._are_all = parts, False
        self._display, self._jobs = display, jobs
        self._began: dict[Part, float] = {}
        self._lines: dict[Part, str] = {}
        self._seconds: dict[Part, float] = {}
        self._said: set[str] = set()

    def expect(self, parts: Sequence[Part]) -> None:
        """Note all *parts*, which are known only once a client has shown its workloads."""
        self._parts, self._are_all = parts, True

    def begin(self, part: Part, run: AnyRun, folder: Path) -> Display:
        """Announce *part*, and return the display for its *run*."""
        self._began[part] = monotonic()

        def say(text: str) -> None:
            if text not in self._said:  # Most warnings apply to every part.
                self._said.add(text)
                self._display.say(f"{printable(part.name)}: {text}")

        def show(line: str) -> None:
            self._lines[part] = printable(f"  {part.name}: {line}")
            self._display.show("\n".join((self._left(), *self._lines.values())))

        say(f"started in {folder}")
        for warning in run.warnings:
            say(f"warning: {warning}")
        return Display(say, show)

    def end(self, part: Part, outcome: str, *, is_last: bool) -> None:
        """Announce the *outcome* of *part*, which may never have begun."""
        self._lines.pop(part, None)
        self._seconds[part] = seconds = (
            monotonic() - self._began[part] if part in self._began else 0
        )
        left = "" if is_last else f" ({self._left()})"
        self._display.say(printable(f"{part.name}: {outcome} after {seconds:.0f} s{left}"))

    def _left(self) -> str:
        """Estimate the remaining time, from how long the finished parts took."""
        now, done = monotonic(), self._seconds
        pace = max(1, sum(done.values()) / sum(map(_expected, done))) if done else 1
        left = [
            max(1, pace * _expected(part) - (now - self._began.get(part, now)))
            for part in self._parts
            if part not in done
        ]
        minutes = ceil(max([sum(left) / self._jobs, *left]) / 60)
        total = f"{'' if self._are_all else 'at least '}{len(self._parts)}"
        return f"{len(done)} of {total} parts done, about {minutes} min left"


def _expected(part: Part) -> float:
    factor = OVERTIME_FACTOR_MAX if part.added_fault == EVERY_MESSAGE else OVERRUN_FACTOR
    return factor * part.time_limit + OVERHEAD_SECONDS
