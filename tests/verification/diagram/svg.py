"""Renders a diagram as SVG. Time runs downwards, and each node has a vertical lane.

A message is an arrow from its sending to its arrival. A node's new state is written beside its
lane, on the side that has no arrow. The lanes are far enough apart that no labels overlap.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from textwrap import wrap
from xml.etree import ElementTree as ET

from huffleraft.core import NodeId
from huffleraft.notation.diagram import Diagram, Kind, Row
from jepsen_lite.report.markup import Element, el, svg

_LETTER, _LINE, _ROW, _GAP = 6.7, 15.0, 30.0, 14.0
"""The width of a letter, the heights of a line and of a row, and the gap beside a lane."""
_MARGIN, _APART = 40.0, 90.0
"""The minimum space outside the outer lanes, and between two lanes."""
_STUB = 34.0
"""The length of the arrow for a lost message."""

_INK, _SOFT, _LANE, _LEADS, _LOST, _BAND = (
    "#1f2933", "#66788a", "#b4c0cc", "#2f6fdb", "#c8372d", "#eaf0f7",
)  # fmt: skip


@dataclass(frozen=True, slots=True)
class _Text:
    """A label beside a node's vertical line. ``below`` is the offset from the top of the row."""

    lane: int
    below: float
    lines: tuple[str, ...]
    on_the_left: bool = False
    colour: str = _SOFT
    indent: float = 0

    @property
    def width(self) -> float:
        return max(map(len, self.lines)) * _LETTER + 2 * _GAP + self.indent

    def lowest(self) -> int:
        """Return the number of lines of text in this label."""
        return len(self.lines)


def as_svg(diagram: Diagram) -> str:
    """Return *diagram* as an SVG document."""
    drawing = _Drawing(diagram)
    root = drawing.whole()
    root.set("xmlns", "http://www.w3.org/2000/svg")
    ET.indent(root)
    return ET.tostring(root, encoding="unicode") + "\n"


class _Drawing:
    """Computes the layout of a diagram, and then draws it."""

    def __init__(self, diagram: Diagram) -> None:
        self.diagram = diagram
        self.title = wrap(diagram.title, 110)
        self.top = len(self.title) * 20 + 44.0
        first = [_Text(self._lane(note.node), 12, (note.text,)) for note in diagram.start]
        self.texts = [first, *(list(self._texts_of(row)) for row in diagram.rows)]
        """The labels above the first row, and those of each row."""
        heights = [
            _ROW + _LINE * (max(map(_Text.lowest, one), default=1) - 1) for one in self.texts
        ]
        self.edges = list(accumulate(heights, initial=self.top))
        """The y coordinates between rows. Row 0 lies between the second and the third."""
        self.lanes, self.width = self._lanes_apart()

    def _lane(self, node: NodeId) -> int:
        return self.diagram.nodes.index(node)

    def _texts_of(self, row: Row) -> Iterator[_Text]:
        """Yield the labels for *row*: one for its event, and others for the event's results."""
        notes: dict[NodeId, list[str]] = {}
        for note in row.notes:
            notes.setdefault(note.node, []).append(note.text)
        here, below = row.at[0], 0
        leftwards = row.source is not None and self._lane(row.source) > self._lane(here)
        if row.kind is Kind.TOGETHER:
            below = 2
        elif row.kind is Kind.LOST and row.source is not None:
            said = f"to {here}: {row.label}"
            yield _Text(self._lane(row.source), 4, (said,), leftwards, _LOST, _STUB)
        elif row.source is not None:
            yield _Text(self._lane(here), 13, (row.label,), not leftwards, _INK)
        else:
            below = 1
            colour = _LOST if row.kind is Kind.CRASH else _INK
            yield _Text(self._lane(here), 4, (row.label,), colour=colour)
        for node, lines in notes.items():
            beside = node != here and row.kind is not Kind.TOGETHER
            padding = [""] * (0 if beside else below)
            yield _Text(self._lane(node), 4, (*padding, *lines), leftwards and node == here)

    def _lanes_apart(self) -> tuple[list[float], float]:
        """Return the x coordinate of each lane, and the total width.

        Neighbouring lanes are placed far enough apart that their labels never overlap.
        """
        count = len(self.diagram.nodes)
        needed = [_MARGIN, *[_APART] * (count - 1), _MARGIN]
        for texts in self.texts:
            beside = [0.0] * (2 * count)
            for text in texts:
                side = 2 * text.lane + (0 if text.on_the_left else 1)
                beside[side] = max(beside[side], text.width)
            gaps = [0.0, *beside, 0.0]
            needed = [max(needed[n], gaps[2 * n] + gaps[2 * n + 1]) for n in range(count + 1)]
        *lanes, width = accumulate(needed)
        return lanes, width

    # What is drawn.

    def whole(self) -> Element:
        """Return the whole drawing. Labels are drawn last, so that nothing covers them."""
        width, height = (
            max(self.width, 48 + 7.2 * max(map(len, self.title), default=0)),
            self.edges[-1],
        )
        style = (
            "text{font:11px ui-monospace,'DejaVu Sans Mono',Menlo,monospace}"
            ".title{font:14px system-ui,'DejaVu Sans',sans-serif}"
            ".node{font-weight:bold;font-size:13px}"
        )
        arrow = "M0 0 L8 4 L0 8 z"
        head = el("path", d=arrow, fill=_INK)
        marker = el(
            "marker", head, id="head", viewBox="0 0 8 8", refX=8, refY=4, markerWidth=8,
            markerHeight=8, orient="auto", markerUnits="userSpaceOnUse",
        )  # fmt: skip
        return svg(
            width,
            height,
            el("style", style),
            el("defs", marker),
            el("rect", width="100%", height="100%", fill="#fff"),
            *(
                el("text", line, x=24, y=26 + 20 * place, class_="title", fill=_INK)
                for place, line in enumerate(self.title)
            ),
            *self._draw_lanes(),
            *(
                shape
                for place, row in enumerate(self.diagram.rows)
                for shape in self._draw(place, row)
            ),
            *(
                shape
                for y, texts in zip(self.edges, self.texts, strict=False)
                for text in texts
                for shape in self._write(text, y)
            ),
            label=self.diagram.title,
        )

    def _draw_lanes(self) -> Iterator[Element]:
        """Draw each node's vertical line: thick and blue as leader, and dotted while down."""
        for lane, node in enumerate(self.diagram.nodes):
            x = self.lanes[lane]
            yield el(
                "text", node, x=x, y=self.top - 8, class_="node", text_anchor="middle", fill=_INK
            )
            leads = [
                node in self.diagram.leaders,
                *(node in row.leaders for row in self.diagram.rows),
            ]
            down = [False, *(node in row.down for row in self.diagram.rows)]
            for place, begin in enumerate(self.edges[:-1]):
                colour, width = (_LEADS, 4) if leads[place] else (_LANE, 1.5)
                dots = {"stroke_dasharray": "1 5"} if down[place] else {}
                yield _line(x, begin, x, self.edges[place + 1], colour, width, **dots)

    def _draw(self, place: int, row: Row) -> Iterator[Element]:
        y = self.edges[place + 1]
        xs = [self.lanes[self._lane(node)] for node in row.at]
        if row.source is not None:
            yield from self._draw_message(row, self.lanes[self._lane(row.source)], xs[0], y)
        elif row.kind is Kind.TOGETHER:
            first, last = min(xs) - 14, max(xs) + 14
            yield el("rect", x=first, y=y - 10, width=last - first, height=22, rx=11, fill=_BAND)
            yield from (el("circle", cx=x, cy=y + 1, r=4, fill=_SOFT) for x in xs)
            middle = (min(xs) + (sorted(xs)[1] if len(xs) > 1 else max(xs))) / 2
            yield el("text", row.label, x=middle, y=y + 5, text_anchor="middle", fill=_INK)
        elif row.kind is Kind.CRASH:
            yield el(
                "path",
                d=f"M{xs[0] - 6} {y - 6} l12 12 m0 -12 l-12 12",
                stroke=_LOST,
                stroke_width=3,
            )
        elif row.kind is Kind.DURABLE:
            yield el("rect", x=xs[0] - 5, y=y - 5, width=10, height=10, fill=_INK)
        else:
            full = _INK if row.kind is Kind.TIMER else "#fff"
            yield el("circle", cx=xs[0], cy=y, r=5, fill=full, stroke=_INK, stroke_width=1.5)

    def _draw_message(self, row: Row, x: float, to: float, y: float) -> Iterator[Element]:
        step = 1 if to > x else -1
        if row.kind is Kind.LOST:
            end = x + step * _STUB
            yield _line(x, y, end, y, _LOST, 1.5, stroke_dasharray="5 3")
            yield el("path", d=f"M{end - 4} {y - 4} l8 8 m0 -8 l-8 8", stroke=_LOST, stroke_width=2)
        else:
            # The arrow starts below the labels of the row that sent the message.
            left = self.edges[1 if row.left is None else row.left + 2] - 11
            yield _line(x, left, to - 3 * step, y, _INK, 1.3, marker_end="url(#head)")

    def _write(self, text: _Text, row: float) -> Iterator[Element]:
        gap = _GAP + text.indent
        x = self.lanes[text.lane] + (-gap if text.on_the_left else gap)
        anchor = "end" if text.on_the_left else "start"
        for place, line in enumerate(text.lines):
            if line:
                y = row + text.below + place * _LINE
                long = len(line) * _LETTER
                begin = x - long if text.on_the_left else x
                yield el("rect", x=begin, y=y - 10, width=long, height=13, fill="#fff")
                yield el("text", line, x=x, y=y, text_anchor=anchor, fill=text.colour)


def _line(
    x1: float, y1: float, x2: float, y2: float, stroke: str, width: float, **more: object
) -> Element:
    return el("line", x1=x1, y1=y1, x2=x2, y2=y2, stroke=stroke, stroke_width=width, **more)
