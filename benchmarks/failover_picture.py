"""Draw an SVG chart of the commits per second before and after the PostgreSQL primary is killed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from benchmarks.chart import BLUE, GREY, INK, RAIL, RED, SOFT, document, key, line, text
from benchmarks.commits import Interruption
from jepsen_lite.report.markup import Element, el

_FIRST, _LAST, _COLUMN = -5, 25, 0.5
"""The start and end of the time axis, and the width of a column, in seconds from the kill."""
_LEFT, _TOP, _SECOND = 56, 64, 24
"""The left and top edges of the first panel, and the width of one second, in pixels."""
_HEIGHT, _APART = 80, 128
"""The height of the tallest column, and the distance between panels, in pixels."""
_WIDTH = _LEFT + _SECOND * (_LAST - _FIRST) + 24


def as_svg(seen: Mapping[str, Interruption]) -> str:
    """Return a chart with one panel for each store in *seen*, keyed by the store's name."""
    columns = {store: _columns(one) for store, one in seen.items()}
    most = max(rate for rates in columns.values() for rate in rates.values())
    height = _TOP + _APART * len(seen) - 6
    shapes = [
        shape
        for place, (store, one) in enumerate(seen.items())
        for shape in _panel(store, one, columns[store], most, _TOP + _APART * place)
    ]
    return document(
        _WIDTH,
        height,
        *key(_LEFT, GREY, "commits per second on the old primary"),
        *key(_LEFT + 350, BLUE, "on the new primary"),
        *shapes,
        text(_WIDTH - 24, height - 8, "seconds after the kill", SOFT, "end"),
        label="Commits per second before and after the primary PostgreSQL is killed",
    )


def _columns(one: Interruption) -> Mapping[tuple[int, bool], float]:
    """Return commits per second, keyed by (column number, whether the old primary made them)."""
    counts = Counter(
        (int((commit.seconds - one.begun) // _COLUMN), commit.port == one.port)
        for commit in one.commits
        if _FIRST <= commit.seconds - one.begun < _LAST
    )
    return {column: count / _COLUMN for column, count in counts.items()}


def _panel(
    store: str,
    one: Interruption,
    columns: Mapping[tuple[int, bool], float],
    most: float,
    top: float,
) -> Iterator[Element]:
    bottom = top + _HEIGHT
    for second in range(_FIRST, _LAST + 1, 5):
        yield line(_x(second), top, _x(second), bottom, RAIL)
        yield text(_x(second), bottom + 17, str(second), SOFT, "middle")
    for (number, before), rate in columns.items():
        high = _HEIGHT * rate / most
        yield el(
            "rect",
            x=_x(number * _COLUMN) + 0.5,
            y=round(bottom - high, 1),
            width=_SECOND * _COLUMN - 1,
            height=round(high, 1),
            fill=GREY if before else BLUE,
        )
    yield line(_x(_FIRST), bottom, _x(_LAST), bottom, SOFT)
    yield line(_x(0), top - 6, _x(0), bottom, RED)
    yield text(_x(0) + 6, top + 4, "killed", RED)
    yield text(_LEFT - 8, top + 10, f"{most:.0f}", SOFT, "end")
    yield text(_LEFT - 8, bottom, "0", SOFT, "end")
    yield text(_LEFT, top - 12, f"Patroni over {store}", INK)
    last, then = _x(one.last - one.begun), _x(one.next - one.begun)
    yield line(last, bottom - _HEIGHT / 2, then, bottom - _HEIGHT / 2, SOFT)
    label = f"no primary: {one.seconds:.1f} s without a commit"
    yield text((last + then) / 2, bottom - _HEIGHT / 2 - 8, label, INK, "middle")


def _x(seconds: float) -> float:
    return round(_LEFT + _SECOND * (seconds - _FIRST), 1)
