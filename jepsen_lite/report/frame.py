"""The parts that every report has: the file with its style, the verdict, and the totals."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from importlib.resources import files
from pathlib import Path
from typing import Final

from jepsen_lite.masking import mask_passwords
from jepsen_lite.outcome.gaps import Gap, GapEffect, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import (
    LABELS,
    describe_gap,
    merged,
)
from jepsen_lite.report.markup import Element, el, to_text
from jepsen_lite.support.values import printable

_BADGES: Final = {Verdict.TRUE: "Passed", Verdict.FALSE: "Violation", Verdict.UNKNOWN: "Unknown"}
_LONG_HEADLINE: Final = 110
"""The number of characters above which the headline is set in a smaller font."""


def write_html(path: Path, title: str, *body: Element) -> Path:
    """Write a page that needs no other file to *path*, and return *path*."""
    style = files("jepsen_lite.report").joinpath("style.css").read_text(encoding="utf-8")
    head = el(
        "head",
        el("meta", charset="utf-8"),
        el("meta", name="viewport", content="width=device-width, initial-scale=1"),
        el("link", rel="icon", href="data:,"),
        el("title", title),
        el("style", style),
    )
    page = "<!doctype html>\n" + to_text(el("html", head, el("body", *body), lang="en"))
    # A JSON string can hold a lone surrogate, which UTF-8 cannot encode.
    path.write_text(mask_passwords(page), encoding="utf-8", errors="backslashreplace")
    return path


def heading(
    verdict: Verdict, phrases: Iterable[str], headline: str, gaps: Iterable[Gap] = ()
) -> Iterator[Element]:
    """Yield the badge of *verdict* with *phrases* on what was tested, and then *headline*."""
    subject = (el("span", phrase) for phrase in phrases)
    badge, color = _BADGES[verdict], ""
    if verdict is Verdict.TRUE and with_effect(gaps, GapEffect.NARROWS):
        badge, color = "Passed in part", " verdict-unknown"
    yield el("p", el("b", badge, class_=f"badge{color}"), *subject, class_="subject")
    size = "long" if len(headline) > _LONG_HEADLINE else "short"
    yield el("h1", headline, class_=size + color)


def gap_list(gaps: Iterable[Gap]) -> Element:
    """Build a list with an item for each row of *gaps*."""
    return el("ul", *(el("li", *_gap_item(gap)) for gap in merged(gaps)))


def _gap_item(gap: Gap) -> Iterator[Element | str]:
    if gap.effect is not GapEffect.INFORMS:
        yield el("b", f"{LABELS[gap.effect].capitalize()} ({gap.code}): ", class_="is-unknown")
    yield printable(describe_gap(gap))


def totals(figures: Iterable[tuple[str, str]]) -> Element:
    """Build a row of large *figures*, which are pairs of a name and a value."""
    return el("dl", *(el("div", el("dt", name), el("dd", value)) for name, value in figures))
