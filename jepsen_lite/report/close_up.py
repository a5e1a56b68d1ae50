"""The close-up of a finding: the operations that prove it, drawn below the faults of that time."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.axis import PHONE_WIDTH, WIDTH, OrderAxis, bar, drawing
from jepsen_lite.report.data import ReportData, category, ended_ns, node_of
from jepsen_lite.report.labels import label, measure, shorten
from jepsen_lite.report.lanes import Lanes, fault_bands
from jepsen_lite.report.markup import Element, el, titled
from jepsen_lite.report.wording import describe_operation
from jepsen_lite.support.values import counted

_ROW: Final = 34.0
_FAULTS_WANTED: Final = 5
_FAULTS_MAX: Final = 12
_LABEL_MAX: Final = 640.0
_AFTERMATH_NS: Final = 10**9
"""A fault that ended this shortly before the first operation is shown too."""


def nearby_faults(data: ReportData, proof: Sequence[Operation]) -> tuple[list[FaultRecord], int]:
    """Return the faults to show with *proof*, and how many more were active in its period.

    Faults that overlap an operation are preferred. Of the faults between the operations, the
    earliest are preferred, because a write is most often lost soon after it was acknowledged.
    """
    in_period = data.faults_between(proof[0].invoke.time - _AFTERMATH_NS, max(map(ended_ns, proof)))
    overlapping = {fault.id for one in proof for fault in data.faults_during(one)}
    ranked = sorted(in_period, key=lambda fault: fault.id not in overlapping)
    shown = ranked[: max(_FAULTS_WANTED, min(len(overlapping), _FAULTS_MAX))]
    return sorted(shown, key=lambda fault: fault.begin_ns), len(in_period) - len(shown)


def close_up(
    data: ReportData, proof: Sequence[Operation], labels: Sequence[str], culprit: int
) -> Iterator[Element]:
    """Yield the legend, the chart and the caption for *proof*, whose operations have *labels*.

    *culprit* is the line of the operation to highlight. The chart is drawn for wide and for narrow
    screens, and the style sheet shows the one that fits.
    """
    lines = sorted(
        (line, event.time)
        for one in proof
        for line, event in ((one.invoked_at, one.invoke), (one.completed_at, one.completion))
        if line is not None and event is not None
    )
    # The checkers go by the order of the lines, so ignore timestamps that contradict it.
    is_timed = data.is_timed and all(one[1] <= later[1] for one, later in pairwise(lines))
    moments = {line: (time if is_timed else 0, line) for line, time in lines}
    faults, omitted = nearby_faults(data, proof) if is_timed else ([], 0)
    times = (at for one in faults for at in (one.begin_ns, one.bit.off_ns, one.end_ns))
    edges = [(at, 0) for at in times if at is not None]
    names = [*map(_lane_name, proof), *data.nodes]
    for width, screen in ((WIDTH, "wide"), (PHONE_WIDTH, "narrow")):
        axis = OrderAxis([*moments.values(), *edges], names, width)
        lanes = Lanes(axis)
        lanes.add_faults(faults, with_targets=True)
        lanes.add_nodes(data, _involved(data, proof, faults, axis) if is_timed else ())
        for one, text in zip(proof, labels, strict=True):
            ends = [
                axis.at(moments[at]) for at in (one.invoked_at, one.completed_at or one.invoked_at)
            ]
            _add_operation(lanes, one, text, ends, is_culprit=one.invoked_at == culprit)
        height = lanes.height + 2
        shapes = (fault_bands(faults, axis, height), *lanes.shapes)
        chart = drawing(axis, height, *shapes, title="The operations that prove the finding")
        yield el("div", lanes.legend(), chart, class_=screen)
    yield el(
        "p",
        _caption(proof, omitted, has_leaders=bool(data.additions.leaderships)),
        class_="faint caption",
    )


def _lane_name(operation: Operation) -> str:
    node = node_of(operation)
    return f"p{operation.process}" + (f" at {node}" if node else "")


def _add_operation(
    lanes: Lanes, operation: Operation, text: str, ends: Sequence[float], *, is_culprit: bool
) -> None:
    """Add a lane in which *operation* is a bar between the x coordinates *ends*, below *text*."""
    axis, y, (left, right) = lanes.axis, lanes.height, ends
    style = "culprit" if is_culprit else ""
    widest = min(_LABEL_MAX, axis.right - axis.left)
    x = min(left, axis.width - measure(shorten(text, widest)))
    shape = bar(left, max(right, left + 4), y + 19, 10, f"step {style or category(operation)}")
    if not operation.definite:  # It may take effect at any later time.
        lanes.shapes.append(el("path", d=f"M{right:.1f} {y + 24:g}H{axis.right:g}", class_="open"))
    lanes.shapes += (
        axis.name(_lane_name(operation), y + 28),
        titled(shape, describe_operation(operation)),
        label(text, x, y + 14, style, widest),
    )
    lanes.height += _ROW


def _involved(
    data: ReportData, proof: Sequence[Operation], faults: Sequence[FaultRecord], axis: OrderAxis
) -> list[str]:
    """Return the nodes that got an operation of *proof*, were hit by *faults*, or were leader."""
    led = data.additions.leaderships
    leaders = {one.node for one in led if axis.covers(one.begin_ns, one.end_ns)}
    hit = {node for fault in faults for node in (*fault.target, *fault.nodes)}
    if not (leaders or hit):
        return []
    involved = {*leaders, *hit, *map(node_of, proof)}
    return [node for node in data.nodes if node in involved]


def _caption(proof: Sequence[Operation], omitted: int, *, has_leaders: bool) -> str:
    text = "Each bar runs from a request to its response. The axis shows order, not duration."
    if has_leaders:
        text += " A leader is drawn only for as long as it was seen, so it may have led for longer."
    if not all(one.definite for one in proof):
        text += " An operation with a dotted line may have taken effect at any later time."
    if omitted:
        text += f" The top lanes omit {counted(omitted, 'more fault')} of this period."
    return text
