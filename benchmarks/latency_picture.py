"""Draw an SVG chart of latency over time, with one panel for each system."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from math import ceil
from statistics import median

from benchmarks.chart import BLUE, GREY, INK, RAIL, SOFT, document, key, line, text
from benchmarks.load import Measured
from jepsen_lite.report.markup import Element, el

_COLUMNS, _COLUMN = 360, 2
"""The number of columns in a panel, and the width of one in pixels."""
_LEFT, _TOP = 64, 64
"""The left and top edges of the first panel, in pixels."""
_HEIGHT, _APART = 120, 176
"""The height of a panel, and the distance between panels, in pixels."""
_RIGHT = _LEFT + _COLUMNS * _COLUMN


def as_svg(runs: Mapping[str, Measured], rate: float) -> str:
    """Return a chart of *runs* at *rate* sets a second, which are keyed by the system's name."""
    seconds = ceil(max(max(run.starts) for run in runs.values()))
    most_ms = 20 * ceil(1000 * max(max(run.latencies) for run in runs.values()) / 20)
    height = _TOP + _APART * len(runs) - 8
    shapes = [
        shape
        for place, (name, run) in enumerate(runs.items())
        for shape in _panel(name, run, seconds, most_ms, _TOP + _APART * place)
    ]
    return document(
        _RIGHT + 24,
        height,
        *key(_LEFT, GREY, "slowest set"),
        *key(_LEFT + 200, BLUE, "median"),
        *shapes,
        text(_RIGHT, height - 8, f"seconds, at {rate:,.0f} sets a second", SOFT, "end"),
        label=f"The latency of sets over time in {' and '.join(runs)}",
    )


def _panel(name: str, run: Measured, seconds: int, most_ms: int, top: int) -> Iterator[Element]:
    bottom = top + _HEIGHT
    for ms in (0, most_ms // 2, most_ms):
        y = bottom - _HEIGHT * ms / most_ms
        yield line(_LEFT, y, _RIGHT, y, RAIL)
        yield text(_LEFT - 8, y + 4, f"{ms} ms", SOFT, "end")
    for second in range(0, seconds + 1, ceil(seconds / 6)):
        x = round(_LEFT + (_RIGHT - _LEFT) * second / seconds)
        yield text(x, bottom + 17, str(second), SOFT, "middle")
    columns = defaultdict[int, list[float]](list)
    for start, latency in zip(run.starts, run.latencies, strict=True):
        columns[int(_COLUMNS * start / seconds)].append(_HEIGHT * 1000 * latency / most_ms)

    def bars(height_of: Callable[[Sequence[float]], float], colour: str) -> Element:
        path = "".join(
            f"M{_LEFT + _COLUMN * (number + 0.5):g} {bottom}v-{height_of(heights):.1f}"
            for number, heights in sorted(columns.items())
        )
        return el("path", d=path, stroke=colour, stroke_width=_COLUMN)

    yield bars(max, GREY)
    yield bars(median, BLUE)
    yield text(_LEFT, top - 12, name, INK)
