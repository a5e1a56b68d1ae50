"""The parts of the page that show what power losses took from the disks."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final
from urllib.parse import quote

from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.calls import call_table
from jepsen_lite.report.data import ReportData, ended_ns, node_of, off_ns, outcome
from jepsen_lite.report.disk_wording import (
    caveats,
    describe_node,
    describe_outage,
    describe_power_losses,
    list_losses,
    losses_by_node,
)
from jepsen_lite.report.markup import Child, Element, el, table
from jepsen_lite.report.outages import Outage, Outages
from jepsen_lite.report.wording import (
    describe_amount,
    describe_request,
    duration,
    name_fault,
    seconds,
)
from jepsen_lite.support.values import counted

_OUTAGES_MAX: Final = 10
_WRITES_MAX: Final = 100
_FILES_MAX: Final = 12
_LISTED_MAX: Final = 50
_WITH_CALLS_MAX: Final = 3
"""How many power losses of a finding, or of the whole run, are shown with their calls."""


def explain_outages(data: ReportData, outages: Outages) -> Iterator[Element]:
    """Yield the part of a finding's section that shows its *outages*. Repetitions are folded."""
    if outages.found:
        yield el("h3", "At the power loss")
    for number, outage in enumerate(outages.found[:_OUTAGES_MAX]):
        text = " ".join((describe_outage(outage.fault), *outage.sentences))
        disks = _disks(data, outage.fault, with_calls=number < _WITH_CALLS_MAX)
        parts = (*_writes(outage), *disks)
        if number and outages.found[0].sentences:
            yield el("details", el("summary", text), *parts, class_="outage")
        else:
            yield el("div", el("p", text), *parts, class_="outage")
    if rest := outages.found[_OUTAGES_MAX:]:
        yield el("p", f"The report omits {counted(len(rest), 'more power loss')} of this finding.")
    if outages.remark:
        yield el("p", outages.remark)
    if outages.found:
        sentences = caveats(data, [one.fault for one in outages.found])
        yield el("p", " ".join(sentences), class_="faint")


def power_loss_section(data: ReportData) -> Iterator[Element]:
    """Yield a section that lists what each power loss of the run took, if there were any."""
    if not data.power_losses:
        return
    yield el("h2", "Power losses")
    yield el("p", describe_power_losses(data), " That alone is not an error.")
    lossy = [
        one for one in data.power_losses if any(not x.is_empty for _, x in losses_by_node(one))
    ]
    for number, fault in enumerate(lossy[:_LISTED_MAX]):
        amount = describe_amount([losses for _, losses in losses_by_node(fault)])
        text = f"{seconds(off_ns(fault), 3)}, {name_fault(fault)}: {amount}"
        disks = _disks(data, fault, with_calls=number < _WITH_CALLS_MAX)
        yield el("details", el("summary", text), *disks, class_="outage")
    if rest := lossy[_LISTED_MAX:]:
        yield el("p", f"faults.jsonl has {len(rest):,} more.", class_="faint")


def _writes(outage: Outage) -> Iterator[Element]:
    rows: list[list[Child]] = []
    for write in outage.writes[:_WRITES_MAX]:
        lead = off_ns(outage.fault) - ended_ns(write)
        when = f"{duration(lead)} before" if lead > 0 else "as the power went off"
        rows.append(
            [
                str(write.invoked_at),
                el("code", describe_request(write)),
                node_of(write),
                when if outcome(write) == "ok" else "no",
            ]
        )
    if rows:
        which = "" if len(rows) == len(outage.writes) else "the first "
        summary = el("summary", f"Show {which}{counted(len(rows), 'missing write')}")
        yield el("details", summary, table(("line", "request", "node", "acknowledged"), rows))


def _disks(data: ReportData, fault: FaultRecord, *, with_calls: bool) -> Iterator[Element]:
    for number, (node, losses) in enumerate(losses_by_node(fault)):
        image = data.image(node, fault)
        link = image and el("a", image, href=quote(image, errors="replace") + "/")
        after = (" Its disk afterwards: ", link) if image else ()
        yield el("p", f"{describe_node(node, losses)}.", *after)
        yield from loss_table(losses)
        if with_calls and losses.calls:
            summary = el("summary", f"The last calls of {node}")
            yield el("details", summary, call_table(losses.calls), **{} if number else {"open": ""})


def loss_table(losses: Losses) -> Iterator[Element]:
    """Yield a table of the files and names in *losses*, if there are any."""
    files, rest = list_losses(losses, _FILES_MAX)
    rows: list[list[Child]] = [[el("code", name), what] for name, what in files]
    if rows:
        rows += [[rest, ""]] if rest else []
        yield table(("file", "loss"), rows, style="losses", plain=True)
