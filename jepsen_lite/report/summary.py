"""The text that ends a run in the terminal. Like the page, it starts with the worst finding."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.checkers.evidence import as_sentences
from jepsen_lite.history import Operation
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.outcome.gaps import GapEffect, with_effect
from jepsen_lite.outcome.summary import Line, Summary, Topic, about
from jepsen_lite.outcome.verdict import Finding, Verdict
from jepsen_lite.outcome.wording import is_said, worth_reading
from jepsen_lite.report.close_up import nearby_faults
from jepsen_lite.report.coincidence import describe_coincidence
from jepsen_lite.report.data import FINDINGS_MAX, ReportData, node_of
from jepsen_lite.report.disk_summary import flipped_bits, power_losses
from jepsen_lite.report.disk_wording import describe_power_losses
from jepsen_lite.report.folder import read_run
from jepsen_lite.report.message_section import describe_culprit
from jepsen_lite.report.page import FILE, write_page
from jepsen_lite.report.results import CheckResult, RunResults
from jepsen_lite.report.wording import (
    PHRASE_MAX,
    clip,
    describe_fault,
    describe_faults,
    describe_holds,
    describe_request,
    describe_result,
    describe_subject,
    figure,
    seconds,
)
from jepsen_lite.support.values import counted

# The columns of the table of checks, which is indented by two, and has a space between columns.
_NAME_WIDTH: Final = 13
_VERDICT_WIDTH: Final = 8
_MESSAGE_COLUMN: Final = 2 + _NAME_WIDTH + 1 + _VERDICT_WIDTH + 1


def report_run(folder: Path, *, verbose: bool = False) -> str:
    """Write the report of the checked run in *folder*, and return a summary that links to it.

    Raise ValueError if the run's files are invalid.
    """
    return summarize_run(folder).text(verbose=verbose)


def summarize_run(folder: Path, warnings: Sequence[str] = ()) -> Summary:
    """Return the summary of `report_run`, with *warnings* added."""
    data = read_run(folder)
    page, results = write_page(data, folder / FILE), data.results
    body = (
        *about(Topic.ESSENTIAL, describe_culprit(data), 2),
        *_cause(results.cause),
        *(_findings(data, folder) if results.findings else _survived(data)),
        Line(),
        *_checks(data),
        *_subject(data),
        *(Line(f"warning: {sentence}") for sentence in warnings),
        *_repetition(data, folder),
        Line(f"report: {page.absolute().as_uri()}"),
    )
    return Summary(results.headline, body, results.gaps, results.verdict)


def _cause(sentences: Sequence[str]) -> Iterator[Line]:
    """Yield *sentences*. Of those that quote a log, the first is the last to be left out."""
    quotes = [one for one in sentences if "\n" in one]
    topics = dict.fromkeys(quotes, Topic.MORE_LOGS) | dict.fromkeys(quotes[:1], Topic.LOGGED_CAUSE)
    for one in sentences:
        yield from about(topics.get(one, Topic.CAUSE), [one.replace("\n", " ")], 2)


def _survived(data: ReportData) -> Iterator[Line]:
    """Yield what the model saw and which faults were injected, if all checks passed."""
    checks = list(data.results.checks.values())
    if checks and all(check.verdict is Verdict.TRUE for check in checks):
        seen = " ".join(checks[0].message.split())
        for repeated in as_sentences(with_effect(checks[0].gaps, GapEffect.NARROWS)):
            seen = seen.replace(f" {repeated}", "")
        yield from about(Topic.BRIEF, (seen, describe_faults(data)), 2)
        yield from about(Topic.ESSENTIAL, describe_holds(data.faults, data.results.gaps), 2)
        for check in checks:
            yield from about(Topic.BRIEF, _figures(check), 2)


def _findings(data: ReportData, folder: Path) -> Iterator[Line]:
    results = data.results
    findings = results.findings[:FINDINGS_MAX]
    proven = next((one for one in findings if one.operations or one.explanation), findings[0])
    if not results.is_in_headline(proven):
        yield from (Line(), Line(f"Also: {proven.message}"))
    yield from _proof(data, proven)
    others = [one for one in findings if not (one is proven or results.is_in_headline(one))]
    yield from _other_findings(data, others, set(proven.explanation))
    yield from flipped_bits(data)
    yield from power_losses(data, folder)


def _other_findings(
    data: ReportData, findings: Sequence[Finding], said: set[str]
) -> Iterator[Line]:
    """Yield the messages of *findings*, and any reservation about them that was not yet *said*.

    A reservation ends both the explanation of a finding and the message of its check.
    """
    if not findings:
        return
    topic, checks = Topic.MORE_FINDINGS, data.results.checks.values()
    kinds = ", ".join(dict.fromkeys(one.kind for one in findings))
    yield Line()
    yield Line(f"The report has more findings: {kinds}.", topic, is_fallback=True)
    for finding in findings:
        yield Line(f"Also: {finding.message}", topic)
        if not finding.operations:
            yield from about(Topic.VERBOSE, finding.explanation, 2)
            continue
        for note in set(finding.explanation[-1:]) - said:
            if any(check.message.endswith(note) for check in checks):
                said.add(note)
                yield Line(f"  {note}", topic)


def _proof(data: ReportData, finding: Finding) -> Iterator[Line]:
    """Yield the explanation of *finding*, and then its operations and faults in order of time."""
    yield from about(Topic.ESSENTIAL, finding.explanation, 2)
    yield from about(Topic.COINCIDENCE, [describe_coincidence(data, finding)], 2)
    proof = data.proof(finding)
    if not proof:
        return
    topic = Topic.OPERATIONS if finding.explanation else Topic.ESSENTIAL
    faults, omitted = nearby_faults(data, proof)
    events = [
        (one.begin_ns, f"fault: {describe_fault(one)}", Topic.NEARBY_FAULTS) for one in faults
    ]
    events += ((one.invoke.time, _describe_step(one), topic) for one in proof)
    yield from (Line("", its_topic) for *_, its_topic in events)
    for time, text, its_topic in sorted(events, key=lambda event: event[0]):
        yield Line(f"  {seconds(time, 3):>10}  {text}", its_topic)
    if omitted:
        yield Line(
            f"  {'':10}  and {counted(omitted, 'more fault')} in this period", Topic.NEARBY_FAULTS
        )


def _describe_step(operation: Operation) -> str:
    """Describe one *operation* of a proof."""
    node = node_of(operation)
    who = f"process {operation.process}" + (f" at {node}" if node else "")
    request = clip(describe_request(operation), PHRASE_MAX)
    result = clip(describe_result(operation), PHRASE_MAX)
    return f"{who}: {request}: {result} (history line {operation.invoked_at})"


def _checks(data: ReportData) -> Iterator[Line]:
    """Yield the table of checks. In brief, name those that did not pass, and add what is new."""
    results = data.results
    gaps = with_effect(worth_reading(results.verdict, results.gaps), GapEffect.VOIDS)
    doubts = dict(results.doubts([gap.reason for gap in gaps]))
    yield from about(Topic.BRIEF, _checks_in_brief(results))
    for name, check in results.checks.items():
        is_doubt = name in doubts
        yield Line(
            _row(name, check), Topic.DOUBTS if is_doubt and results.findings else Topic.VERBOSE
        )
        yield from about(Topic.VERBOSE, _figures(check), _MESSAGE_COLUMN)
        if is_doubt and not results.findings:
            yield Line(f"  {name}: {' '.join(doubts[name].split())}", Topic.BRIEF)
    yield Line("", Topic.VERBOSE)


def _checks_in_brief(results: RunResults) -> Iterator[str]:
    checks = results.notable_checks()
    own = checks.get("invariants")  # Only its message shows whether the user's code was run again.
    if own and own.verdict is not Verdict.UNKNOWN and not is_said(own.message, results.headline):
        yield f"invariants: {own.message}"
    for label, verdict in (("failed", Verdict.FALSE), ("inconclusive", Verdict.UNKNOWN)):
        if names := [name for name, check in checks.items() if check.verdict is verdict]:
            yield f"{label} checks: {', '.join(names)}"


def _row(name: str, check: CheckResult) -> str:
    message = " ".join(check.message.split())
    return f"  {name:{_NAME_WIDTH}} {check.verdict.value:{_VERDICT_WIDTH}} {message}"


def _figures(check: CheckResult) -> Iterator[str]:
    return (f"{label}: {figure(value)}" for label, value in check.figures.items())


def _subject(data: ReportData) -> Iterator[Line]:
    has_passed = data.results.verdict is Verdict.TRUE
    yield Line(f"tested: {', '.join(describe_subject(data))}", Topic.SUBJECT)
    if legend := data.labels.legend():
        yield Line(f"in the run's files: {legend}", Topic.VERBOSE if has_passed else Topic.SUBJECT)
    if sentence := describe_power_losses(data):
        yield Line(f"disks: {sentence}", Topic.SUBJECT if has_passed else Topic.VERBOSE)


def _repetition(data: ReportData, folder: Path) -> Iterator[Line]:
    if data.repeat:
        yield Line(f"repeat: {data.repeat}")
    if data.results.search:
        yield Line(f"find the message at fault: {data.results.search}")
    if data.results.verdict is not Verdict.TRUE and data.faults and (folder / SCHEDULE).exists():
        yield Line(f"faults to edit and --replay: {folder / SCHEDULE}", Topic.SCHEDULE)
