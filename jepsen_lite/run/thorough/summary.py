"""The lines that a thorough test adds to a summary."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Final

from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.nemeses.outage import OUTAGE
from jepsen_lite.outcome.gaps import Gap, GapEffect, with_effect
from jepsen_lite.outcome.summary import Line, Topic, about
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import gap_rows
from jepsen_lite.report.page import FILE
from jepsen_lite.report.wording import describe_holds
from jepsen_lite.run.result import RunResult
from jepsen_lite.run.thorough.part import REELECTION, Part
from jepsen_lite.run_checks.record import FAULTS
from jepsen_lite.support.values import join_names

_IMPLIED_BY: Final = {
    OUTAGE.name: "kills and crashes",
    EVERY_MESSAGE: "lost-response",
    REELECTION: "churn",
}
"""The added faults that `thorough_faults` does not list, and the usual ones that they follow."""


def evidence(results: Mapping[Part, RunResult], own_gaps: Iterable[Gap]) -> Iterator[Line]:
    """Yield what the parts survived, if all of *results* have passed.

    *own_gaps* belong to no part, so no report has them, and a count would not be enough.
    """
    survived: defaultdict[str, list[str]] = defaultdict(list)
    for part, result in results.items():
        survived[part.workload_name].append(f'"{part.label}"')
        yield from (Line("", Topic.VERBOSE), Line(f"{part.name}:", Topic.VERBOSE))
        yield from about(Topic.VERBOSE, map(str, result.checks), 2)
    for workload, labels in survived.items():
        yield Line(f"  The workload {workload} passed {join_names(labels, 'and')}.", Topic.BRIEF)
    main = results[min(results, key=lambda part: not part.has_usual_faults)]
    faults = [one for path in main.folder.glob(FAULTS) for one in read_faults(path)]
    yield from about(Topic.ESSENTIAL, describe_holds(faults, main.gaps), 2)
    yield from about(Topic.BRIEF, gap_rows(with_effect(own_gaps, GapEffect.INFORMS)), 2)
    yield Line()
    yield Line(f"To repeat the test, run the same command with --seed {main.seed}.")
    yield Line(f"report: {(main.folder / FILE).absolute().as_uri()}")
    if len(results) > 1:
        yield Line(f"the reports of the other parts: {main.folder.parent}/*/{FILE}", Topic.BRIEF)


def advice_on_added(fault: str) -> Line:
    """Return the advice for a finding under a *fault* that the user did not choose."""
    remedy = "remove it from the target's thorough_faults"
    if fault in _IMPLIED_BY:
        remedy = f"choose --faults without {_IMPLIED_BY[fault]}"
    return Line(f"--thorough added the fault {fault}. To leave it out, {remedy}.")


def list_parts(
    outcomes: Mapping[Part, str],
    results: Mapping[Part, RunResult],
    worst: RunResult,
    *,
    names_worst: bool,
) -> Iterator[Line]:
    """Yield the table of parts. In brief, name only those that did not pass."""
    yield from (Line("", Topic.VERBOSE), Line("parts:", Topic.VERBOSE))
    width = max(len(part.name) for part in outcomes)
    for part, outcome in outcomes.items():
        result = results.get(part)
        report = "" if result is None else result.folder / FILE
        yield Line(f"  {part.name:{width}}  {outcome:8} {report}".rstrip(), Topic.VERBOSE)
        if result is not None and not result.passed and (names_worst or result is not worst):
            where = "as shown above" if result is worst else f"see {report}"
            yield Line(f'part "{part.name}": {outcome}, {where}', Topic.BRIEF)


def unfinished(
    parts: Sequence[Part], outcomes: Mapping[Part, str], started: Container[Part]
) -> Iterator[str]:
    """Yield a line on the *parts* that passed, and one on those that never ran."""
    passed = [part for part in parts if outcomes.get(part) == Verdict.TRUE.value]
    skipped = [part for part in parts if not (part in outcomes or part in started)]
    yield f"parts that passed: {_grouped(passed)}"
    yield f"parts that never ran: {_grouped(skipped)}"


def _grouped(parts: Iterable[Part]) -> str:
    """Name *parts* briefly. Most workloads have the same ones."""
    labels: defaultdict[str, list[str]] = defaultdict(list)
    for part in parts:
        labels[part.workload_name].append(part.label)
    workloads: defaultdict[str, list[str]] = defaultdict(list)
    for workload, own in labels.items():
        workloads[", ".join(own)].append(workload)
    return "; ".join(f"{own} ({', '.join(names)})" for own, names in workloads.items()) or "none"
