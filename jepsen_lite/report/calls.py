"""Show the last calls before a power loss, and their fates, on a page or in a terminal."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from jepsen_lite.machine.disks.values import Call
from jepsen_lite.report.markup import Child, Element, el, table
from jepsen_lite.report.wording import file_name
from jepsen_lite.support.values import counted, printable

_MEANINGS: Final = {
    "lost": "undone by the power loss",
    "torn": "only part of it survived",
    "kept": "not synced, but it survived",
    "failed": "returned an error",
    "in flight": "had not returned",
}


def call_text(call: Call) -> str:
    """Return *call* as one line, without its number and its fate."""
    text = " ".join(filter(None, (call.name, file_name(call.path), call.detail)))
    return printable(text) + (f", in {call.count:,} calls" if call.count > 1 else "")


def call_lines(calls: Sequence[Call]) -> list[str]:
    """Return aligned lines with the number, the fate and the text of each call, and the gaps."""
    rows = list(_rows(calls))
    numbers, fates = (max((len(row[at]) for row in rows), default=0) for at in (0, 1))
    return [
        "  ".join(filter(None, (number.rjust(numbers), fate.ljust(fates), text)))
        for number, fate, text in rows
    ]


def fewer_calls(calls: Sequence[Call], limit: int) -> Sequence[Call]:
    """Return the last *limit* of *calls*. If none of those was harmed, add the last that was."""
    if any(call.is_harmed for call in calls[-limit:]):
        return calls[-limit:]
    return [*[call for call in calls if call.is_harmed][-1:], *calls[-limit:]]


def call_table(calls: Sequence[Call]) -> Element:
    """Build a table of *calls*, with a caption that explains the fates in it."""
    rows: list[list[Child]] = []
    styles = []
    for number, fate, text in _rows(calls):
        rows.append([number, fate, el("code", text) if number else text])
        styles.append(f"fate-{fate.replace(' ', '-')}" if fate else "" if number else "faint")
    fates = {call.fate for call in calls}
    key = [f"{fate.capitalize()}: {text}." for fate, text in _MEANINGS.items() if fate in fates]
    return el(
        "div",
        table(("no.", "fate", "call"), rows, styles, style="calls", plain=True),
        el("p", " ".join(key), class_="caption faint") if key else None,
    )


def _rows(calls: Sequence[Call]) -> Iterator[tuple[str, str, str]]:
    for index, call in enumerate(calls):
        if index and (gap := call.number - call.count - calls[index - 1].number) > 0:
            yield "", "", f"({counted(gap, 'call')} not shown)"
        yield str(call.number), call.fate, call_text(call)
