"""The chart of each client's operations.

The size of the chart does not grow with the number of operations. Successful operations that are
next to each other become one stroke, and marks that would cover each other are drawn once. Outcomes
differ in shape as well as in color.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.report.axis import Axis, bar, drawing
from jepsen_lite.report.data import (
    FINDINGS_MAX,
    ReportData,
    category,
    ended_ns,
    natural_key,
    node_of,
)
from jepsen_lite.report.labels import assign_rows
from jepsen_lite.report.lanes import fault_bands
from jepsen_lite.report.markup import Element, el, legend, titled
from jepsen_lite.report.wording import CATEGORIES, describe_operation

_LANE: Final = 16.0
_LANES_MAX: Final = 60
_TOOLTIPS_MAX: Final = 1500
_NAMING_OPERATIONS: Final = 40
"""A client is named after a node if this many of its first operations went to no other."""
_MARK_WIDTH: Final = 4
_SHAPES: Final = {"fail": "m-2 -3l4 6m0 -6l-4 6", "info": "m0 -4l3.5 4l-3.5 4l-3.5 -4z"}
_HEIGHTS: Final = {"write": 8, "read": 3}


def group_by_client(data: ReportData) -> list[tuple[str, list[Operation]]]:
    """Return the name and the operations of each client.

    A client gets a new process id after an operation with an unknown outcome. If the number of
    clients was not recorded, processes that were not active at the same time share a lane.
    """
    groups: defaultdict[int | str, list[Operation]] = defaultdict(list)
    for operation in data.operations:
        groups[data.client_of(operation)].append(operation)
    lanes = list(groups.values())
    if not data.clients and len(lanes) > _LANES_MAX:
        rows = assign_rows(((one[0].invoke.time, ended_ns(one[-1])) for one in lanes), gap=0)
        shared: defaultdict[int, list[Operation]] = defaultdict(list)
        for row, operations in zip(rows, lanes, strict=True):
            shared[row] += operations
        return [(f"lane {row + 1}", operations) for row, operations in shared.items()]
    findings = data.results.findings[:FINDINGS_MAX]
    cited = {one.process for finding in findings for one in data.proof(finding)}
    lanes.sort(key=lambda lane: natural_key(_name(lane, ())))
    if len(lanes) > _LANES_MAX:  # Those of the proofs must be among the lanes that are shown.
        lanes.sort(key=lambda lane: cited.isdisjoint(one.process for one in lane))
    return [(_name(lane, cited), lane) for lane in lanes]


def _name(operations: Sequence[Operation], cited: Container[object]) -> str:
    """Name a client after its first process and any *cited* ones, and its node if it had one."""
    later = (one.process for one in operations if one.process in cited)
    processes = ", ".join(f"p{one}" for one in dict.fromkeys((operations[0].process, *later)))
    nodes = {node_of(one) for one in operations[:_NAMING_OPERATIONS]} - {""}
    return processes + (f" at {nodes.pop()}" if len(nodes) == 1 else "")


def client_chart(
    data: ReportData, axis: Axis, lanes: Sequence[tuple[str, Sequence[Operation]]]
) -> Iterator[Element]:
    """Yield the legend and the chart with one lane for each client in *lanes*."""
    shown = lanes[:_LANES_MAX]
    height = len(shown) * _LANE + 4
    drawn = [fault_bands(data.faults, axis, height)]
    for row, (name, operations) in enumerate(shown):
        y = row * _LANE + 10
        drawn.append(axis.name(name, y + 4))
        drawn += _lane(operations, axis, y, tooltips=_TOOLTIPS_MAX // len(shown))
    keys = {kind: bar(1, 17, 7 - tall / 2, tall, kind) for kind, tall in _HEIGHTS.items()}
    keys |= {kind: el("path", d=f"M9 7{d}", class_=f"mark {kind}") for kind, d in _SHAPES.items()}
    yield legend([(keys[kind], meaning) for kind, meaning in CATEGORIES.items()])
    yield drawing(axis, height, *drawn, title="Operations by client, with their outcome")
    if len(lanes) > len(shown):
        yield el(
            "p", f"The first {len(shown)} of {len(lanes):,} clients are shown.", class_="faint"
        )


def _lane(
    operations: Sequence[Operation], axis: Axis, y: float, tooltips: int
) -> Iterator[Element]:
    """Draw *operations* around the height *y*. At most *tooltips* of them get a tooltip."""
    strokes: dict[str, list[list[int]]] = {kind: [] for kind in _HEIGHTS}
    marks: dict[tuple[str, int], Operation] = {}
    for operation in operations:
        kind, left = category(operation), round(axis.x(operation.invoke.time))
        if kind in _SHAPES:
            marks.setdefault((kind, left // _MARK_WIDTH), operation)
            continue
        right, earlier = max(round(axis.x(ended_ns(operation))), left + 1), strokes[kind]
        if earlier and left <= earlier[-1][1]:
            earlier[-1][1] = max(earlier[-1][1], right)
        else:
            earlier.append([left, right])
    for kind, spans in strokes.items():
        if spans:
            path = "".join(f"M{left} {y:g}H{right}" for left, right in spans)
            yield el("path", d=path, class_=f"stroke {kind}", stroke_width=_HEIGHTS[kind])
    plain: defaultdict[str, str] = defaultdict(str)
    for number, ((kind, _), operation) in enumerate(marks.items()):
        path = f"M{axis.x(operation.invoke.time):.0f} {y:g}{_SHAPES[kind]}"
        if number < tooltips:
            yield titled(el("path", d=path, class_=f"mark {kind}"), describe_operation(operation))
        else:
            plain[kind] += path
    yield from (el("path", d=path, class_=f"mark {kind}") for kind, path in plain.items())
