"""Combine the results of the parts of a thorough test into one verdict."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from jepsen_lite.errors import FaultUnavailable, TargetError
from jepsen_lite.nemeses import kinds_named
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.nemeses.machine import beyond_the_machine
from jepsen_lite.nemeses.messages.coverage import gaps_of_shares
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, read_sweep
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.outcome.summary import Line, Summary
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import headline_of, untested_sentences
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.report.page import FILE
from jepsen_lite.run.result import RunResult
from jepsen_lite.run.thorough.execution import Ending
from jepsen_lite.run.thorough.part import Part, Trials
from jepsen_lite.run.thorough.summary import advice_on_added, evidence, list_parts
from jepsen_lite.run_checks.record import FAULTS
from jepsen_lite.target import Target
from jepsen_lite.user_code.roles import node_roles

LEFT_OUT: Final = "left out"

_OF_CHOICE: Final = frozenset({GapCode.NOT_SELECTED, GapCode.NO_FAILOVER})
"""The gaps that follow from a part's choice of faults, so that another part may fill them."""


class Tally:
    """The results of a test of *target* so far. *gaps* were known before it began."""

    def __init__(self, target: Target, gaps: Iterable[Gap], *, fail_on_gaps: bool) -> None:
        self._target, self._initial_gaps, self._fail_on_gaps = target, tuple(gaps), fail_on_gaps
        self.outcomes: dict[Part, str] = {}
        """A word or two for each part that has ended."""
        self._results: dict[Part, RunResult] = {}
        self._left_out: dict[Part, Gap] = {}
        self._without_effect: dict[Part, RunResult] = {}

    def add(self, part: Part, ending: Ending) -> None:
        """Record how *part* ended. Raise its error, unless only an added fault can be to blame."""
        result, error, fault = ending.result, ending.error, part.added_fault
        must_count = result is not None and (ending.was_stopped or _shows_harm(result))
        outcome = LEFT_OUT
        if error is not None:
            if ending.has_started or not (fault and isinstance(error, TargetError | InvalidPlan)):
                raise error
            self._leave_out(part, self._why_refused(fault, error))
        elif result is None:
            outcome = "stopped"
        elif fault and ending.obstacle and not (must_count or result.passed):
            self._leave_out(part, ending.obstacle)
        elif fault and _lacks_only_effect(result) and not must_count:
            if gap := _inapplicable(fault, result):
                self._leave_out(part, gap)
            else:
                self._without_effect[part], outcome = result, "passed in part"
        else:
            self._results[part], outcome = result, result.verdict.value
        self.outcomes[part] = outcome

    def has_failed(self) -> bool:
        """Return whether a part is false or void, so that the test can no longer pass."""
        return any(one.verdict is Verdict.FALSE or _is_void(one) for one in self._results.values())

    def has_violation(self) -> bool:
        """Return whether a part is false, and not only because of one of the `fatal_faults`."""
        return any(_is_violation(*item) for item in self._results.items())

    def has_exact_violation(self) -> bool:
        """Return whether such a part also names the message at which it failed."""
        items = self._results.items()
        return any(_is_violation(part, one) and names_message(one.folder) for part, one in items)

    def fatal_faults(self) -> set[str]:
        """Return the added faults after which the system did not come back.

        That is a finding, but often one about a database that asks for a repair. The application
        on top of it still deserves the other parts.
        """
        return {part.added_fault for part, one in self._results.items() if _is_fatal(part, one)}

    def combined(
        self, order: Sequence[Part], more_gaps: Sequence[Gap], notes: Sequence[str]
    ) -> RunResult | None:
        """Return the worst result with a joint summary and *notes*, or None without results."""
        results = {part: self._results[part] for part in order if part in self._results}
        if not results:
            return None
        worst_part, worst = max(results.items(), key=lambda item: _gravity(*item))
        gaps = in_order((*self._gaps(order), *more_gaps))
        if worst.verdict is Verdict.FALSE:
            gaps = tuple(gap for gap in gaps if gap.code is not GapCode.PLANT_MISSED)
        verdict = worst.verdict.with_gaps(gaps, fail_on_gaps=self._fail_on_gaps)
        headline = worst.headline
        labels = NodeLabels([role.name for role in node_roles(self._target)])
        own = worst.outline or Summary(headline, (), worst.gaps, worst.verdict)
        first, body = own.headline, list(own.body)
        if worst.passed:
            headline = headline_of(verdict, gaps, passed="Every part passed.", test="The test")
            first = labels.in_text(headline)
            body = [
                one._replace(text=labels.in_text(one.text)) for one in evidence(results, more_gaps)
            ]
        harmful = self.fatal_faults()
        is_added = worst.verdict is Verdict.FALSE and worst_part.added_fault and _had_faults(worst)
        if is_added:  # The advice then takes the row that would name the part.
            harmful.add(worst_part.added_fault)
        body += map(advice_on_added, sorted(harmful))
        outcomes = {part: self.outcomes[part] for part in order if part in self.outcomes}
        body += list_parts(outcomes, results, worst, names_worst=not is_added)
        body += map(Line, notes)
        summary = Summary(first, tuple(body), labels.in_gaps(gaps), verdict)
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

    def _why_refused(self, fault: str, error: Exception) -> Gap:
        """Return the gap for an added *fault* with which a part could not even start."""
        kinds = kinds_named([fault], self._target)
        for gap in beyond_the_machine(kinds, kinds, kinds).values():
            return gap
        is_machine = isinstance(error, FaultUnavailable)
        return Gap(
            GapCode.MACHINE_CANNOT if is_machine else GapCode.OUT_OF_REACH, fault, str(error)
        )

    def _leave_out(self, part: Part, why: Gap) -> None:
        """Leave out an added fault. What has voided its own *part* only narrows the whole test."""
        keeps_code = why.effect is GapEffect.NARROWS or why.code is GapCode.NOT_APPLICABLE
        code = why.code if keeps_code else GapCode.OUT_OF_REACH
        self._left_out[part] = replace(why, code=code, subject=part.added_fault)

    def _gaps(self, planned: Sequence[Part]) -> Iterator[Gap]:
        """Yield the gaps of the parts, as if they were one run.

        A part with an added fault lacks the usual ones, and the other parts lack the added fault.
        """
        added = {EVERY_MESSAGE, *(fault for part in planned for fault in part.added_faults)}

        def still_holds(gap: Gap) -> bool:
            return not (gap.code is GapCode.MACHINE_CANNOT and gap.subject in added)

        yield from filter(still_holds, self._initial_gaps)
        usual = {
            part: result
            for part, result in self._results.items()
            if not (part.added_fault or part.is_sample)
        }
        for part, result in self._results.items():
            alike = [one for other, one in usual.items() if other.workload == part.workload]
            for gap in filter(still_holds, result.gaps):
                is_unfilled = part in usual and all(gap in one.gaps for one in alike)
                if gap.code not in _OF_CHOICE or (is_unfilled and gap.subject not in added):
                    yield gap
        for part, result in self._without_effect.items():
            yield from _narrowed(part, result)
        for workload in dict.fromkeys(part.workload for part in planned):
            yield from self._sweep_gaps(workload)
        tested = {part.added_fault for part in self._results}
        for part, gap in self._left_out.items():
            only = f" with {part.workload_name}" if part.added_fault in tested else ""
            if part.trials is not Trials.HELPING:  # `_sweep_gaps` has what that one left undone.
                yield replace(gap, subject=gap.subject + only)

    def _sweep_gaps(self, workload: object) -> Iterator[Gap]:
        """Yield the trials that no part has performed, unless the sweep has failed anyway."""
        ended = self._results | self._without_effect
        shares = {part: ended[part] for part in ended if part.trials and part.workload == workload}
        if not shares or any(map(_shows_harm, shares.values())):
            return
        part = next(iter(shares))
        subject = f"{EVERY_MESSAGE} with {part.workload_name}"
        for gap in gaps_of_shares((result.folder for result in shares.values()), subject):
            if part.is_sample and gap.code is GapCode.OVER_BUDGET:
                yield Gap(GapCode.SAMPLED, subject, gap.reason, "choose it with --workload")
            else:
                yield gap


def _lacks_only_effect(result: RunResult) -> bool:
    return {gap.code for gap in with_effect(result.gaps, GapEffect.VOIDS)} == {GapCode.NO_EFFECT}


def _inapplicable(fault: str, result: RunResult) -> Gap | None:
    """Return the gap of *result* by which *fault* does not apply to the system, if there is one."""
    gaps = (gap for gap in result.gaps if gap.code is GapCode.NOT_APPLICABLE)
    return next((gap for gap in gaps if gap.subject == fault), None)


def _narrowed(part: Part, result: RunResult) -> Iterator[Gap]:
    """Yield the gaps of a *part* that is void only because an added fault had no effect."""
    for gap in result.gaps:
        if gap.code is not GapCode.NO_EFFECT:
            if gap.code not in _OF_CHOICE:
                yield gap
        elif part.trials is not Trials.HELPING:
            subject = f"{part.added_fault} with {part.workload_name}"
            remedy = f"look at the table of faults in {result.folder / FILE}"
            yield Gap(GapCode.OUT_OF_REACH, subject, gap.reason, remedy)


def _is_fatal(part: Part, result: RunResult) -> bool:
    kinds = {finding.kind for finding in result.findings}
    return bool(part.added_fault) and kinds - {"crash"} == {"no-recovery"}


def _is_violation(part: Part, result: RunResult) -> bool:
    return result.verdict is Verdict.FALSE and not _is_fatal(part, result)


def _is_void(result: RunResult) -> bool:
    """Return whether *result* is unknown for another reason than `--fail-on-gaps`."""
    return result.verdict is Verdict.UNKNOWN and bool(with_effect(result.gaps, GapEffect.VOIDS))


def _gravity(part: Part, result: RunResult) -> tuple[int, ...]:
    """Rank the worst result highest. Of two findings, that is the more exact one."""
    is_proven = any(finding.operations for finding in result.findings)
    exactness = names_message(result.folder), is_proven
    return result.verdict.gravity, _is_violation(part, result), _is_void(result), *exactness


def names_message(folder: Path) -> bool:
    """Return whether the run in *folder*, which may still be going on, has failed at a trial."""
    with suppress(ValueError):  # It is being written.
        sweep = read_sweep(folder)
        return bool(sweep and sweep.culprit and sweep.confirmed is not False)
    return False


def _had_faults(result: RunResult) -> bool:
    return any(map(read_faults, result.folder.glob(FAULTS)))


def _shows_harm(result: RunResult) -> bool:
    """Return whether the system failed in a run, which is more than a lack of evidence."""
    failed = {one.name for one in result.checks if one.valid is not Verdict.TRUE}
    is_down = bool(failed & {"alive", "recovery", "final"}) and "disks" not in failed
    return is_down or result.verdict is Verdict.FALSE
