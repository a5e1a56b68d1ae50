"""`--thorough`: run every workload that the client supports, under more faults, for one verdict.

Each combination is a run of its own, called a part. In a single run, a clock jump would excuse a
node that does not come back, and a call that the disks cannot model would void every finding.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

from jepsen_lite.errors import FaultUnavailable, TargetError
from jepsen_lite.nemeses import kinds_named
from jepsen_lite.nemeses.machine import beyond_the_machine
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import closing, headline_of, untested_sentences
from jepsen_lite.plan import InvalidPlan, fault_names
from jepsen_lite.report.page import FILE
from jepsen_lite.run import Run
from jepsen_lite.run.chaos_run import ChaosRun
from jepsen_lite.run.result import RunResult
from jepsen_lite.support import folders
from jepsen_lite.support.values import printable
from jepsen_lite.target import Target
from jepsen_lite.user_code.added_names import (
    added,
)

SHORT_SHARE: Final = 1 / 3
"""The share of the time limit for a first look, and for a part with an added fault."""

LOOK: Final = "first look"
LOOK_SECONDS_MIN: Final = 10.0

_SKIPPED: Final = Gap(
    GapCode.NOT_SELECTED,
    "any later parts",
    "they were skipped after the violation",
    "use --keep-going to run them",
)
_STOPPED: Final = Gap(GapCode.STOPPED, "later parts", "it was stopped before its last part")


@dataclass
class Thorough:
    """A thorough test of *target*.

    *new_run* has the user's arguments, and creates a part. *perform* executes and checks one.
    """

    target: Target
    new_run: partial[Run[Any]]
    perform: Callable[[Run[Any]], RunResult]
    _results: dict[tuple[str, str], RunResult] = field(default_factory=dict, init=False)
    _rows: list[tuple[str, str]] = field(default_factory=list, init=False)
    _left_out: dict[str, Gap] = field(default_factory=dict, init=False)
    _initial_gaps: tuple[Gap, ...] = field(default=(), init=False)

    def run(self, first: Run[Any]) -> RunResult:
        """Perform *first* and the other parts. Return the worst result, with a joint summary."""
        self._initial_gaps = tuple(first.gaps)  # They hold even if *first* is only a first look.
        with ExitStack() as kept:  # A later part must not prune the folder of an earlier one.
            for name, fault, run in self._parts(first):
                result = self._perform_part(fault, run)
                outcome = "nothing found" if fault == LOOK else "left out"
                if result is not None:
                    outcome = f"{result.verdict.value:8} {result.folder / FILE}"
                self._rows.append((name, outcome))
                if result is not None:
                    self._results[name, fault] = result
                    kept.enter_context(folders.in_use(result.folder))
                if run.was_stopped():
                    return self._combined(was_stopped=True)
                has_failed = result is not None and result.verdict is Verdict.FALSE
                if has_failed and not self.new_run.keywords["keep_going"]:
                    self._left_out[""] = _SKIPPED
                    break
        return self._combined(was_stopped=False)

    def _parts(self, first: Run[Any]) -> Iterator[tuple[str, str, Run[Any]]]:
        """Yield the name of each part, its round and its run. Short rounds come early.

        A round is `LOOK`, an added fault, or "" for the usual faults.
        """
        given = self.new_run.keywords
        usual = fault_names(self.target.faults if given["faults"] is None else given["faults"])
        # A default fault that was skipped for lack of FUSE is traced in a part of its own.
        covered = set(usual) - {gap.subject for gap in first.gaps if _is_beyond_machine(gap)}
        extra = [name for name in added(self.target).thorough_faults if name not in covered]
        if isinstance(first, ChaosRun):
            usual = first.fault_names
        short = max(SHORT_SHARE * given["time_limit"], min(1, given["time_limit"]))
        rounds = ["", *extra]
        is_long = short >= LOOK_SECONDS_MIN and usual != ("none",)
        if is_long and isinstance(first, ChaosRun) and not given["keep_going"]:
            rounds = [LOOK, *extra[:1], "", *extra[1:]]
        for fault in rounds:
            for index, workload in enumerate(self._workloads(first)):
                create = partial(self.new_run, seed=first.seed, workload=workload)
                if fault in extra:
                    try:
                        run = create(faults=fault, time_limit=short)
                    except (FaultUnavailable, InvalidPlan) as error:
                        self._leave_out(fault, self._why_refused(fault, error))
                        continue
                else:
                    run = create() if index or fault != rounds[0] else first
                if index:  # The invariants were written for the operations of the first workload.
                    run.invariants = ()
                if fault == LOOK:
                    run.look_seconds = short
                    run.heading = f"a first look of {short:.0f} s: {run.heading}"
                name = getattr(workload, "name", workload)
                yield f"{name}, {fault or 'faults ' + ','.join(usual)}", fault, run

    def _workloads(self, first: Run[Any]) -> Iterator[Any]:
        """Yield the workloads. The later ones are known only once *first* has been performed."""
        chosen = self.new_run.keywords["workload"]
        usual = self.target.workload
        if isinstance(first, ChaosRun) and isinstance(usual, str):
            usual = first.workload  # The target may have chosen another one for these faults.
        yield chosen or usual
        if not chosen:
            yield from first.other_workloads()

    def _perform_part(self, fault: str, run: Run[Any]) -> RunResult | None:
        """Return the result of *run*, or None if it does not count towards the verdict."""
        if fault not in {"", LOOK}:
            return self._perform_optional(fault, run)
        result = self.perform(run)
        if fault == LOOK and not (_shows_harm(result) or run.was_stopped()):
            folders.remove_data(result.folder)
            return None
        return result

    def _perform_optional(self, fault: str, run: Run[Any]) -> RunResult | None:
        """Return the result of *run*, or None if the machine or the system does not allow it."""
        run.is_optional = True
        try:
            result = self.perform(run)
        except TargetError as error:
            if run.has_started():  # Otherwise, only what the fault needs can be to blame.
                raise
            self._leave_out(fault, self._why_refused(fault, error))
            return None
        is_inconclusive = not (result.passed or _shows_harm(result) or run.was_stopped())
        if is_inconclusive and (obstacle := run.obstacle()):
            self._leave_out(fault, obstacle)
            return None
        return result

    def _why_refused(self, fault: str, error: Exception) -> Gap:
        """Return the gap for an added *fault* with which a part could not even start."""
        kinds = kinds_named([fault], self.target)
        for gap in beyond_the_machine(kinds, kinds, kinds).values():
            return gap
        is_machine = isinstance(error, FaultUnavailable)
        return Gap(
            GapCode.MACHINE_CANNOT if is_machine else GapCode.OUT_OF_REACH, fault, str(error)
        )

    def _leave_out(self, fault: str, why: Gap) -> None:
        """Leave out an added *fault*. What has voided its own part only narrows the whole test."""
        code = GapCode.OUT_OF_REACH if why.effect is GapEffect.VOIDS else why.code
        gap = replace(why, code=code, subject=fault)
        self._left_out[fault] = in_order((self._left_out.get(fault, gap), gap))[0]

    def _evidence(self) -> Iterator[str]:
        for (name, _), result in self._results.items():
            yield from ("", f"{name}:")
            shown = (result.checks[0], *(one for one in result.checks if one.name == "sensitivity"))
            yield from (printable(f"  {one}") for one in shown)

    def _gaps(self) -> Iterator[Gap]:
        """Yield the gaps of the parts, as if they were one run.

        A part with an added fault lacks the usual ones, and the other parts lack the added fault.
        """
        rounds = {*self._left_out, *(fault for _, fault in self._results)}

        def still_holds(gap: Gap) -> bool:
            return not (_is_beyond_machine(gap) and gap.subject in rounds)

        yield from filter(still_holds, self._initial_gaps)
        for (_, fault), result in self._results.items():
            for gap in filter(still_holds, result.gaps):
                is_about_choice = gap.code in {GapCode.NOT_SELECTED, GapCode.NO_FAILOVER}
                if not (is_about_choice and (fault not in {"", LOOK} or gap.subject in rounds)):
                    yield gap
        yield from self._left_out.values()

    def _combined(self, *, was_stopped: bool) -> RunResult:
        parts = tuple(self._results.values())
        worst = max(parts, key=_gravity)
        gaps = in_order((*self._gaps(), *[_STOPPED] * was_stopped))
        if worst.verdict is Verdict.FALSE:
            gaps = tuple(gap for gap in gaps if gap.code is not GapCode.PLANT_MISSED)
        is_strict = self.new_run.keywords.get("fail_on_gaps", False)
        verdict, headline = worst.verdict.with_gaps(gaps, fail_on_gaps=is_strict), worst.headline
        details = [worst.summary.removesuffix(closing(worst.verdict, worst.gaps)).rstrip()]
        if worst.passed:
            headline = headline_of(verdict, gaps, passed="Every part passed.", test="The test")
            details = [printable(headline), *self._evidence()]
        width = max(len(name) for name, _ in self._rows)
        rows = [printable(f"  {name:{width}}  {outcome}") for name, outcome in self._rows]
        return replace(
            worst,
            verdict=verdict,
            headline=headline,
            findings=tuple(finding for one in parts for finding in one.findings),
            gaps=gaps,
            untested=untested_sentences(gaps),
            summary="\n".join((*details, "", "parts:", *rows, "", closing(verdict, gaps))),
            parts=parts,
        )


def _is_beyond_machine(gap: Gap) -> bool:
    return gap.code is GapCode.MACHINE_CANNOT


def _gravity(result: RunResult) -> tuple[int, bool]:
    """Rank a part that is void above one that is unknown only because of `--fail-on-gaps`."""
    is_void = result.verdict is Verdict.UNKNOWN and with_effect(result.gaps, GapEffect.VOIDS)
    return result.verdict.gravity, bool(is_void)


def _shows_harm(result: RunResult) -> bool:
    """Return whether the system failed in a run, which is more than a lack of evidence."""
    failed = {one.name for one in result.checks if one.valid is not Verdict.TRUE}
    is_down = bool(failed & {"alive", "recovery", "final"}) and "disks" not in failed
    return is_down or result.verdict is Verdict.FALSE
