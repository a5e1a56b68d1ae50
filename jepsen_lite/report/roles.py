"""Replace the names of nodes with their labels, once, before a report is built."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import msgspec

from jepsen_lite.history import Event
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.data import ReportData
from jepsen_lite.report.results import RunResults

_NOT_NODES: Final = frozenset(
    {"kind", "part_of", "name", "description", "path", "files", "names", "calls"}
)
"""The fields of a fault's record that hold the user's text."""


def with_roles(data: ReportData) -> ReportData:
    """Return *data* with labels for nodes. Values, errors, logs and paths are unchanged."""
    label, added = data.labels, data.additions
    if not label.by_node:
        return data

    def event(one: Event) -> Event:
        node = one.extra.get("node")
        return replace(one, extra={**one.extra, "node": label(str(node))}) if node else one

    def process(name: str) -> str:
        node, slash, number = name.partition("/")
        return label(node) + slash + number

    return replace(
        data,
        results=_results(data.results, label),
        history=[
            replace(
                one, invoke=event(one.invoke), completion=one.completion and event(one.completion)
            )
            for one in data.history
        ],
        nodes=tuple(map(label, data.nodes)),
        faults=msgspec.convert(
            _labelled(msgspec.to_builtins(data.faults), label), tuple[FaultRecord, ...]
        ),
        processes=tuple(replace(one, name=process(one.name)) for one in data.processes),
        logs={label(node): log for node, log in data.logs.items()},
        additions=replace(
            added,
            leaderships=tuple(replace(one, node=label(one.node)) for one in added.leaderships),
            events=tuple(
                replace(one, node=label(one.node), description=label.in_text(one.description))
                for one in added.events
            ),
        ),
    )


def _labelled(value: object, label: NodeLabels) -> object:
    match value:
        case str():
            return label(value)
        case list() | tuple():
            return [_labelled(item, label) for item in value]
        case dict():
            return {
                label(key): item if key in _NOT_NODES else _labelled(item, label)
                for key, item in value.items()
            }
        case _:
            return value


def _results(results: RunResults, label: NodeLabels) -> RunResults:
    def finding(one: Finding) -> Finding:
        # A finding without operations is explained by lines of a log.
        lines = tuple(map(label.in_text, one.explanation)) if one.operations else one.explanation
        return replace(one, message=label.in_text(one.message), explanation=lines)

    checks = {
        name: msgspec.structs.replace(
            check,
            message=label.in_text(check.message),
            findings=tuple(map(finding, check.findings)),
            blamed=tuple(map(label, check.blamed)),
        )
        for name, check in results.checks.items()
    }
    return replace(
        results,
        headline=label.in_text(results.headline),
        cause=tuple(map(label.in_text, results.cause)),
        checks=checks,
        findings=tuple(map(finding, results.findings)),
        gaps=label.in_gaps(results.gaps),
    )
