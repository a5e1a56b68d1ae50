"""Combine the results of the parts of a thorough test into one verdict.

The test gets the verdict of its worst part, and the gaps of all parts, except those that another
part has filled. An *added fault* is one that `--thorough` chose, and the user did not. If it cannot
be tested, the verdict does not become unknown: the test can still pass in part.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.nemeses.machine import beyond_the_machine
from jepsen_lite.nemeses.messages.coverage import gaps_of_shares
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, read_sweep
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, in_order
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.outcome.summary import Line, Summary
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import headline_of, untested_sentences
from jepsen_lite.report.page import FILE
from jepsen_lite.run.result import RunResult
from jepsen_lite.run.thorough.execution import Completion
from jepsen_lite.run.thorough.outcomes import (
    could_not_start,
    did_not_come_back,
    had_no_effect,
    is_inconclusive,
    is_violation,
    shows_harm,
    why_left_out,
)
from jepsen_lite.run.thorough.part import Part, Trials
from jepsen_lite.run.thorough.summary import advice_on_added, evidence, list_parts
from jepsen_lite.run_checks.record import FAULTS
from jepsen_lite.target import Target
from jepsen_lite.user_code.roles import node_roles

LEFT_OUT: Final = "left out"
_STOPPED: Final = "stopped"
_PASSED_IN_PART: Final = "passed in part"

_SELECTION_GAPS: Final = frozenset({GapCode.NOT_SELECTED, GapCode.NO_FAILOVER})
"""The gaps that come from the faults selected for a part. Another part may fill them."""


class Tally:
    """The results so far of a thorough test of *target*. *gaps* were known before it began."""

    def __init__(self, target: Target, gaps: Iterable[Gap], *, fail_on_gaps: bool) -> None:
        self._target = target
        self._initial_gaps = tuple(gaps)
        self._fail_on_gaps = fail_on_gaps
        self.outcomes: dict[Part, str] = {}
        """The outcome of each part that has ended, as the output shows it."""
        self._results: dict[Part, RunResult] = {}
        """The parts whose verdicts count towards that of the test."""
        self._left_out: dict[Part, Gap] = {}
        """The parts whose added fault could not be tested, each with the reason."""
        self._without_effect: dict[Part, RunResult] = {}
        """The parts whose added fault had no effect. Their gaps count, but not their verdicts."""

    def add(self, part: Part, completion: Completion) -> None:
        """Record how *part* ended. The module `outcomes` has a table of the cases.

        If the part raised an error that its added fault does not explain, raise that error.
        """
        if completion.error is not None:
            self._add_error(part, completion, completion.error)
        elif completion.result is not None:
            self._add_result(part, completion, completion.result)
        else:
            self.outcomes[part] = _STOPPED

    def has_failed(self) -> bool:
        """Return whether a part is false or inconclusive, so that the test can no longer pass."""
        results = self._results.values()
        return any(one.verdict is Verdict.FALSE or is_inconclusive(one) for one in results)

    def has_violation(self) -> bool:
        """Return whether a part is false, and not only because an added fault left it down."""
        return any(is_violation(part, result) for part, result in self._results.items())

    def has_exact_violation(self) -> bool:
        """Return whether a part has a violation, and names the message at which it happened."""
        items = self._results.items()
        return any(is_violation(part, one) and names_message(one.folder) for part, one in items)

    def fatal_faults(self) -> set[str]:
        """Return the added faults from which the system did not recover."""
        items = self._results.items()
        return {part.added_fault for part, result in items if did_not_come_back(part, result)}

    def combined(
        self, order: Sequence[Part], more_gaps: Sequence[Gap], notes: Sequence[str]
    ) -> RunResult | None:
        """Return the result of the whole test, or None if no part has a verdict that counts.

        It is the result of the worst part, with the findings and the gaps of all parts. *order* has
        all planned parts, *more_gaps* belong to none of them, and *notes* end the summary.
        """
        results = {part: self._results[part] for part in order if part in self._results}
        if not results:
            return None
        worst_part = max(results, key=lambda part: _seriousness(part, results[part]))
        worst = results[worst_part]

        gaps = in_order((*self._gaps(order), *more_gaps))
        if worst.verdict is Verdict.FALSE:  # One part is enough to catch a planted bug.
            gaps = tuple(gap for gap in gaps if gap.code is not GapCode.PLANT_MISSED)
        verdict = worst.verdict.with_gaps(gaps, fail_on_gaps=self._fail_on_gaps)

        labels = NodeLabels([role.name for role in node_roles(self._target)])
        if worst.passed:
            headline = headline_of(verdict, gaps, passed="Every part passed.", test="The test")
            first_line = labels.in_text(headline)
            lines = evidence(results, more_gaps)
            body = [line._replace(text=labels.in_text(line.text)) for line in lines]
        else:
            headline = worst.headline
            outline = worst.outline or Summary(headline, (), worst.gaps, worst.verdict)
            first_line, body = outline.headline, list(outline.body)
        body += self._describe_parts(order, results, worst_part)
        body += map(Line, notes)
        summary = Summary(first_line, tuple(body), labels.in_gaps(gaps), verdict)

        return replace(
            worst,
            verdict=verdict,
            headline=headline,
            findings=tuple(finding for one in results.values() for finding in one.findings),
            gaps=gaps,
            untested=untested_sentences(gaps),
            summary=summary.text(),
            outline=summary,
            parts=tuple(results.values()),
        )

    def _add_error(self, part: Part, completion: Completion, error: Exception) -> None:
        """Leave *part* out if its added fault may have kept it from starting, or raise *error*."""
        if not could_not_start(part, completion):
            raise error
        self._leave_out(part, self._why_refused(part.added_fault, error))

    def _add_result(self, part: Part, completion: Completion, result: RunResult) -> None:
        """Count the verdict of *part*, unless its added fault was impossible or had no effect."""
        if gap := why_left_out(part, completion, result):
            self._leave_out(part, gap)
        elif had_no_effect(part, completion, result):
            self._without_effect[part] = result
            self.outcomes[part] = _PASSED_IN_PART
        else:
            self._results[part] = result
            self.outcomes[part] = result.verdict.value

    def _why_refused(self, fault: str, error: Exception) -> Gap:
        """Return the gap for an added *fault* with which a part could not start."""
        kinds = kinds_named([fault], self._target)
        if machine_gaps := beyond_the_machine(kinds, kinds, kinds):
            return next(iter(machine_gaps.values()))
        if isinstance(error, FaultUnavailable):
            return Gap(GapCode.MACHINE_CANNOT, fault, str(error))
        return Gap(GapCode.OUT_OF_REACH, fault, str(error))

    def _leave_out(self, part: Part, why: Gap) -> None:
        """Record that the added fault of *part* was not tested.

        If *why* would make the verdict unknown, it gets a code that allows a pass in part.
        """
        keeps_code = why.effect is GapEffect.NARROWS or why.code is GapCode.NOT_APPLICABLE
        code = why.code if keeps_code else GapCode.OUT_OF_REACH
        self._left_out[part] = replace(why, code=code, subject=part.added_fault)
        self.outcomes[part] = LEFT_OUT

    def _describe_parts(
        self, order: Sequence[Part], results: Mapping[Part, RunResult], worst_part: Part
    ) -> Iterator[Line]:
        """Yield how to leave out each added fault that led to a finding, then list the parts."""
        worst = results[worst_part]
        faults_with_findings = self.fatal_faults()
        blames_added_fault = _failed_under_added_fault(worst_part, worst)
        if blames_added_fault:
            faults_with_findings.add(worst_part.added_fault)
        yield from map(advice_on_added, sorted(faults_with_findings))
        outcomes = {part: self.outcomes[part] for part in order if part in self.outcomes}
        # Advice on the worst part's fault replaces the line that would name that part.
        yield from list_parts(outcomes, results, worst, names_worst=not blames_added_fault)

    def _gaps(self, planned: Sequence[Part]) -> Iterator[Gap]:
        """Yield the gaps of the parts, as if they were one run."""
        yield from self._gaps_of_results(planned)
        for part, result in self._without_effect.items():
            yield from _gaps_without_effect(part, result)
        for workload in dict.fromkeys(part.workload for part in planned):
            yield from self._gaps_of_sweep(workload)
        yield from self._gaps_of_left_out()

    def _gaps_of_results(self, planned: Sequence[Part]) -> Iterator[Gap]:
        """Yield the initial gaps and those of the parts that count, unless another part fills them.

        A part with an added fault lacks the usual ones, and the other parts lack the added fault.
        """
        added = {EVERY_MESSAGE, *(fault for part in planned for fault in part.added_faults)}

        def still_holds(gap: Gap) -> bool:
            # Only the part that adds a fault shows whether this machine can inject it.
            return not (gap.code is GapCode.MACHINE_CANNOT and gap.subject in added)

        yield from filter(still_holds, self._initial_gaps)
        for part, result in self._results.items():
            for gap in filter(still_holds, result.gaps):
                if gap.code not in _SELECTION_GAPS or self._is_unfilled(part, gap, added):
                    yield gap

    def _is_unfilled(self, part: Part, gap: Gap, added: Collection[str]) -> bool:
        """Return whether no other part makes up for a *gap* in the faults selected for *part*."""
        if not part.has_usual_faults or gap.subject in added:
            return False
        return all(
            gap in result.gaps
            for other, result in self._results.items()
            if other.has_usual_faults and other.workload == part.workload
        )

    def _gaps_of_sweep(self, workload: object) -> Iterator[Gap]:
        """Yield the gaps for the trials of `every-message` that no part with *workload* performed.

        Yield none if the system failed in one of those parts.
        """
        ended = self._results | self._without_effect
        shares = {part: ended[part] for part in ended if part.trials and part.workload == workload}
        if not shares or any(map(shows_harm, shares.values())):
            return
        part = next(iter(shares))
        subject = f"{EVERY_MESSAGE} with {part.workload_name}"
        for gap in gaps_of_shares((result.folder for result in shares.values()), subject):
            if part.is_sample and gap.code is GapCode.OVER_BUDGET:
                yield Gap(GapCode.SAMPLED, subject, gap.reason, "choose it with --workload")
            else:
                yield gap

    def _gaps_of_left_out(self) -> Iterator[Gap]:
        """Yield the reason for each part that was left out.

        If another part has tested the same fault, the gap names the workload that lacks it.
        """
        tested = {part.added_fault for part in self._results}
        for part, gap in self._left_out.items():
            if _only_helps_sweep(part):
                continue
            if part.added_fault in tested:
                yield replace(gap, subject=f"{gap.subject} with {part.workload_name}")
            else:
                yield gap


def _gaps_without_effect(part: Part, result: RunResult) -> Iterator[Gap]:
    """Yield the gaps of a *part* whose added fault had no effect.

    The gap that says so made the part unknown. It is replaced by one that allows a pass in part.
    """
    for gap in result.gaps:
        if gap.code in _SELECTION_GAPS:
            continue
        if gap.code is not GapCode.NO_EFFECT:
            yield gap
        elif not _only_helps_sweep(part):
            subject = f"{part.added_fault} with {part.workload_name}"
            remedy = f"look at the table of faults in {result.folder / FILE}"
            yield Gap(GapCode.OUT_OF_REACH, subject, gap.reason, remedy)


def _only_helps_sweep(part: Part) -> bool:
    """Return whether *part* only takes over trials of `every-message` to speed up another part.

    It needs no gap of its own, because `Tally._gaps_of_sweep` reports any trials that are missing.
    """
    return part.trials is Trials.HELPING


class _Seriousness(NamedTuple):
    """A sort key that puts the worst result last. Of two findings, the more exact one is worse."""

    verdict: int
    """0 for true, 1 for unknown and 2 for false."""
    is_violation: bool
    is_inconclusive: bool
    names_message: bool
    quotes_operations: bool


def _seriousness(part: Part, result: RunResult) -> _Seriousness:
    return _Seriousness(
        verdict=result.verdict.gravity,
        is_violation=is_violation(part, result),
        is_inconclusive=is_inconclusive(result),
        names_message=names_message(result.folder),
        quotes_operations=any(finding.operations for finding in result.findings),
    )


def names_message(folder: Path) -> bool:
    """Return whether the run in *folder* has found the message at which a fault breaks the system.

    The run may still be going on.
    """
    with suppress(ValueError):  # The run is still writing the file.
        sweep = read_sweep(folder)
        return bool(sweep and sweep.culprit and sweep.confirmed is not False)
    return False


def _failed_under_added_fault(part: Part, result: RunResult) -> bool:
    """Return whether *part* is false, has an added fault, and got as far as injecting a fault."""
    if result.verdict is not Verdict.FALSE or not part.added_fault:
        return False
    return any(map(read_faults, result.folder.glob(FAULTS)))
