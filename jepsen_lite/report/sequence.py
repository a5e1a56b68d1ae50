"""Draw one operation as a sequence diagram, and mark the fault at one of its messages."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.messages.parts import FOLLOWER, LEADER
from jepsen_lite.nemeses.messages.record import Action, Trial
from jepsen_lite.report.axis import bar
from jepsen_lite.report.labels import label, measure, shorten
from jepsen_lite.report.markup import Element, el, svg
from jepsen_lite.support.values import counted

_BEFORE_MAX: Final = 20
_AFTER_MAX: Final = 10
_ROW: Final = 28.0
_HEAD: Final = 26.0
_BOX: Final = 140.0
_LANE_MIN: Final = 180.0
_LANE_MAX: Final = 300.0


def sequence_diagram(trial: Trial, name_of: Callable[[str], str]) -> Element:
    """Draw the messages around the fault of *trial*. *name_of* returns the label of a node."""
    first = max(0, trial.at - _BEFORE_MAX)
    arrows = trial.arrows[first : trial.at + 1 + _AFTER_MAX]
    ends = dict.fromkeys(end for arrow in arrows for end in (arrow.source, arrow.target))
    lane = min(_LANE_MAX, max(_LANE_MIN, *(measure(arrow.label) + 25 for arrow in arrows)))
    clients_first = sorted(ends, key=lambda end: end != CLIENTS)
    xs = {end: _BOX / 2 + 1 + at * lane for at, end in enumerate(clients_first)}
    width, y, shapes = max(xs.values()) + _BOX / 2 + 1, _HEAD + _ROW, []
    if first:
        shapes.append(label(counted(first, "earlier message"), _BOX / 2 + 12, y - 6, "name"))
        y += _ROW
    for at, arrow in enumerate(arrows, first):
        start, end = xs[arrow.source], xs[arrow.target]
        style = "sent" if at < trial.at else "hit" if at == trial.at else "expected"
        is_lost = at == trial.at and trial.action not in {Action.DELAY, Action.HOLD}
        parts = [*_arrow(start, end, y, is_lost), _beside(arrow.label, start, end, y - 6, lane)]
        if at == trial.at:
            parts.insert(0, bar(0, width, y - 21, 48, "band"))
            parts += _fault(trial, start, end, y + 18, lane)
            y += 20
        shapes.append(el("g", *parts, class_=style))
        y += _ROW
    if later := len(trial.arrows) - first - len(arrows):
        shapes.append(label(counted(later, "later message"), _BOX / 2 + 12, y - 6, "name"))
    lanes = (one for end, x in xs.items() for one in _lane(_title(trial, end, name_of), x, y))
    picture = svg(width, y, *lanes, *shapes, label="The messages of the operation, and the fault")
    picture.set("style", f"max-width: {width * 1.2:.0f}px; min-width: {width * 0.85:.0f}px")
    return el("div", picture, class_="sequence")


def _title(trial: Trial, end: str, name_of: Callable[[str], str]) -> str:
    if end == CLIENTS:
        return "client"
    part = trial.parts.get(end)
    return f"{part} {name_of(end)}" if part in {LEADER, FOLLOWER} else name_of(end)


def _lane(title: str, x: float, bottom: float) -> Iterator[Element]:
    yield el("path", d=f"M{x:g} {_HEAD:g}V{bottom:g}", class_="rail")
    yield bar(x - _BOX / 2, x + _BOX / 2, 1, _HEAD - 1, "transaction")
    yield label(title, x - measure(shorten(title, _BOX - 8)) / 2, 17.5, "title", _BOX - 8)


def _arrow(start: float, end: float, y: float, is_lost: bool) -> Iterator[Element]:
    """Draw an arrow. That of a lost message stops short, at a dot."""
    sign = 1 if end > start else -1
    tip = end - 24 * sign * is_lost
    yield el("path", d=f"M{start:g} {y:g}H{tip - 2 * sign:g}", class_="shaft")
    if is_lost:
        yield el("circle", cx=f"{tip:g}", cy=f"{y:g}", r=3.5)
    else:
        yield el("path", d=f"M{tip:g} {y:g}l{-8 * sign} -4v8z")


def _beside(text: str, x: float, towards: float, y: float, lane: float) -> Element:
    """Draw *text* next to the lifeline at *x*, on the side that faces *towards*."""
    room = lane - 24
    left = x + 12 if towards > x else x - 12 - measure(shorten(text, room))
    return label(text, left, y, width=room)


def _fault(trial: Trial, start: float, end: float, y: float, lane: float) -> Iterator[Element]:
    seconds = f"{round(trial.seconds, 2):g} s"
    if trial.killed is None:
        text = "connection reset" if trial.action is Action.RESET else f"held for {seconds}"
        yield _beside(text, start, end, y, lane)
        return
    x, other = (start, end) if trial.action is Action.KILL_SENDER else (end, start)
    yield el("path", d=f"M{x - 6:g} {y - 10:g}l12 12m0 -12l-12 12", class_="shaft kill")
    yield _beside(f"killed, down {seconds}", x, other, y, lane)
