"""Assemble the HTML report: the headline, the findings, the checks, and then the whole run."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Final
from urllib.parse import quote

from jepsen_lite.history import History
from jepsen_lite.outcome.gaps import GapEffect, with_effect
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.outcome.wording import headline_of, worth_reading
from jepsen_lite.report import tables
from jepsen_lite.report.axis import Axis
from jepsen_lite.report.clients import client_chart, group_by_client
from jepsen_lite.report.data import FINDINGS_MAX, ReportData, outcome
from jepsen_lite.report.findings import finding_section
from jepsen_lite.report.folder import read_run
from jepsen_lite.report.frame import gap_list, heading, totals, write_html
from jepsen_lite.report.jepsen_faults import faults_from_events
from jepsen_lite.report.lanes import timeline
from jepsen_lite.report.log_section import LogSections
from jepsen_lite.report.markup import Element, el
from jepsen_lite.report.message_section import culprit_section, points_section
from jepsen_lite.report.outages import Outages, outages_of
from jepsen_lite.report.performance import color_legend, latency_chart, throughput_chart
from jepsen_lite.report.power_section import explain_outages, power_loss_section
from jepsen_lite.report.results import RunResults
from jepsen_lite.report.wording import (
    OUTCOMES,
    describe_faults,
    describe_holds,
    describe_subject,
    seconds,
)
from jepsen_lite.support.values import counted

FILE: Final = "report.html"


_NOT_PROOF: Final = (
    "The checks cover only the events that happened, so a run without a violation is evidence of "
    "correctness, not proof."
)
_POLLED: Final = (
    "The time of a new leader runs from the start of the fault to the first poll that showed it. "
    "It was elected before that poll, so the logs and the timeline may show it earlier."
)


def write_report(run_folder: Path) -> Path:
    """Write `report.html` in *run_folder* and return its path.

    Raise ValueError if the run's files are invalid.
    """
    return write_page(read_run(run_folder), run_folder / FILE)


def write_history_report(
    history: History, check: Check, path: Path, *, name: str = "history", command: str = ""
) -> Path:
    """Write a report on *history* and its *check* to *path*, and return *path*.

    *name* identifies the history on the page, and *command* repeats the check. Raise OSError if the
    file cannot be written.
    """
    headline = check.message
    if check.valid is Verdict.TRUE and with_effect(check.gaps, GapEffect.NARROWS):
        headline = headline_of(check.valid, check.gaps, passed=headline, test="The check")
    stored = {
        "valid": check.valid.to_json(),
        "headline": "" if check.valid is Verdict.FALSE else headline,
        "gaps": [gap.to_json() for gap in check.gaps],
        "checks": {check.name: check.to_json()},
    }
    data = ReportData(
        name=name,
        results=RunResults.from_json(stored),
        history=history.operations,
        settings={"model": history.model.name, "repeat": command},
        is_run=False,
        faults=faults_from_events([event for event in history.nemesis if event.time]),
    )
    return write_page(data, path)


def write_page(data: ReportData, path: Path) -> Path:
    """Write the report on *data* to *path*, and return *path*."""
    return write_html(
        path,
        f"{data.results.headline} ({', '.join(describe_subject(data))})",
        el("header", *_header(data), class_=f"verdict-{data.results.verdict.value}"),
        el("main", *culprit_section(data), *_findings(data), *_checks(data), *_whole_run(data)),
        *_footer(data),
    )


def _header(data: ReportData) -> Iterator[Element]:
    results = data.results
    yield from heading(results.verdict, describe_subject(data), results.headline, results.gaps)
    if others := list(_other_problems(results)):
        yield el("ul", *others, class_="others")
    yield totals(_totals(data))
    if data.stopped_at_violation and results.verdict is Verdict.FALSE:
        yield el("p", "The run stopped at the first violation. With --keep-going, it continues.")
    if data.repeat:
        yield el("p", _explain_repeat(data), class_="faint caption")
        yield el("pre", el("code", data.repeat))


def _other_problems(results: RunResults) -> Iterator[Element]:
    """Yield an item for each cause, finding and unknown verdict that is not in the headline."""
    for sentence, _, logged in (one.partition("\n") for one in results.cause):
        yield el("li", sentence, *((" ", el("code", logged)) if logged else ()))
    for number, finding in enumerate(results.findings[:FINDINGS_MAX], 1):
        if not results.is_in_headline(finding):
            target = f"#finding-{number}" if _has_proof(finding) else "#checks"
            yield el("li", el("a", finding.message, href=target))
    if len(results.findings) > FINDINGS_MAX:
        yield el(
            "li",
            f"The report omits {counted(len(results.findings) - FINDINGS_MAX, 'more finding')}.",
        )
    for name, message in results.doubts():
        yield el("li", f'The check "{name}" is inconclusive: {message}')


def _has_proof(finding: Finding) -> bool:
    return bool(finding.operations or finding.explanation or finding.cycle)


def _totals(data: ReportData) -> Iterator[tuple[str, str]]:
    outcomes = Counter(map(outcome, data.load))
    yield _total(outcomes.total(), "operation")
    yield from ((name, f"{outcomes[result]:,}") for result, name in OUTCOMES.items())
    if final_reads := len(data.operations) - len(data.load):
        yield _total(final_reads, "final read")
    if data.clients:
        yield _total(len({data.client_of(one) for one in data.load}), "client")
    if data.is_run and data.faults:
        effective = sum(one.did_bite for one in data.faults)
        noun = "fault" if len(data.faults) == 1 else "faults"
        yield f"{noun} that reached the system", f"{effective} of {len(data.faults)}"
    if data.is_timed:
        yield "duration", seconds(data.end_ns - data.begin_ns)


def _total(number: int, noun: str) -> tuple[str, str]:
    """Return *noun* in the form that agrees with *number*, and the formatted number."""
    return noun if number == 1 else f"{noun}s", f"{number:,}"


def _explain_repeat(data: ReportData) -> str:
    if not data.is_run:
        return "To repeat this check:"
    if data.settings.get("simulated"):
        return "Nodes, network and time were simulated. To reproduce this run exactly:"
    return "To repeat this run (the seed is the same, but the timing will differ):"


def _findings(data: ReportData) -> Iterator[Element]:
    shown: list[Outages] = []
    logs = LogSections(data)
    for number, finding in enumerate(data.results.findings[:FINDINGS_MAX], 1):
        outages = outages_of(data, finding)
        more = list(explain_outages(data, outages))
        if outages.found and outages in shown:
            first = shown.index(outages) + 1
            link = el("a", f"finding {first}", href=f"#finding-{first}")
            more = [el("p", "This involves the same power losses as ", link, ".")]
        shown.append(outages)
        more += logs.of_finding(finding)
        if _has_proof(finding) or more:
            yield finding_section(data, number, finding, *more)
    yield from logs.remaining()


def _checks(data: ReportData) -> Iterator[Element]:
    if data.results.checks:
        yield el("h2", "Checks", id="checks")
        yield tables.check_table(data)
        if data.is_run and data.operations:
            yield el("p", _relate_counts(data), class_="faint caption")
    yield from _not_tested(data)
    yield from points_section(data)
    yield from tables.figure_tables(data)


def _not_tested(data: ReportData) -> Iterator[Element]:
    gaps = worth_reading(data.results.verdict, data.results.gaps)
    found_violation = data.results.verdict is Verdict.FALSE
    if gaps or (data.is_run and not found_violation):
        yield el("h2", "What was not tested")
        yield gap_list(gaps)
        if not found_violation:
            yield el("p", _NOT_PROOF)


def _relate_counts(data: ReportData) -> str:
    """Say why the numbers of operations in the checks' messages differ from the totals."""
    sent = counted(len(data.load), "operation")
    if final_reads := len(data.operations) - len(data.load):
        sent += f" and {counted(final_reads, 'final read')}"
    ok = sum(outcome(one) == "ok" for one in data.operations)
    return (
        f"The clients sent {sent} in all, and {ok:,} of them succeeded. "
        f"Each check counts only those that it uses. {data.additions.counts}"
    ).rstrip()


def _whole_run(data: ReportData) -> Iterator[Element]:
    clients = group_by_client(data)
    axis = Axis(data.begin_ns, data.end_ns, [*data.nodes, *(name for name, _ in clients)])
    if data.is_timed:
        yield el("h2", "Timeline")
        if data.is_run:
            holds = describe_holds(data.faults, ())
            yield el("p", " ".join((describe_faults(data), *holds, *data.additions.notes)))
        yield from timeline(data, axis)
    if data.operations and data.is_timed:
        yield el("h3", "Throughput")
        yield color_legend()
        yield throughput_chart(data, axis)
        yield el("h3", "Latency")
        yield latency_chart(data, axis)
        yield el("h3", "Clients")
        yield from client_chart(data, axis, clients)
    if data.operations:
        yield el("h2", "Operations")
        yield tables.operation_table(data)
        yield from tables.error_table(data)
    if data.is_run and data.faults:
        yield el("h2", "Faults")
        yield tables.fault_table(data)
        if any(fault.bit.after_ms is not None for fault in data.faults):
            yield el("p", _POLLED, class_="faint caption")
    yield from power_loss_section(data)


def _footer(data: ReportData) -> Iterator[Element]:
    if data.is_run:
        links = (el("a", name, href=quote(name, errors="replace")) for name in data.files)
        legend = f" ({data.labels.legend()})" if data.labels.by_node else ""
        yield el("footer", el("span", f"Files of the run {data.name}{legend}:"), *links)
