"""The text that ends a run in the terminal. Like the page, it starts with the worst finding."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.schedules import SCHEDULE
from jepsen_lite.outcome.verdict import Finding, Verdict
from jepsen_lite.outcome.wording import closing
from jepsen_lite.report.calls import call_lines, fewer_calls
from jepsen_lite.report.close_up import nearby_faults
from jepsen_lite.report.coincidence import describe_coincidence
from jepsen_lite.report.data import FINDINGS_MAX, ReportData, node_of, off_ns
from jepsen_lite.report.disk_wording import (
    caveats,
    describe_node,
    describe_outage,
    describe_power_losses,
    list_losses,
    losses_by_node,
)
from jepsen_lite.report.folder import read_run
from jepsen_lite.report.message_section import describe_culprit
from jepsen_lite.report.outages import Outages, outages_of
from jepsen_lite.report.page import FILE, write_page
from jepsen_lite.report.wording import (
    clip,
    count,
    describe_fault,
    describe_request,
    describe_result,
    describe_subject,
    figure,
    file_name,
    seconds,
)
from jepsen_lite.support.values import printable

_NODES_MAX: Final = 3
_FILES_MAX: Final = 4
_CALLS_MAX: Final = 5
_LATER_OUTAGES_MAX: Final = 2


def report_run(folder: Path) -> str:
    """Write the report of the checked run in *folder*, and return a summary that links to it.

    Raise ValueError if the run's files are invalid.
    """
    return summarize_run(folder)


def summarize_run(folder: Path, warnings: Sequence[str] = ()) -> str:
    """Return the summary of `report_run`, with *warnings* added."""
    data = read_run(folder)
    page = write_page(data, folder / FILE)
    lines = (*_summary(data, folder, warnings), f"report: {page.absolute().as_uri()}", "")
    return "\n".join((*map(printable, lines), closing(data.results.verdict, data.results.gaps)))


def _summary(data: ReportData, folder: Path, warnings: Sequence[str]) -> Iterator[str]:
    results = data.results
    yield results.headline
    yield from (f"  {sentence}" for sentence in describe_culprit(data))
    proven = [one for one in results.findings[:FINDINGS_MAX] if one.operations or one.explanation]
    for finding in proven:
        if not results.is_in_headline(finding):
            yield from ("", f"Also: {finding.message}")
        if finding is proven[0] or not finding.operations:
            yield from _proof(data, finding)
    if results.findings:
        yield from _flipped_bits(data)
    yield from _power_losses(data, folder)
    yield ""
    for name, check in results.checks.items():
        yield f"  {name:13} {check.verdict.value:8} {' '.join(check.message.split())}"
        yield from (f"{'':25}{label}: {figure(value)}" for label, value in check.figures.items())
    yield ""
    yield f"tested: {', '.join(describe_subject(data))}"
    if legend := data.labels.legend():
        yield f"in the run's files: {legend}"
    yield from _disks(data)
    yield from (f"warning: {sentence}" for sentence in warnings)
    if data.repeat:
        yield f"repeat: {data.repeat}"
    if results.verdict is not Verdict.TRUE and data.faults and (folder / SCHEDULE).exists():
        yield f"faults to edit and --replay: {folder / SCHEDULE}"


def _proof(data: ReportData, finding: Finding) -> Iterator[str]:
    """Yield the explanation of *finding*, and then its operations and faults in order of time."""
    sentences = (*finding.explanation, describe_coincidence(data, finding))
    yield from (f"  {sentence}" for sentence in sentences if sentence)
    proof = data.proof(finding)
    if not proof:
        return
    faults, omitted = nearby_faults(data, proof)
    events = [(fault.begin_ns, f"fault: {describe_fault(fault)}") for fault in faults]
    for one in proof:
        who = f"process {one.process}" + (f" at {node_of(one)}" if node_of(one) else "")
        what = f"{clip(describe_request(one), 100)}: {clip(describe_result(one), 100)}"
        events.append((one.invoke.time, f"{who}: {what} (line {one.invoked_at})"))
    yield ""
    for time, text in sorted(events, key=lambda event: event[0]):
        yield f"  {seconds(time, 3):>10}  {text}"
    if omitted:
        yield f"  {'':10}  and {count(omitted, 'more fault')} in this period"


def _disks(data: ReportData) -> Iterator[str]:
    if sentence := describe_power_losses(data):
        yield f"disks: {sentence}"


def _power_losses(data: ReportData, folder: Path) -> Iterator[str]:
    """Yield what the power losses took, for the worst finding that one of them may explain.

    A failure to recover is explained as well, because its power loss is usually a later one.
    """
    related = [(one, outages_of(data, one)) for one in data.results.findings[:FINDINGS_MAX]]
    is_explained = False
    for finding, outages in related:
        is_worst = finding is related[0][0]
        is_due = outages.found and not (is_explained and finding.operations)
        if is_due or (is_worst and outages.remark):
            yield ""
            if len(related) > 1:
                yield f"About the {'first ' if is_worst else ''}finding ({finding.kind}):"
            in_full = 1 if finding.operations else len(outages.found)
            yield from (f"  {line}" for line in _outages(data, folder, outages, in_full))
            is_explained |= bool(outages.found)
    if faults := [one.fault for _, outages in related for one in outages.found]:
        yield from (f"  {sentence}" for sentence in caveats(data, faults))


def _flipped_bits(data: ReportData) -> Iterator[str]:
    flips = [(one, one.bit.flipped) for one in data.faults if one.bit.flipped]
    if not flips:
        return
    yield ""
    for fault, bit in flips[:_FILES_MAX]:
        place = f"byte {bit.offset:,} of {file_name(bit.path)} on {', '.join(fault.nodes)}"
        yield f"  At {seconds(fault.begin_ns, 3)}, a bit was flipped in {place}."
    if omitted := len(flips[_FILES_MAX:]):
        yield f"  The report lists {count(omitted, 'more flipped bit')}."
    yield "  A system without checksums returns such damage, and many do not promise otherwise."


def _outages(data: ReportData, folder: Path, outages: Outages, in_full: int) -> Iterator[str]:
    """Yield the first *in_full* of *outages* with their losses, and a line for the next few."""
    for one in outages.found[:in_full]:
        yield describe_outage(one.fault)
        yield from one.sentences
        yield from _nodes(data, folder, one.fault)
    later = outages.found[in_full:]
    for one in later[:_LATER_OUTAGES_MAX]:
        yield " ".join((describe_outage(one.fault), *one.sentences[:1]))
    if omitted := len(later[_LATER_OUTAGES_MAX:]):
        yield f"The same happened in {count(omitted, 'more power loss')}."
    images = (
        (one.fault, losses, image)
        for one in outages.found
        for node, losses in losses_by_node(one.fault)
        if (image := data.image(node, one.fault))
    )
    for fault, losses, image in islice(images, 1):  # Most images of a long run are not kept.
        if losses.is_empty or any(fault is one.fault for one in later):
            yield f"disk image of {seconds(off_ns(fault), 3)}: {folder.absolute() / image}"
    if outages.remark:
        yield outages.remark


def _nodes(data: ReportData, folder: Path, fault: FaultRecord) -> Iterator[str]:
    harmed = [(node, losses) for node, losses in losses_by_node(fault) if not losses.is_empty]
    for node, losses in harmed[:_NODES_MAX]:
        files, rest = list_losses(losses, _FILES_MAX)
        yield f"{describe_node(node, losses)}:"
        yield from (f"  {name}: {what}" for name, what in files)
        if rest:
            yield f"  {rest}"
        if image := data.image(node, fault):
            yield f"  disk image: {folder.absolute() / image}"
    yield from (f"{describe_node(node, losses)}." for node, losses in harmed[_NODES_MAX:])
    if unharmed := [node for node, _ in losses_by_node(fault)[len(harmed) :]]:
        yield f"{describe_node(', '.join(unharmed), Losses())}."
    for node, losses in losses_by_node(fault)[:1]:
        if losses.calls:
            yield f"The last calls of {node}:"
            yield from (f"  {line}" for line in call_lines(fewer_calls(losses.calls, _CALLS_MAX)))
