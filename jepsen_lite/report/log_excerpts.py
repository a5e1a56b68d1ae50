"""Choose the lines of the nodes' logs that may explain an exit or a finding.

Servers log errors when they or their peers are stopped, so the shutdown after the run is left out.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from jepsen_lite.machine.cluster.process_events import Phase, ProcessEvent, exit_code
from jepsen_lite.machine.cluster.timed_log import Line, TimedLog
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.data import ReportData, ended_ns, node_of
from jepsen_lite.report.results import CheckResult
from jepsen_lite.report.wording import clip, describe_request, describe_result, name_fault, seconds
from jepsen_lite.support.values import counted

NODES_MAX: Final = 7
_EXIT_LINES: Final = 16
_LINES_BEFORE: Final = 2
_LINES_AFTER: Final = 4
_ALARMING_LINES: Final = 5
_OWN_FRAMES: Final = 6
_EVENTS_MAX: Final = 24
_NEARBY_NS: Final = 5 * 10**9


class Row(NamedTuple):
    """One row of an excerpt."""

    time_ns: int
    kind: Literal["output", "gap", "fault", "operation", "exit"]
    node: str
    text: str


class Excerpt(NamedTuple):
    """Lines of some logs among the events of the run, in order of time."""

    title: str
    rows: Sequence[Row]


def first_exits(data: ReportData) -> Iterator[Excerpt]:
    """Yield the first unexpected exit of each node, earliest first. Later ones often follow."""
    exits: dict[str, list[ProcessEvent]] = {}
    for event in data.processes:
        if event.by_harness is False and _node(event) in data.logs:
            exits.setdefault(_node(event), []).append(event)
    for node, (first, *later) in list(exits.items())[:NODES_MAX]:
        log, began_ns = data.logs[node], _down_before(data, node, first.time_ns)
        lines = log.ending(log.size_at(began_ns), log.size_at(first.time_ns), _EXIT_LINES)
        title = f"{node} exited with {exit_code(first.returncode)} at {seconds(first.time_ns, 3)}"
        if later:
            title += f", and {counted(len(later), 'more time')} later"
        since_ns = min([first.time_ns, *map(log.time_of, lines)]) - _NEARBY_NS
        events = _events(data, [node], since_ns, first.time_ns)[-_EVENTS_MAX:]
        yield _excerpt(data, title, {node: lines}, events)


def around_finding(data: ReportData, finding: Finding) -> Excerpt:
    """Return the output around the proof of *finding*, and around the faults that followed it.

    A write is usually lost in the next fault or in the recovery from it, long before a read shows
    the loss.
    """
    proof = data.proof(finding)
    if not proof:
        checks = [check for check in data.results.checks.values() if finding in check.findings]
        # The check `alive` also fails if a node does not shut down cleanly.
        return latest_output(data, checks, with_shutdown=finding.kind == "alive")
    begin_ns, end_ns = proof[0].invoke.time, max(map(ended_ns, proof))
    moments = {ended_ns(one) for one in (*proof[:2], proof[-1])}
    last_ns = max(map(ended_ns, data.instances(finding)), default=begin_ns)
    faults = data.faults_between(begin_ns, end_ns)[:2] + data.faults_between(last_ns, end_ns)[:1]
    for fault in faults:
        moments |= {fault.begin_ns, fault.end_ns or fault.begin_ns}
    involved = set(map(node_of, proof))
    nodes = sorted(data.logs, key=lambda node: node not in involved)[:NODES_MAX]
    lines = {node: list(_near(data.logs[node], moments, data.end_ns)) for node in nodes}
    # After the shutdown, a check may start the nodes again.
    over = [mark.time_ns for node in nodes for mark in data.logs[node].marks if mark.shutdown]
    until_ns = min([max(moments) + _NEARBY_NS, *over])
    events = _events(data, nodes, min(moments) - _NEARBY_NS, until_ns)
    times = [*moments, *(data.logs[node].time_of(one) for node in nodes for one in lines[node])]
    events.sort(key=lambda row: min(abs(row.time_ns - time) for time in times))
    del events[_EVENTS_MAX:]
    for one in proof:
        text = f"{clip(describe_request(one))}: {clip(describe_result(one))}"
        text += f" (line {one.invoked_at} of the history)"
        events.append(Row(ended_ns(one), "operation", clip(node_of(one)), text))
    return _excerpt(data, "What the nodes printed around this finding", lines, events)


def latest_output(
    data: ReportData, checks: Iterable[CheckResult], *, with_shutdown: bool = False
) -> Excerpt:
    """Return the output since their last start of the nodes that *checks* blame, or of all."""
    blamed = {node for check in checks for node in check.blamed}
    nodes = ([node for node in data.logs if node in blamed] or list(data.logs))[:NODES_MAX]
    lines, since_ns, until_ns = {}, data.end_ns, data.end_ns
    for node in nodes:
        log = data.logs[node]
        until_ns = max([until_ns, *(mark.time_ns for mark in log.marks[-1:])])
        began_ns = _down_before(data, node, until_ns)
        start, end = log.size_at(began_ns), log.size_at(until_ns)
        if not with_shutdown:
            end = log.size_at_shutdown(until_ns)
        lines[node] = log.first(start, end, _LINES_AFTER) + log.ending(start, end, _EXIT_LINES)
        since_ns = min(since_ns, began_ns)
    events = _events(data, nodes, since_ns - _NEARBY_NS, until_ns)[-_EVENTS_MAX:]
    return _excerpt(data, f"What {', '.join(nodes)} printed since the last start", lines, events)


def _near(log: TimedLog, moments: set[int], end_ns: int) -> Iterator[Line]:
    limit = log.size_at_shutdown(end_ns)
    for moment in moments:
        start, middle, end = (log.size_at(moment + side * _NEARBY_NS) for side in (-1, 0, 1))
        yield from log.around(start, middle, min(end, limit), _LINES_BEFORE, _LINES_AFTER)
    start, end = log.size_at(min(moments)), log.size_at(max(moments))
    yield from log.alarming(start, end, _ALARMING_LINES)
    yield from log.own_frames(start, end, _OWN_FRAMES)


def _node(event: ProcessEvent) -> str:
    return event.name.partition("/")[0]


def _down_before(data: ReportData, node: str, time_ns: int) -> int:
    """Return when *node* went down before its last start up to *time_ns*, or else 0."""
    ended = down = 0
    for event in data.processes:
        if event.name == node and event.time_ns <= time_ns:
            if event.event is Phase.ENDED:
                ended = event.time_ns
            else:
                down = ended
    return down


def _events(data: ReportData, nodes: Sequence[str], begin_ns: int, end_ns: int) -> list[Row]:
    """Return the faults of a period, and the starts and unexpected exits of *nodes* in it."""
    rows = []
    for fault in data.faults_between(begin_ns, end_ns):
        rows.append(Row(fault.begin_ns, "fault", "", f"fault: {name_fault(fault)}"))
        if fault.end_ns is not None and fault.end_ns <= end_ns:
            rows.append(Row(fault.end_ns, "fault", "", f"healed: {name_fault(fault)}"))
    for event in data.processes:
        if _node(event) in nodes and begin_ns <= event.time_ns <= end_ns:
            if event.by_harness is False:
                text = f"exited unexpectedly with {exit_code(event.returncode)}"
                rows.append(Row(event.time_ns, "exit", event.name, text))
            elif event.event is Phase.STARTED:
                rows.append(Row(event.time_ns, "fault", event.name, "started"))
    return sorted(rows)


def _excerpt(
    data: ReportData, title: str, lines: Mapping[str, Iterable[Line]], events: Iterable[Row]
) -> Excerpt:
    rows = []
    for node, chosen in lines.items():
        end = None
        for line in sorted(chosen, key=lambda line: (line.start, -line.end)):
            time_ns = data.logs[node].time_of(line)
            if end is not None and line.start < end:
                continue
            if end is not None and line.start > end:
                rows.append(
                    Row(time_ns, "gap", node, f"[{counted(line.start - end, 'byte')} omitted]")
                )
            rows.append(Row(time_ns, "output", node, line.text))
            end = line.end
    return Excerpt(title, sorted((*rows, *events), key=lambda row: row.time_ns))
