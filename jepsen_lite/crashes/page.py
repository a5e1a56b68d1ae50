"""The HTML report of a crash test."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final
from urllib.parse import quote

from jepsen_lite.crashes.result import CrashFailure, CrashResult, PointTally
from jepsen_lite.report.calls import call_table, call_text
from jepsen_lite.report.frame import gap_list, heading, totals, write_html
from jepsen_lite.report.markup import Element, el, svg, titled
from jepsen_lite.report.page import FILE
from jepsen_lite.report.power_section import loss_table
from jepsen_lite.report.wording import clip
from jepsen_lite.support.values import counted, printable, printable_lines

COLUMNS_MAX: Final = 100
"""Beyond this, neighbouring points share a column, so that each column is visible on a phone."""

_LANES: Final = ("failed", "passed", "left out")
_HEIGHT: Final = 36
_LEAST_HEIGHT: Final = 6
"""The height of the smallest bar. One failed state among thousands must still show."""
_MESSAGES_MAX: Final = 20
_PLACES: Final = {"sync": "before a sync", "end": "at the end"}
_CONTENTS: Final = (
    "The file named recording, beside this page, holds every file of the directory under test, "
    "including those that no command opened, and all that the setup and the run wrote. The saved "
    "states hold the same files. Only you can read them, so look for secrets before you share them."
)


def write_page(result: CrashResult) -> Path:
    """Write `report.html` in the folder of *result*, and return its path. It is private."""
    (result.folder / FILE).touch(0o600)
    failures = (_failure(number, one) for number, one in enumerate(result.failures, 1))
    return write_html(
        result.folder / FILE,
        f"{printable(result.headline)} (crash test)",
        el("header", *_header(result), class_=f"verdict-{result.verdict.value}"),
        el("main", *_points(result), *failures, *_gaps(result)),
        el("footer", _CONTENTS),
    )


def _header(result: CrashResult) -> Iterator[Element]:
    subject = ("crash test", f"{result.crash_model} crash model", result.folder.name)
    yield from heading(result.verdict, subject, printable(result.headline), result.gaps)
    links = [
        el("li", el("a", f"Failure {number}", href=f"#failure-{number}"), f": {_title(one)}")
        for number, one in enumerate(result.failures, 1)
    ]
    if links:
        yield el("ul", *links)
    tried = sum(bool(point.tried) for point in result.points)
    figures = {
        "crash points tried": f"{tried:,} of {len(result.points):,}",
        "states rejected": f"{sum(point.failed for point in result.points):,}",
        "distinct states checked": f"{result.states:,}",
        "states left out": f"{sum(one.left_out for one in result.points):,}",
    }
    yield totals(figures.items())
    yield from (el("p", el("b", "Note: "), printable(note)) for note in result.statistics)


def _gaps(result: CrashResult) -> Iterator[Element]:
    if result.gaps:
        yield el("h2", "What was not tested")
        yield gap_list(result.gaps)


def _points(result: CrashResult) -> Iterator[Element]:
    if not result.points:
        return
    yield el("h2", "Crash points")
    yield el("p", result.coverage)
    yield from _strip([one for one in result.points if not one.context])
    if later := [one for one in result.points if one.context]:
        yield el("h3", "After an error or an earlier crash")
        yield from _strip(later)


def _strip(points: Sequence[PointTally]) -> Iterator[Element]:
    """Draw *points* from left to right, with a lane of bars for each result of their states."""
    if not points:
        return
    step = -(-len(points) // COLUMNS_MAX)
    columns = [points[at : at + step] for at in range(0, len(points), step)]
    tallies = [_tally(column) for column in columns]
    tips = [_describe(column, at * step + 1) for at, column in enumerate(columns)]
    most = max(map(max, tallies))
    cells = []
    for lane, name in enumerate(_LANES):
        bars = (
            titled(_bar(at, tally[lane] / most), tips[at])
            for at, tally in enumerate(tallies)
            if tally[lane]
        )
        label = f"{sum(tally[lane] for tally in tallies):,} {name}"
        drawing = svg(len(columns), _HEIGHT, *bars, label=label)
        drawing.attrib |= {"preserveAspectRatio": "none", "class": name.replace(" ", "-")}
        cells += [el("span", label), drawing]
    ends = (el("span", f"point {number:,}") for number in sorted({1, len(points)}))
    width = f"max-width: {12 + 3 * len(columns)}rem"
    yield el("div", *cells, el("div", *ends), class_="strip", style=width)
    unit = "one point" if step == 1 else f"up to {step:,} points"
    caption = f"A column has the states of {unit}, without duplicates. Hover over it for the call."
    yield el("p", caption, class_="faint caption")


def _bar(column: int, share: float) -> Element:
    height = max(round(share * _HEIGHT), _LEAST_HEIGHT)
    return el("rect", x=f"{column}.1", y=_HEIGHT - height, width=0.8, height=height)


def _tally(points: Sequence[PointTally]) -> tuple[int, int, int]:
    failed, passed = sum(one.failed for one in points), sum(one.passed for one in points)
    return failed, passed, sum(one.left_out for one in points)


def _describe(column: Sequence[PointTally], first: int) -> str:
    """Return the numbers of *column*, and the place of one point, a failed one if possible."""
    at = next((at for at, one in enumerate(column) if one.failed), 0)
    point = column[at]
    call = point.after and f"after call {point.after.number}: {call_text(point.after)}"
    place = ", ".join(filter(None, (_PLACES.get(point.kind), call or "before any other call")))
    numbers = ", ".join(f"{n:,} {name}" for n, name in zip(_tally(column), _LANES, strict=True))
    if len(column) > 1:
        numbers = f"Points {first:,} to {first + len(column) - 1:,}: {numbers}"
    return f"{numbers}\nPoint {first + at:,} is {place}\n{printable(point.context)}".rstrip()


def _title(failure: CrashFailure) -> str:
    return clip(printable(failure.message.strip().partition("\n")[0]), 140)


def _failure(number: int, failure: CrashFailure) -> Element:
    return el(
        "section",
        el("p", f"Failure {number}, in {counted(failure.states, 'state')}", class_="eyebrow"),
        el("h2", _title(failure)),
        *_explanation(failure),
        class_="finding crash",
        id=f"failure-{number}",
    )


def _explanation(failure: CrashFailure) -> Iterator[Element]:
    yield el("p", printable(failure.when))
    if failure.advice:
        yield el("p", printable_lines(failure.advice), class_="explanation")
    if failure.calls:
        yield from (el("h3", "The last calls"), call_table(failure.calls))
    if not failure.losses.is_empty:
        yield from (el("h3", "The damage"), *loss_table(failure.losses))
    yield from (el("h3", "The check's message"), el("pre", printable_lines(failure.message)))
    if others := failure.other_messages:
        which = f"{_MESSAGES_MAX} of " * (len(others) > _MESSAGES_MAX)
        summary = el("summary", f"Show {which}{counted(len(others), 'message')} of other states")
        shown = (el("pre", printable_lines(one)) for one in others[:_MESSAGES_MAX])
        yield el("details", summary, *shown)
    name = failure.folder.name
    yield el("p", "The state is saved in ", el("a", name, href=f"{quote(name)}/"), ".")
