"""The charts of throughput and latency, with the faults as background."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from jepsen_lite.report.axis import Axis, bar, drawing, round_up
from jepsen_lite.report.data import ReportData, category, ended_ns, took_ms
from jepsen_lite.report.lanes import fault_bands
from jepsen_lite.report.markup import Element, el, legend
from jepsen_lite.report.wording import CATEGORIES

_THROUGHPUT_HEIGHT: Final = 130.0
_LATENCY_HEIGHT: Final = 190.0
_TOP: Final = 12.0
_COLUMNS_MIN: Final = 20
_COLUMNS_MAX: Final = 200
_LEVELS_MAX: Final = 4
"""How many grid lines the throughput chart has above zero."""
_POINT_SIZES: Final = ((100, 6), (1500, 3))
"""Pairs of a number of operations and the size of the latency chart's points up to that number."""
_DECADES: Final = range(-2, 6)
"""The powers of ten, in milliseconds, that the latency axis can show."""


def color_legend() -> Element:
    """Build the legend of both charts."""
    return legend([(bar(4, 14, 2, 10, kind), meaning) for kind, meaning in CATEGORIES.items()])


def throughput_chart(data: ReportData, axis: Axis) -> Element:
    """Draw the operations that completed per second, as columns that are stacked by outcome."""
    columns = min(max(len(data.operations) // 2, _COLUMNS_MIN), _COLUMNS_MAX)
    period = round_up((axis.end_ns - axis.begin_ns) / columns)
    counts: defaultdict[int, Counter[str]] = defaultdict(Counter)
    for operation in data.operations:
        counts[(min(ended_ns(operation), axis.end_ns - 1)) // period][category(operation)] += 1
    per_second = 1e9 / period
    # A burst, such as the final reads, would flatten the other columns. It goes off the scale.
    totals = sorted(one.total() for one in counts.values())
    ninetieth_percentile = totals[len(totals) * 9 // 10]
    highest = min(totals[-1], 2 * ninetieth_percentile) * per_second
    step = round_up(highest / _LEVELS_MAX)
    top = math.ceil(highest / step) * step
    scale = (_THROUGHPUT_HEIGHT - _TOP) / top
    paths: defaultdict[str, str] = defaultdict(str)
    for column, counted in counts.items():
        left, right = axis.span(column * period, (column + 1) * period)
        y = _THROUGHPUT_HEIGHT
        for kind in filter(counted.get, CATEGORIES):
            tall = min(counted[kind] * per_second * scale, y)
            paths[kind] += f"M{left:.1f} {y:.1f}v{-tall:.1f}H{right - 1:.1f}v{tall:.1f}z"
            y -= tall
    drawn = [fault_bands(data.faults, axis, _THROUGHPUT_HEIGHT)]
    for rate in range(0, top + 1, step):
        drawn += _level(axis, _THROUGHPUT_HEIGHT - rate * scale, f"{rate:,}/s")
    drawn += (el("path", d=path, class_=kind) for kind, path in paths.items())
    return drawing(axis, _THROUGHPUT_HEIGHT, *drawn, title="Operations per second over time")


def latency_chart(data: ReportData, axis: Axis) -> Element:
    """Plot the latency of each completed operation on a log scale. Equal points are drawn once."""
    completed = [one for one in data.operations if one.completion is not None]
    least, most = 10.0 ** _DECADES[0], 10.0 ** _DECADES[-1]
    powers = [math.log10(min(max(took_ms(one), least), most)) for one in completed]
    low = min(math.floor(min(powers, default=0)), _DECADES[-2])
    high = max(math.ceil(max(powers, default=0)), low + 1)

    def height(power: float) -> float:
        return _LATENCY_HEIGHT - 4 - (power - low) / (high - low) * (_LATENCY_HEIGHT - 4 - _TOP)

    size = next((size for limit, size in _POINT_SIZES if len(completed) <= limit), 2)
    points: dict[str, set[tuple[int, int]]] = {kind: set() for kind in CATEGORIES}
    for operation, power in zip(completed, powers, strict=True):
        cell = round(axis.x(operation.invoke.time) / size), round(height(power) / size)
        points[category(operation)].add(cell)
    drawn = [fault_bands(data.faults, axis, _LATENCY_HEIGHT)]
    for decade in range(low, high + 1):
        ms = 10.0**decade
        drawn += _level(axis, height(decade), f"{ms:g} ms" if decade < 3 else f"{ms / 1e3:g} s")
    for kind, cells in points.items():
        path = "".join(f"M{x * size} {y * size}h{size}" for x, y in sorted(cells))
        drawn.append(el("path", d=path, class_=f"stroke point {kind}", stroke_width=size))
    return drawing(axis, _LATENCY_HEIGHT, *drawn, title="Latency of each operation over time")


def _level(axis: Axis, y: float, name: str) -> Iterator[Element]:
    """Yield a horizontal grid line at *y* and its *name*."""
    yield el("path", d=f"M{axis.left:g} {y:.1f}H{axis.right:g}", class_="grid")
    yield axis.name(name, y + 3)
