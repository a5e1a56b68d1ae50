"""The lines of a summary on what power losses and flipped bits did to the disks.

Each line has a `Topic`, by which `Summary` decides whether there is room for it. The first node of
the first power loss is essential, and further nodes and power losses are not.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.summary import Line, Topic, about, only_if_verbose
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.calls import call_lines, fewer_calls
from jepsen_lite.report.data import FINDINGS_MAX, ReportData, off_ns
from jepsen_lite.report.disk_wording import (
    caveats,
    describe_node,
    describe_outage,
    list_losses,
    losses_by_node,
)
from jepsen_lite.report.outages import Outage, Outages, outages_of
from jepsen_lite.report.wording import file_name, seconds
from jepsen_lite.support.values import counted

_FLIPS_MAX: Final = 4
_NODES_MAX: Final = 3
"""How many nodes of one power loss are shown with their files. The others get one line each."""
_FILES_MAX: Final = 4
_FILES_IN_BRIEF: Final = 2
"""How many files are listed for a node, and for the first node in the short summary."""
_CALLS_MAX: Final = 5
_LATER_OUTAGES_MAX: Final = 2
"""How many power losses get one line each, after those that are shown in full."""


class _Paragraph(NamedTuple):
    """A *finding* whose *outages* the summary shows."""

    finding: Finding
    outages: Outages
    is_secondary: bool
    """Whether an earlier paragraph has a power loss. Only the verbose summary then has this one."""


class _Image(NamedTuple):
    """The *path* of a disk image in the run's folder, and what the disk lost in *fault*."""

    path: str
    fault: FaultRecord
    losses: Losses


def flipped_bits(data: ReportData) -> Iterator[Line]:
    """Yield the bits that were flipped, which may explain any finding."""
    flips = [(one, one.bit.flipped) for one in data.faults if one.bit.flipped]
    if not flips:
        return
    yield Line()
    for fault, bit in flips[:_FLIPS_MAX]:
        place = f"byte {bit.offset:,} of {file_name(bit.path)} on {', '.join(fault.nodes)}"
        yield Line(f"  At {seconds(fault.begin_ns, 3)}, a bit was flipped in {place}.")
    if omitted := flips[_FLIPS_MAX:]:
        yield Line(f"  The report lists {counted(len(omitted), 'more flipped bit')}.")
    yield Line(
        "  A system without checksums returns such damage, and many do not promise otherwise."
    )


def power_losses(data: ReportData, folder: Path) -> Iterator[Line]:
    """Yield what the power losses took, for the findings that they may explain."""
    findings = data.results.findings[:FINDINGS_MAX]
    outages = [outages_of(data, one) for one in findings]
    for paragraph in _choose_paragraphs(findings, outages):
        lines = [Line(), *_heading(paragraph.finding, findings), *_body(data, folder, paragraph)]
        yield from only_if_verbose(lines) if paragraph.is_secondary else lines
    if faults := [outage.fault for one in outages for outage in one.found]:
        yield from about(Topic.ESSENTIAL, caveats(data, faults), indent=2)


# What is shown.


def _choose_paragraphs(
    findings: Sequence[Finding], outages_by_finding: Sequence[Outages]
) -> Iterator[_Paragraph]:
    """Choose the worst of *findings* that a power loss may explain.

    Also choose each failure to recover, which is a finding without operations, because its power
    loss is usually a later one. The very worst finding is chosen even if it has only a remark.
    """
    has_shown_outage = False
    for finding, outages in zip(findings, outages_by_finding, strict=True):
        if outages.found:
            if not has_shown_outage or not finding.operations:
                yield _Paragraph(finding, outages, is_secondary=has_shown_outage)
            has_shown_outage = True
        elif outages.remark and finding is findings[0]:
            yield _Paragraph(finding, outages, is_secondary=has_shown_outage)


def _split(paragraph: _Paragraph) -> tuple[Sequence[Outage], Sequence[Outage]]:
    """Return the outages to show with their losses, and the later ones, which are only named."""
    found = paragraph.outages.found
    return (found[:1], found[1:]) if paragraph.finding.operations else (found, ())


def _first_image(data: ReportData, outages: Sequence[Outage]) -> _Image | None:
    """Return the first image of a disk after one of *outages*. A long run keeps only a few."""
    for outage in outages:
        for node, losses in losses_by_node(outage.fault):
            if path := data.image(node, outage.fault):
                return _Image(path, outage.fault, losses)
    return None


def _unlisted_image(data: ReportData, outages: Outages, later: Sequence[Outage]) -> _Image | None:
    """Return the first image of *outages*, unless it belongs under a node's list of files."""
    image = _first_image(data, outages.found)
    if image and (image.losses.is_empty or any(one.fault is image.fault for one in later)):
        return image
    return None


# How it is worded.


def _heading(finding: Finding, findings: Sequence[Finding]) -> Iterator[Line]:
    if len(findings) > 1:
        which = "the first finding" if finding is findings[0] else "the finding"
        yield Line(f"About {which} ({finding.kind}):")


def _body(data: ReportData, folder: Path, paragraph: _Paragraph) -> Iterator[Line]:
    in_full, later = _split(paragraph)
    for one in in_full:
        yield from about(Topic.ESSENTIAL, (describe_outage(one.fault), *one.sentences), indent=2)
        yield from _nodes(data, folder, one.fault)
    yield from _later_outages(later)
    if image := _unlisted_image(data, paragraph.outages, later):
        when = seconds(off_ns(image.fault), 3)
        yield Line(f"  disk image of {when}: {folder.absolute() / image.path}", Topic.DISK_IMAGE)
    yield from about(Topic.ESSENTIAL, [paragraph.outages.remark], indent=2)


def _later_outages(outages: Sequence[Outage]) -> Iterator[Line]:
    """Yield a line for the first few *outages*. If there is no room for those, only count them."""

    def count(some: Sequence[Outage]) -> str:
        return f"  The same happened in {counted(len(some), 'more power loss')}."

    for one in outages[:_LATER_OUTAGES_MAX]:
        sentences = " ".join((describe_outage(one.fault), *one.sentences[:1]))
        yield Line(f"  {sentences}", Topic.MORE_OUTAGES)
    if rest := outages[_LATER_OUTAGES_MAX:]:
        yield Line(count(rest), Topic.MORE_OUTAGES)
    if outages:
        yield Line(count(outages), Topic.MORE_OUTAGES, is_fallback=True)


def _nodes(data: ReportData, folder: Path, fault: FaultRecord) -> Iterator[Line]:
    """Yield what each node lost in *fault*, and the last calls of the first one."""
    by_node = losses_by_node(fault)
    harmed = [(node, losses) for node, losses in by_node if not losses.is_empty]
    unharmed = [node for node, losses in by_node if losses.is_empty]
    for number, (node, losses) in enumerate(harmed[:_NODES_MAX]):
        image = data.image(node, fault)
        describe = _first_node if number == 0 else _further_node
        yield from describe(node, losses, folder.absolute() / image if image else None)
    for node, losses in harmed[_NODES_MAX:]:
        yield Line(f"  {describe_node(node, losses)}.", Topic.MORE_LOSSES)
    if unharmed:
        topic = Topic.MORE_LOSSES if harmed else Topic.ESSENTIAL
        yield Line(f"  {describe_node(', '.join(unharmed), Losses())}.", topic)
    if by_node:
        yield from _last_calls(*by_node[0])


def _first_node(node: str, losses: Losses, image: Path | None) -> Iterator[Line]:
    yield Line(f"  {describe_node(node, losses)}:")
    yield from about(Topic.VERBOSE, _files(losses, _FILES_MAX), indent=4)
    yield from about(Topic.BRIEF, _files(losses, _FILES_IN_BRIEF), indent=4)
    if image:
        yield Line(f"    disk image: {image}", Topic.DISK_IMAGE)


def _further_node(node: str, losses: Losses, image: Path | None) -> Iterator[Line]:
    yield Line(f"  {describe_node(node, losses)}:", Topic.MORE_LOSSES)
    yield from about(Topic.MORE_LOSSES, _files(losses, _FILES_MAX), indent=4)
    if image:
        yield Line(f"    disk image: {image}", Topic.MORE_LOSSES)


def _files(losses: Losses, limit: int) -> list[str]:
    files, rest = list_losses(losses, limit)
    return [*(f"{name}: {what}" for name, what in files), rest]


def _last_calls(node: str, losses: Losses) -> Iterator[Line]:
    if losses.calls:
        yield Line(f"  The last calls of {node}:", Topic.DISK_CALLS)
        calls = call_lines(fewer_calls(losses.calls, _CALLS_MAX))
        yield from about(Topic.DISK_CALLS, calls, indent=4)
