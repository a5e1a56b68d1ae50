"""Measure and place the labels of the charts, so that no two of them overlap.

Labels use a monospaced font, so their width follows from their length. A label with characters
outside ASCII may be drawn in another font, so its `textLength` fits it to its measured width.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final
from unicodedata import east_asian_width

from jepsen_lite.report.markup import Element, el, titled
from jepsen_lite.support.values import printable

CHARACTER: Final = 6.8
"""An upper bound on the width of a character. Monospaced fonts of 11 px need at most 6.7 px."""

GAP: Final = 6.0
"""The smallest horizontal distance between two labels."""

_ELLIPSIS: Final = "\N{HORIZONTAL ELLIPSIS}"


def measure(text: str) -> float:
    """Return the width of *text* as a label."""
    return CHARACTER * sum(2 if east_asian_width(one) in "WF" else 1 for one in printable(text))


def shorten(text: str, width: float) -> str:
    """Return *text*, with an ellipsis in place of its middle if it is wider than *width*.

    The end is kept because names often differ only there.
    """
    text = printable(text)
    kept = min(len(text), int(width / CHARACTER))
    short = text
    while measure(short) > width and kept > 0:
        kept -= 1
        short = text[: kept - kept // 3] + _ELLIPSIS + text[len(text) - kept // 3 :]
    return short


def label(text: str, x: float, y: float, style: str = "", width: float | None = None) -> Element:
    """Draw *text* with its left end at *x* and its baseline at *y*, in the CSS class *style*.

    If the text is wider than *width*, shorten it and put the whole text in a tooltip.
    """
    shown = printable(text) if width is None else shorten(text, width)
    drawn = el("text", shown, x=f"{x:.1f}", y=f"{y:.1f}")
    if style:
        drawn.set("class", style)
    if not shown.replace(_ELLIPSIS, "").isascii():
        drawn.attrib |= {"textLength": f"{measure(shown):.1f}", "lengthAdjust": "spacingAndGlyphs"}
    return drawn if shown == text else titled(drawn, text)


def assign_rows(spans: Iterable[tuple[float, float]], gap: float = GAP) -> list[int]:
    """Return a row for each (left, right) span, so that the spans of a row are *gap* apart.

    Each span gets the first row in which it starts after all earlier spans. This needs the fewest
    rows if the spans are sorted by their left ends.
    """
    ends: list[float] = []
    rows = []
    for left, right in spans:
        row = next((at for at, end in enumerate(ends) if end + gap <= left), len(ends))
        ends[row : row + 1] = [right]
        rows.append(row)
    return rows


class Row:
    """A row of labels that are placed from left to right. A label that does not fit is omitted."""

    def __init__(self, y: float, left: float, right: float) -> None:
        self._y = y
        self._free = left
        self._right = right

    def place(self, text: str, x: float, style: str = "") -> Element | None:
        """Draw *text* at *x*, or further left if it would cross the right edge of the row.

        Return None if that space is taken.
        """
        width = measure(text)
        x = min(x, self._right - width)
        if x < self._free:
            return None
        self._free = x + width + GAP
        return label(text, x, self._y, style)
