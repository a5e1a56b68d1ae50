"""The report's tables of checks, figures, operations, errors and faults."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.report.data import ReportData, is_final, outcome, took_ms
from jepsen_lite.report.effects import describe_effect
from jepsen_lite.report.markup import Child, Element, el, table
from jepsen_lite.report.wording import (
    OUTCOMES,
    clip,
    figure,
    milliseconds,
    seconds,
)

_ROWS_MAX: Final = 12
_FAULTS_UNFOLDED: Final = 60
_ERROR_LENGTH_MAX: Final = 200


def check_table(data: ReportData) -> Element:
    """List the checks with their verdicts, the worst first."""
    checks = sorted(data.results.relevant_checks().items(), key=lambda one: -one[1].verdict.gravity)
    rows: list[list[Child]] = [
        [
            el("code", name),
            el("b", check.verdict.value, class_=f"is-{check.verdict.value}"),
            check.message,
        ]
        for name, check in checks
    ]
    return table(("check", "verdict", "details"), rows, plain=True)


def figure_tables(data: ReportData) -> Iterator[Element]:
    """Yield a section with the measurements that the checks provide, if there are any."""
    rows: list[list[Child]] = [
        [name, figure(value)]
        for check in data.results.checks.values()
        for name, value in check.figures.items()
    ]
    if rows:
        yield el("h2", "Measurements")
        yield table(("measurement", "value"), rows, plain=True)


def operation_table(data: ReportData) -> Element:
    """Count the outcomes of each kind of operation, and give the latency of the successful ones."""
    kinds: defaultdict[str, list[Operation]] = defaultdict(list)
    for operation in data.operations:
        prefix = "final " if is_final(operation) else ""
        kinds[prefix + operation.f].append(operation)
    common = sorted(kinds.items(), key=lambda one: -len(one[1]))[:_ROWS_MAX]
    rows = [[el("code", clip(f)), *_statistics(data, operations)] for f, operations in common]
    if len(kinds) > 1:
        rows.append([el("b", "all"), *_statistics(data, data.operations)])
    heads = ("", *OUTCOMES.values(), "median", "99th percentile", "slowest")
    return table(heads, rows, style="numbers")


def _statistics(data: ReportData, operations: Sequence[Operation]) -> list[Child]:
    outcomes = Counter(map(outcome, operations))
    took = sorted(took_ms(one) for one in operations if outcome(one) == "ok")
    places = (len(took) // 2, len(took) * 99 // 100, -1)
    return [
        *(f"{outcomes[name]:,}" for name in OUTCOMES),
        *(milliseconds(took[at]) if took and data.is_timed else "" for at in places),
    ]


def error_table(data: ReportData) -> Iterator[Element]:
    """Yield a table of the errors that clients got most often, if they got any."""
    errors = Counter(
        (outcome(one), clip(str(one.completion.error), _ERROR_LENGTH_MAX))
        for one in data.operations
        if one.completion is not None and one.completion.error
    )
    rows: list[list[Child]] = [
        [f"{times:,}", OUTCOMES[result], el("code", error)]
        for (result, error), times in errors.most_common(_ROWS_MAX)
    ]
    if rows:
        yield el("h3", "Errors" if len(rows) == len(errors) else "The most common errors")
        yield table(("count", "outcome", "error"), rows, plain=True)


def fault_table(data: ReportData) -> Element:
    """List every fault with its measured effect. A long list is folded."""
    rows: list[list[Child]] = [
        [
            seconds(fault.begin_ns),
            "" if fault.end_ns is None else seconds(fault.end_ns - fault.begin_ns),
            el("code", fault.label),
            ", ".join(fault.target),
            describe_effect(fault),
        ]
        for fault in data.faults
    ]
    styles = ["" if fault.did_bite else "faint" for fault in data.faults]
    faults = table(("start", "duration", "fault", "target", "effect"), rows, styles)
    if len(rows) <= _FAULTS_UNFOLDED:
        return faults
    return el("details", el("summary", f"Show all {len(rows):,} faults"), faults)
