"""The report's section on one finding: what it means, and the operations that prove it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import Finding, listed
from jepsen_lite.report.close_up import close_up
from jepsen_lite.report.coincidence import describe_coincidence
from jepsen_lite.report.cycle import cycle_drawing
from jepsen_lite.report.data import ReportData, node_of, took_ms
from jepsen_lite.report.markup import Child, Element, el, table
from jepsen_lite.report.wording import (
    describe_details,
    describe_request,
    describe_result,
    milliseconds,
    name_fault,
    seconds,
)

_FAULTS_MAX: Final = 4
"""How many of the faults that were active during an operation are named beside it."""

_MEANINGS: Final = {
    "lost": "A write is lost if it was acknowledged, but its effect was missing at the end.",
    "stale": "A read is stale if it misses a write that was acknowledged before the read began. "
    "That alone does not mean that the write was lost.",
    "stuck": "A job is stuck if the queue still holds it, but no worker finishes it.",
    "no-recovery": "The system worked before the power loss, and did not work after it.",
    "not-linearizable": "No order of these operations agrees with both their results and their "
    "timing.",
}
"""Definitions of the kinds of finding that are easy to confuse."""

_ARROWS: Final = (
    "An arrow points to a transaction that must come later: it overwrote what the first one wrote "
    "(ww), read what the first one wrote (wr), or overwrote what the first one read (rw)."
)


def finding_section(data: ReportData, number: int, finding: Finding, *more: Element) -> Element:
    """Build the section for *finding*, which is the *number*-th of the run. *more* ends it."""
    proof = data.proof(finding)
    is_headline = data.results.is_in_headline(finding)
    meaning = _ARROWS if finding.cycle else _MEANINGS.get(finding.kind)
    cycle = cycle_drawing(finding.cycle, data.by_line)
    coincidence = describe_coincidence(data, finding)
    sentences = [el("p", one) for one in (*finding.explanation, coincidence) if one]
    explanation = el("div", *sentences, class_="explanation") if sentences else None
    return el(
        "section",
        el("p", f"Finding {number}", el("span", finding.kind, class_="kind"), class_="eyebrow"),
        el("h2", "The proof" if is_headline else finding.message),
        el("p", meaning, class_="faint") if meaning else None,
        explanation if cycle is None else el("div", cycle, explanation, class_="beside"),
        *(_evidence(data, finding, proof) if proof else ()),
        *more,
        id=f"finding-{number}",
        class_="finding",
    )


def _evidence(data: ReportData, finding: Finding, proof: Sequence[Operation]) -> Iterator[Element]:
    # Every transaction of a cycle is equally to blame.
    culprit = 0 if finding.cycle else finding.operations[-1]
    tags = [f"T{one.invoked_at}" if finding.cycle else f"{at}." for at, one in enumerate(proof, 1)]
    labels = [
        tag if finding.cycle else f"{tag} {describe_request(one)}: {describe_result(one)}"
        for tag, one in zip(tags, proof, strict=True)
    ]
    yield from close_up(data, proof, labels, culprit)
    rows = [_row(data, tag, one) for tag, one in zip(tags, proof, strict=True)]
    heads = ("", "line", "time", "took", "process", "node", "request", "result", "active faults")
    styles = ["culprit" if one.invoked_at == culprit else "" for one in proof]
    yield table(heads, rows, styles)
    if len(set(finding.operations)) > len(proof):
        rest = f"{len(proof)} of {len(set(finding.operations)):,} operations are shown."
        yield el("p", rest, class_="faint")


def _row(data: ReportData, tag: str, operation: Operation) -> list[Child]:
    names = [name_fault(one) for one in data.faults_during(operation)]
    faults = listed(names, _FAULTS_MAX) or "none"
    details = describe_details(operation)
    return [
        tag,
        str(operation.invoked_at),
        seconds(operation.invoke.time, 3) if data.is_timed else "",
        milliseconds(took_ms(operation)) if data.is_timed and operation.completion else "",
        str(operation.process),
        node_of(operation),
        el("code", describe_request(operation)),
        el(
            "span",
            el("code", describe_result(operation)),
            el("small", details, class_="faint") if details else None,
        ),
        faults if data.faults else "",
    ]
