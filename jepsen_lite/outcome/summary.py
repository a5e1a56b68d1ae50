"""Fit the summary of a test on one screen, by leaving out its least important topics."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from math import ceil
from typing import Final, NamedTuple

from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import gap_rows, verdict_line, worth_reading
from jepsen_lite.support.values import printable

COLUMNS: Final = 100
ROWS: Final = 23
"""A terminal has 24 rows, and the next prompt takes one."""


class Topic(Enum):
    """Decides whether a line is printed."""

    ESSENTIAL = auto()
    """Printed even if the summary does not fit."""
    BRIEF = auto()
    """Takes the place of `VERBOSE` lines in the short summary."""
    VERBOSE = auto()

    # Each of these is printed as a whole, if those before it have left enough room.
    LOGGED_CAUSE = auto()
    CAUSE = auto()
    MORE_LOGS = auto()
    DISK_IMAGE = auto()
    OPERATIONS = auto()
    MORE_FINDINGS = auto()
    NEARBY_FAULTS = auto()
    DOUBTS = auto()
    MORE_LOSSES = auto()
    COINCIDENCE = auto()
    SUBJECT = auto()
    SCHEDULE = auto()
    DISK_CALLS = auto()
    MORE_OUTAGES = auto()
    LESSER_GAPS = auto()


class Line(NamedTuple):
    """A line of a summary. Empty ones separate paragraphs, and several count as one."""

    text: str = ""
    topic: Topic = Topic.ESSENTIAL
    is_fallback: bool = False
    """Whether the line is printed only if its topic is left out."""


def about(topic: Topic, texts: Iterable[str], indent: int = 0) -> Iterator[Line]:
    """Yield a line for each of *texts* that is not empty."""
    return (Line(" " * indent + text, topic) for text in texts if text)


def only_if_verbose(lines: Iterable[Line]) -> Iterator[Line]:
    """Yield *lines*, so that the short summary has none of them."""
    for line in lines:
        if not (line.is_fallback or line.topic is Topic.BRIEF):
            yield Line(line.text, Topic.VERBOSE)


@dataclass(frozen=True, slots=True)
class Summary:
    """Everything that a test can print at its end. The fields are in the order of the text."""

    headline: str
    body: tuple[Line, ...]
    gaps: tuple[Gap, ...]
    verdict: Verdict

    def text(self, *, verbose: bool = False) -> str:
        """Return as much as fits on a screen, or everything if *verbose*."""
        if verbose:
            return "\n".join(self._lines(set(Topic) - {Topic.BRIEF}))
        shown = {Topic.ESSENTIAL, Topic.BRIEF}
        for topic in Topic:
            rows = sum(ceil(len(line) / COLUMNS) or 1 for line in self._lines({*shown, topic}))
            if topic is not Topic.VERBOSE and rows <= ROWS:
                shown.add(topic)
        return "\n".join(self._lines(shown))

    def _lines(self, topics: Container[Topic]) -> list[str]:
        texts = [self.headline]
        for text, topic, is_fallback in (*self.body, *self._gaps()):
            if (topic in topics) != is_fallback and (text or texts[-1]):
                texts.append(text)
        return [*map(printable, texts), verdict_line(self.verdict, self.gaps)]

    def _gaps(self) -> Iterator[Line]:
        gaps = worth_reading(self.verdict, self.gaps)
        voiding, narrowing, informing = (with_effect(gaps, effect) for effect in GapEffect)
        if self.verdict is Verdict.FALSE:
            yield Line("", Topic.VERBOSE)
            yield from about(Topic.VERBOSE, gap_rows(gaps))
            return
        yield Line()
        rows = list(gap_rows(voiding, said=self.headline))
        # A failure to recover leaves further gaps, which say less than its cause does.
        essential = 1 if any(line.topic is Topic.CAUSE for line in self.body) else len(rows)
        yield from about(Topic.ESSENTIAL, rows[:essential])
        yield from about(Topic.DOUBTS, rows[essential:])
        yield from about(Topic.LESSER_GAPS if voiding else Topic.ESSENTIAL, gap_rows(narrowing))
        yield from about(Topic.VERBOSE, gap_rows(informing))
        if informing and not voiding:
            yield Line(_count_untested(informing), Topic.BRIEF)


def _count_untested(gaps: tuple[Gap, ...]) -> str:
    """Count *gaps*, and name power loss, because many users assume that kills cover it."""
    number = len({gap.subject for gap in gaps})
    what = "1 fault or case" if number == 1 else f"{number} faults and cases"
    if any((gap.code, gap.subject) == (GapCode.NOT_SELECTED, "power-loss") for gap in gaps):
        what = "power-loss" if number == 1 else f"{what}, including power-loss"
    return f"not tested: {what}. See the report, or use --verbose."
