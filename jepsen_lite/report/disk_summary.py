"""The lines of a summary on what power losses and flipped bits did to the disks."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.summary import Line, Topic, about, only_if_verbose
from jepsen_lite.report.calls import call_lines, fewer_calls
from jepsen_lite.report.data import FINDINGS_MAX, ReportData, off_ns
from jepsen_lite.report.disk_wording import (
    caveats,
    describe_node,
    describe_outage,
    list_losses,
    losses_by_node,
)
from jepsen_lite.report.outages import Outages, outages_of
from jepsen_lite.report.wording import file_name, seconds
from jepsen_lite.support.values import counted

_NODES_MAX: Final = 3
_FILES_MAX: Final = 4
_FILES_IN_BRIEF: Final = 2
_CALLS_MAX: Final = 5
_LATER_OUTAGES_MAX: Final = 2


def flipped_bits(data: ReportData) -> Iterator[Line]:
    """Yield the bits that were flipped, which may explain any finding."""
    flips = [(one, one.bit.flipped) for one in data.faults if one.bit.flipped]
    if not flips:
        return
    yield Line()
    for fault, bit in flips[:_FILES_MAX]:
        place = f"byte {bit.offset:,} of {file_name(bit.path)} on {', '.join(fault.nodes)}"
        yield Line(f"  At {seconds(fault.begin_ns, 3)}, a bit was flipped in {place}.")
    if omitted := len(flips[_FILES_MAX:]):
        yield Line(f"  The report lists {counted(omitted, 'more flipped bit')}.")
    yield Line(
        "  A system without checksums returns such damage, and many do not promise otherwise."
    )


def power_losses(data: ReportData, folder: Path) -> Iterator[Line]:
    """Yield what the power losses took, for the worst finding that one of them may explain.

    A failure to recover is explained as well, because its power loss is usually a later one.
    """
    related = [(one, outages_of(data, one)) for one in data.results.findings[:FINDINGS_MAX]]
    is_explained = False
    for finding, outages in related:
        is_worst = finding is related[0][0]
        is_due = outages.found and not (is_explained and finding.operations)
        if is_due or (is_worst and outages.remark):
            lines = [Line()]
            if len(related) > 1:
                lines += [
                    Line(f"About the {'first ' if is_worst else ''}finding ({finding.kind}):")
                ]
            lines += _outages(
                data, folder, outages, 1 if finding.operations else len(outages.found)
            )
            yield from only_if_verbose(lines) if is_explained else lines
            is_explained |= bool(outages.found)
    if faults := [one.fault for _, outages in related for one in outages.found]:
        yield from about(Topic.ESSENTIAL, caveats(data, faults), 2)


def _outages(data: ReportData, folder: Path, outages: Outages, in_full: int) -> Iterator[Line]:
    """Yield the first *in_full* of *outages* with their losses, and a line for the next few."""
    for one in outages.found[:in_full]:
        yield from about(Topic.ESSENTIAL, (describe_outage(one.fault), *one.sentences), 2)
        yield from _nodes(data, folder, one.fault)
    later = outages.found[in_full:]
    for one in later[:_LATER_OUTAGES_MAX]:
        sentences = " ".join((describe_outage(one.fault), *one.sentences[:1]))
        yield Line(f"  {sentences}", Topic.MORE_OUTAGES)
    for omitted, is_fallback in ((later[_LATER_OUTAGES_MAX:], False), (later, True)):
        if omitted:
            more = counted(len(omitted), "more power loss")
            yield Line(f"  The same happened in {more}.", Topic.MORE_OUTAGES, is_fallback)
    images = (
        (one.fault, losses, image)
        for one in outages.found
        for node, losses in losses_by_node(one.fault)
        if (image := data.image(node, one.fault))
    )
    for fault, losses, image in islice(images, 1):  # Most images of a long run are not kept.
        if losses.is_empty or any(fault is one.fault for one in later):
            when = seconds(off_ns(fault), 3)
            yield Line(f"  disk image of {when}: {folder.absolute() / image}", Topic.DISK_IMAGE)
    yield from about(Topic.ESSENTIAL, [outages.remark], 2)


def _nodes(data: ReportData, folder: Path, fault: FaultRecord) -> Iterator[Line]:
    harmed = [(node, losses) for node, losses in losses_by_node(fault) if not losses.is_empty]
    for number, (node, losses) in enumerate(harmed[:_NODES_MAX]):
        topic = Topic.MORE_LOSSES if number else Topic.ESSENTIAL
        yield Line(f"  {describe_node(node, losses)}:", topic)
        yield from about(topic if number else Topic.VERBOSE, _files(losses, _FILES_MAX), 4)
        if not number:
            yield from about(Topic.BRIEF, _files(losses, _FILES_IN_BRIEF), 4)
        if image := data.image(node, fault):
            path = folder.absolute() / image
            yield Line(f"    disk image: {path}", topic if number else Topic.DISK_IMAGE)
    others = harmed[_NODES_MAX:]
    if unharmed := [node for node, _ in losses_by_node(fault)[len(harmed) :]]:
        others.append((", ".join(unharmed), Losses()))
    topic = Topic.MORE_LOSSES if harmed else Topic.ESSENTIAL
    yield from about(topic, (f"{describe_node(*one)}." for one in others), 2)
    for node, losses in losses_by_node(fault)[:1]:
        if losses.calls:
            yield Line(f"  The last calls of {node}:", Topic.DISK_CALLS)
            yield from about(Topic.DISK_CALLS, call_lines(fewer_calls(losses.calls, _CALLS_MAX)), 4)


def _files(losses: Losses, limit: int) -> list[str]:
    files, rest = list_losses(losses, limit)
    return [*(f"{name}: {what}" for name, what in files), rest]
