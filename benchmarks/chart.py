"""The colours and shapes that the benchmarks' SVG charts share."""

from __future__ import annotations

from typing import Final
from xml.etree import ElementTree as ET

from jepsen_lite.report.markup import Element, el, svg

INK: Final = "#1f2933"
SOFT: Final = "#52616f"
RAIL: Final = "#d5dde5"
GREY: Final = "#8fa3b8"
BLUE: Final = "#2f6fdb"
RED: Final = "#c8372d"


def document(width: float, height: float, *shapes: Element, label: str) -> str:
    """Return the text of an SVG file with *shapes* on white. *label* is for screen readers."""
    root = svg(
        width,
        height,
        el("style", "text{font:13px system-ui,'DejaVu Sans',sans-serif}"),
        el("rect", width=width, height=height, fill="#fff"),
        *shapes,
        label=label,
    )
    root.set("xmlns", "http://www.w3.org/2000/svg")
    ET.indent(root)
    return ET.tostring(root, encoding="unicode") + "\n"


def key(x: float, colour: str, meaning: str) -> tuple[Element, Element]:
    """Return one item of a legend at the top of a chart."""
    return el("rect", x=x, y=12, width=12, height=12, fill=colour), text(x + 18, 23, meaning, INK)


def line(x1: float, y1: float, x2: float, y2: float, colour: str) -> Element:
    """Return a straight line."""
    return el("line", x1=x1, y1=y1, x2=x2, y2=y2, stroke=colour)


def text(x: float, y: float, words: str, colour: str, anchor: str = "start") -> Element:
    """Return a line of text. *anchor* says which part of it is at *x*."""
    return el("text", words, x=x, y=y, fill=colour, text_anchor=anchor)
