"""Show excerpts of the nodes' logs as text, within a limit for the whole page."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from jepsen_lite.outcome.verdict import Finding, Verdict
from jepsen_lite.report.data import ReportData
from jepsen_lite.report.log_excerpts import Excerpt, Row, around_finding, first_exits, latest_output
from jepsen_lite.report.markup import Element, el, to_text
from jepsen_lite.report.wording import seconds
from jepsen_lite.support.values import counted

PAGE_BYTES: Final = 200_000
"""The most HTML that the rows of all excerpts add to a page."""

_CAPTION: Final = (
    "The time of a line is when the harness saw it, which is late if the node buffers its output. "
    "The bottom of the page links to the whole logs."
)


class LogSections:
    """Builds the parts of one page that quote logs. The first exits get their space first."""

    def __init__(self, data: ReportData) -> None:
        self._data = data
        self._room = PAGE_BYTES
        """How many more bytes the rows may take. It is negative once the page is full."""
        self._exits = [self._block(one) for one in first_exits(data)]
        """The first exits, until a section has shown them."""
        self._has_exits = bool(self._exits)

    def of_finding(self, finding: Finding) -> Iterator[Element]:
        """Yield the logs for *finding*. The first finding also gets the nodes' first exits."""
        if not self._data.logs:
            return
        blocks, self._exits = self._exits, []
        if blocks:
            yield el("h3", "Logs", id="exits")
        elif self._has_exits:
            yield el("p", "See also ", el("a", "each node's first exit", href="#exits"), ".")
        if finding.kind != "crash" or not self._has_exits:
            blocks.append(self._output(around_finding(self._data, finding)))
        yield from blocks
        if any(block.tag == "details" for block in blocks):
            yield el("p", _CAPTION, class_="faint caption")

    def remaining(self) -> Iterator[Element]:
        """Yield the exits that no finding has shown, and the logs of nodes that did not recover."""
        blocks, self._exits = self._exits, []
        checks = map(self._data.results.checks.get, ("recovery", "final"))
        doubts = [check for check in checks if check and check.verdict is Verdict.UNKNOWN]
        if doubts and self._data.logs:
            blocks.append(self._output(latest_output(self._data, doubts)))
        if blocks:
            yield el("h2", "Logs")
            yield from blocks
            yield el("p", _CAPTION, class_="faint caption")

    def _output(self, excerpt: Excerpt) -> Element:
        if any(row.kind == "output" for row in excerpt.rows):
            return self._block(excerpt)
        return el("p", f"{excerpt.title}: nothing.", class_="faint")

    def _block(self, excerpt: Excerpt) -> Element:
        rows: list[Element] = []
        width = max([3, *(len(row.node) for row in excerpt.rows)])
        for row in (_row(one, width) for one in excerpt.rows):
            self._room -= len(to_text(row).encode(errors="backslashreplace"))
            if self._room < 0:
                rest = counted(len(excerpt.rows) - len(rows), "more line")
                rows.append(el("span", f"[the page has no room for {rest}]", class_="log-gap"))
                break
            rows.append(row)
        text = el("pre", *rows, class_="log", tabindex=0)
        return el("details", el("summary", excerpt.title), text, open="")


def _row(row: Row, width: int) -> Element:
    time = "" if row.kind == "gap" else seconds(row.time_ns, 3)
    bar = "|" if row.kind in {"output", "gap"} else "*"
    return el(
        "span", f"{time:>10} {row.node:>{width}} {bar} {row.text}\n", class_=f"log-{row.kind}"
    )
