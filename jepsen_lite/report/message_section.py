"""What a report shows of `every-message`: the trial that failed, and the points that were tried."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from enum import StrEnum
from typing import Final

from jepsen_lite.nemeses.messages.parts import ENTRY
from jepsen_lite.nemeses.messages.record import Action, Point, SweepRecord, Trial
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.report.data import ReportData
from jepsen_lite.report.markup import Child, Element, el, table
from jepsen_lite.report.sequence import sequence_diagram
from jepsen_lite.report.wording import seconds
from jepsen_lite.run_checks.at_message import describe_trial
from jepsen_lite.support.values import counted


class _State(StrEnum):
    """What became of a planned trial. Each value is its wording on the page."""

    FAILED = "failed"
    TRIED = "tried"
    NOT_REACHED = "not reached"
    NOT_TRIED = "not tried"


_POINTS_MAX: Final = 200
"""The largest number of messages that are listed for one operation."""

_CONFIRMATIONS: Final = {
    True: "That fault alone did the same to a new cluster.",
    False: "That fault alone did not do the same to a new cluster, so it may not be the cause.",
    None: "This run did not try that fault again on a new cluster.",
}
_OUTCOMES: Final = {
    "ok": "The operation was acknowledged.",
    "fail": "The operation failed.",
    "info": "The operation's outcome is unknown.",
}
_MARKS: Final = {
    _State.FAILED: ("\N{BALLOT X}", "is-false"),
    _State.TRIED: ("\N{BLACK CIRCLE}", "is-true"),
    _State.NOT_REACHED: ("?", "is-unknown"),
    _State.NOT_TRIED: ("\N{WHITE CIRCLE}", "faint"),
}


def describe_culprit(data: ReportData) -> Iterator[str]:
    """Yield the sentences on the failed trial that the headline leaves to be said."""
    if data.sweep is None or (trial := _culprit(data)) is None:
        return
    if not data.results.names_cause:
        yield data.labels.in_text(f"The trials stopped after {describe_trial(trial)}.")
    yield _CONFIRMATIONS[data.sweep.confirmed]


def culprit_section(data: ReportData) -> Iterator[Element]:
    """Yield the sequence diagram of the trial that failed, if there is one."""
    if (trial := _culprit(data)) is None:
        return
    caption = "Heartbeats, polls and the messages' arguments are left out."
    if trial.arrows[trial.at + 1 :]:
        caption = f"The dashed messages follow when there is no fault. {caption}"
    yield el(
        "section",
        el("h2", f"The messages of {trial.point.operation} at {seconds(trial.begin_ns, 3)}"),
        el("p", " ".join((*describe_culprit(data), _OUTCOMES.get(trial.outcome, "")))),
        sequence_diagram(trial, data.labels),
        el("p", caption, class_="faint caption"),
        id="at-message",
        class_="finding",
    )


def points_section(data: ReportData) -> Iterator[Element]:
    """Yield a folded table for each operation, with a mark for each trial at each message."""
    if data.sweep is None:
        return
    operations: defaultdict[str, dict[Point, list[tuple[Action, _State]]]] = defaultdict(dict)
    for point, action, state in _states(data.sweep, _culprit(data)):
        name = f"{point.operation} at {data.labels(point.entry)}"
        operations[name].setdefault(point, []).append((action, state))
    if not operations:
        return
    yield el("h2", "Faults at messages", id="messages")
    yield el("p", "Each mark is a trial.")
    yield el("p", *(el("span", _mark(state), f" {state}") for state in _MARKS), class_="legend")
    for name, points in sorted(operations.items()):
        states = Counter(state for trials in points.values() for _, state in trials)
        totals = ", ".join(f"{states[state]:,} {state}" for state in _MARKS if states[state])
        ordered = sorted(points, key=lambda point: (point.key.link, str(point.key), point.is_later))
        rows = [
            _row(point, data.labels(point.entry), points[point]) for point in ordered[:_POINTS_MAX]
        ]
        omitted = len(points) - len(rows)
        yield el(
            "details",
            el("summary", el("b", name), f": {counted(len(points), 'message')}; trials: {totals}"),
            table(("from", "to", "message", *(action.value for action in Action)), rows),
            el("p", f"The table omits {counted(omitted, 'more message')}.") if omitted else None,
            **({"open": ""} if states[_State.FAILED] else {}),
        )


def _culprit(data: ReportData) -> Trial | None:
    has_passed = data.results.verdict is Verdict.TRUE
    return None if data.sweep is None or has_passed else data.sweep.culprit


def _states(sweep: SweepRecord, culprit: Trial | None) -> Iterator[tuple[Point, Action, _State]]:
    for trial in sweep.trials:
        yield trial.point, trial.action, _State.FAILED if trial == culprit else _State.TRIED
    yield from ((aim.point, aim.action, _State.NOT_REACHED) for aim in sweep.missed)
    yield from ((aim.point, aim.action, _State.NOT_TRIED) for aim in sweep.untried)


def _row(point: Point, entry: str, trials: list[tuple[Action, _State]]) -> list[Child]:
    key = point.key.renamed({ENTRY: entry})
    notes = (
        f" number {key.nth}" if key.nth > 1 else "",
        "" if key.after is None else f" after {key.after.label}",
        " (another node)" if point.is_later else "",
    )
    message = el("span", el("code", key.label), el("span", *notes, class_="faint"), title=point.key)
    marks = ([_mark(state) for one, state in trials if one is action] for action in Action)
    cells = (el("span", *some) if some else "" for some in marks)
    return [key.link.source, key.link.target, message, *cells]


def _mark(state: _State) -> Element:
    symbol, style = _MARKS[state]
    return el("b", symbol, class_=style, title=state)
