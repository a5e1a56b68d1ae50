"""The lanes that show faults and nodes. The timeline and the close-ups of findings share them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.axis import Axis, bar, drawing
from jepsen_lite.report.data import FINDINGS_MAX, Leadership, ReportData, off_ns
from jepsen_lite.report.effects import describe_effect
from jepsen_lite.report.labels import GAP, Row, assign_rows, measure, shorten
from jepsen_lite.report.markup import Element, el, legend, titled
from jepsen_lite.report.wording import describe_fault, name_fault, seconds

_FAULT_ROW: Final = 23.0
_FAULT_ROWS_MAX: Final = 5
_FAULT_LABEL_MAX: Final = 300.0
_NODE_ROW: Final = 24.0
_BANDS_MAX: Final = 200

_STRIPES: Final = {"cut": (19, 3), "clock": (0, 3)}
"""The top and the height of the states that can overlap with the others."""

_SHAPES: Final = {
    "joined": "m0 -5v10m-5 -5h10",
    "left": "m-4 -5l8 10m0 -10l-8 10",
    "crashed": "m0 -6l6 11h-12z",
    "finding-mark": "m0 -6v12",
}
_MEANINGS: Final = {
    "leadership": "leader",
    "state down": "down",
    "state paused": "paused",
    "state off": "without power",
    "state damaged": "bit flipped",
    "state disk": "faulty disk",
    "state clock": "wrong clock",
    "state cut": "cut off",
    "event joined": "became a voter",
    "event left": "was removed",
    "event crashed": "exited unexpectedly",
    "finding-mark": "operation of a finding",
}


def fault_bands(faults: Sequence[FaultRecord], axis: Axis, height: float) -> Element:
    """Draw a background band for each fault that had an effect, unless there are too many."""
    if len(faults) > _BANDS_MAX:
        return el("g")
    bands = (
        titled(
            bar(*axis.span(fault.begin_ns, fault.end_ns), 0, height, _track(fault)),
            describe_fault(fault),
        )
        for fault in sorted(faults, key=_track)
        if fault.did_bite
    )
    return el("g", *bands, class_="bands")


class Lanes:
    """The shapes of a chart, to which lanes are added from top to bottom."""

    def __init__(self, axis: Axis) -> None:
        self.axis = axis
        self.shapes: list[Element] = []
        self.height = 0.0

    def add_faults(self, faults: Sequence[FaultRecord], *, with_targets: bool = False) -> None:
        """Add a lane for each track of *faults*, in which a fault is a bar below its name."""
        for track in sorted({fault.track for fault in faults}):
            self.shapes.append(self.axis.name(track, self.height + 13))
            self._add_track([one for one in faults if one.track == track], with_targets)
            self._add_rule()

    def _add_track(self, faults: Sequence[FaultRecord], with_targets: bool) -> None:
        """Add as many rows as *faults* need so that their names and bars do not overlap.

        If they need too many, the last row takes the rest and omits the names that do not fit.
        """
        widest = min(_FAULT_LABEL_MAX, self.axis.right - self.axis.left)
        names = [shorten(name_fault(one) if with_targets else one.label, widest) for one in faults]
        spans = [self.axis.span(one.begin_ns, one.end_ns) for one in faults]
        starts = [
            min(left, self.axis.width - measure(name))
            for name, (left, _) in zip(names, spans, strict=True)
        ]
        # Bars may touch, so only the names need a gap after them.
        rows = assign_rows(
            (
                (start, max(start + measure(name) + 7, right))
                for name, start, (_, right) in zip(names, starts, spans, strict=True)
            ),
            gap=0,
        )
        rows = [min(row, _FAULT_ROWS_MAX - 1) for row in rows]
        tops = [self.height + row * _FAULT_ROW for row in range(max(rows) + 1)]
        lines = [Row(top + 13, self.axis.left, self.axis.width) for top in tops]
        for fault, name, span, row in zip(faults, names, spans, rows, strict=True):
            style = f"fault {_track(fault)}" + ("" if fault.did_bite else " without-effect")
            parts = bar(*span, tops[row] + 17, 5, style), lines[row].place(name, span[0])
            self.shapes.append(titled(el("g", *parts), describe_fault(fault)))
        self.height += len(tops) * _FAULT_ROW + 4

    def add_nodes(self, data: ReportData, nodes: Sequence[str]) -> None:
        """Add a lane for each of *nodes*. It shows when the node led, was down or was cut off."""
        faults = data.faults_between(self.axis.begin_ns, self.axis.end_ns)
        for node in nodes:
            self.shapes.append(self.axis.name(node, self.height + 15))
            self.shapes += self._node(data, node, faults)
            self.height += _NODE_ROW
        if nodes:
            self._add_rule()

    def _node(self, data: ReportData, node: str, faults: Sequence[FaultRecord]) -> list[Element]:
        axis, y, added = self.axis, self.height, data.additions
        left, right = axis.span(*added.lifetimes.get(node, (-1, None)))
        shapes = [el("path", d=f"M{left:.1f} {y + 11:g}H{right:.1f}", class_="rail")]
        led = [
            one
            for one in added.leaderships
            if one.node == node and axis.covers(one.begin_ns, one.end_ns)
        ]
        shapes += (_leadership(one, axis, y) for one in led)
        for fault in faults:
            state = _state(fault, node)
            if state is not None:
                top, height = _STRIPES.get(state, (7, 8))
                shape = bar(
                    *axis.span(off_ns(fault), fault.end_ns), y + top, height, f"state {state}"
                )
                effect = "" if state in {"down", "paused", "cut"} else f": {describe_effect(fault)}"
                shapes.append(titled(shape, describe_fault(fault) + effect))
        terms = Row(y + 15, axis.left, axis.width)
        for one in led:
            begin, end = axis.span(one.begin_ns, one.end_ns)
            long, short = ("leader", "") if one.term is None else (f"term {one.term}", one.term)
            text = long if measure(long) + GAP < end - begin else str(short)
            if text and (placed := terms.place(text, begin + 3, "term")) is not None:
                shapes.append(placed)
        for event in added.events:
            if event.node == node and axis.covers(event.time_ns, event.time_ns):
                path = f"M{axis.x(event.time_ns):.1f} {y + 11:g}{_SHAPES[event.kind]}"
                mark = el("path", d=path, class_=f"event {event.kind}")
                shapes.append(titled(mark, f"{event.description}, at {seconds(event.time_ns)}"))
        return shapes

    def _add_rule(self) -> None:
        self.shapes.append(
            el("path", d=f"M{self.axis.left:g} {self.height:g}H{self.axis.right:g}", class_="rail")
        )
        self.height += 4

    def legend(self) -> Element:
        """Build a legend for the kinds of marks that are in the lanes."""
        used = {part.get("class", "") for shape in self.shapes for part in shape.iter()}
        keys = []
        for style, meaning in _MEANINGS.items():
            shape = _SHAPES.get(style.removeprefix("event "))
            height = {"state cut": 3, "state clock": 3, "leadership": 12}.get(style, 8)
            mark = bar(1, 17, 7 - height / 2, height, style)
            if style in used:
                keys.append(
                    (el("path", d=f"M9 7{shape}", class_=style) if shape else mark, meaning)
                )
        if any(style.endswith("without-effect") for style in used):
            keys.append((bar(1, 17, 4, 5, "fault without-effect"), "fault without an effect"))
        return legend(keys)


def timeline(data: ReportData, axis: Axis) -> Iterator[Element]:
    """Yield the legend and the chart of the whole run's faults, nodes and findings."""
    lanes = Lanes(axis)
    lanes.add_faults(data.faults)
    lanes.add_nodes(data, data.nodes)
    for finding in data.results.findings[:FINDINGS_MAX]:
        if marked := data.instances(finding) or data.proof(finding):
            y = lanes.height + 9
            places = sorted({round(axis.x(one.invoke.time)) for one in marked})
            marks = el(
                "path", d="".join(f"M{x} {y - 6:g}v12" for x in places), class_="finding-mark"
            )
            lanes.shapes += (axis.name(finding.kind, y + 4), titled(marks, finding.message))
            lanes.height += 18
    if lanes.shapes:
        yield lanes.legend()
        yield drawing(axis, lanes.height, *lanes.shapes, title="Faults and nodes over time")


def _leadership(led: Leadership, axis: Axis, y: float) -> Element:
    did = "was the leader" if led.term is None else f"led term {led.term}"
    return titled(
        bar(*axis.span(led.begin_ns, led.end_ns), y + 4, 14, "leadership"),
        f"{led.node} {did}, seen for {seconds(led.end_ns - led.begin_ns)}",
    )


def _state(fault: FaultRecord, node: str) -> str | None:
    """Return what *fault* did to *node*, as one of the states in `_MEANINGS`, or None.

    Both ends of a cut link are affected. To show which side was cut off, only the fault's targets
    are marked.
    """
    if (action := fault.fault) and action.state and node in {*fault.nodes, *action.named_nodes}:
        return action.state
    if node in fault.nodes:
        return "paused" if node in (fault.bit.stood_still or ()) else "down"
    is_cut = any(node in link for link in fault.links)
    return "cut" if is_cut and (node in fault.target or not fault.target) else None


def _track(fault: FaultRecord) -> str:
    """Return the CSS class that gives *fault* its color."""
    return fault.track if fault.track in {"network", "processes"} else "members"
