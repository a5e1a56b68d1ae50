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
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.plan import InvalidPlan, fault_names
from jepsen_lite.report.folder import read_run
from jepsen_lite.report.page import FILE
from jepsen_lite.report.summary import MEANINGS
from jepsen_lite.report.untested import as_lines, describe_missing_faults
from jepsen_lite.result import RunResult
from jepsen_lite.run import Run
from jepsen_lite.run.target_run import TargetRun
from jepsen_lite.support import folders
from jepsen_lite.support.values import printable
from jepsen_lite.target import Target
from jepsen_lite.user_code.added_names import (
    added,
)
from jepsen_lite.verdict import Verdict

SHORT_SHARE: Final = 1 / 3
"""The share of the time limit for a first look, and for a part with an added fault."""

LOOK: Final = "first look"
LOOK_SECONDS_MIN: Final = 10.0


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
    _left_out: list[str] = field(default_factory=list, init=False)

    def run(self, first: Run[Any]) -> RunResult:
        """Perform *first* and the other parts. Return the worst result, with a joint summary."""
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
                    self._left_out.append("Any later parts were skipped; --keep-going runs them.")
                    break
        return self._combined(was_stopped=False)

    def _parts(self, first: Run[Any]) -> Iterator[tuple[str, str, Run[Any]]]:
        """Yield the name of each part, its round and its run. Short rounds come early.

        A round is `LOOK`, an added fault, or "" for the usual faults.
        """
        given = self.new_run.keywords
        usual = fault_names(self.target.faults if given["faults"] is None else given["faults"])
        extra = [one for one in added(self.target).thorough_faults if one not in usual]
        if isinstance(first, TargetRun) and first.plan.skipped:
            usual = first.plan.faults
        short = max(SHORT_SHARE * given["time_limit"], min(1, given["time_limit"]))
        rounds = ["", *extra]
        is_long = short >= LOOK_SECONDS_MIN and usual != ("none",)
        if is_long and isinstance(first, TargetRun) and not given["keep_going"]:
            rounds = [LOOK, *extra[:1], "", *extra[1:]]
        for fault in rounds:
            for index, workload in enumerate(self._workloads(first)):
                create = partial(self.new_run, seed=first.seed, workload=workload)
                if fault in extra:
                    try:
                        run = create(faults=fault, time_limit=short)
                    except (FaultUnavailable, InvalidPlan) as error:
                        self._leave_out(fault, str(error))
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
        yield chosen or self.target.workload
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
            self._leave_out(fault, str(error))
            return None
        is_inconclusive = not (result.passed or _shows_harm(result) or run.was_stopped())
        if is_inconclusive and (reason := run.obstacle()):
            self._leave_out(fault, reason)
            return None
        return result

    def _leave_out(self, fault: str, reason: str) -> None:
        start = f"The fault {fault} was left out"
        if not any(one.startswith(start) for one in self._left_out):
            first_line = reason.partition("\n")[0].rstrip(".")
            self._left_out.append(f"{start}: {first_line}.")

    def _evidence(self) -> Iterator[str]:
        for (name, _), result in self._results.items():
            yield from ("", f"{name}:")
            shown = (result.checks[0], *(one for one in result.checks if one.name == "sensitivity"))
            yield from (printable(f"  {one}") for one in shown)

    def _untested(self) -> tuple[str, ...]:
        """Describe what the parts left out, as if they were one run.

        A part with an added fault has few other faults, so only its remarks on that one count.
        """
        faults: list[FaultRecord] = []
        sentences: list[str] = []
        for (_, fault), result in self._results.items():
            data = read_run(result.folder)
            faults += data.faults
            sentences += (one for one in data.results.untested if fault in one)
        return (*dict.fromkeys(sentences), *describe_missing_faults(faults))

    def _combined(self, *, was_stopped: bool) -> RunResult:
        parts = tuple(self._results.values())
        worst = max(parts, key=lambda one: one.verdict.gravity)
        verdict, headline = worst.verdict, worst.headline
        if worst.passed and was_stopped:
            verdict, headline = Verdict.UNKNOWN, "The test was stopped before its last part."
        elif worst.passed:
            headline = "Every part passed."
        untested = (*self._untested(), *self._left_out)
        width = max(len(name) for name, _ in self._rows)
        rows = [f"  {name:{width}}  {outcome}".rstrip() for name, outcome in self._rows]
        ending = (
            *("", "parts:", *rows),
            *(f"not tested: {line}" for line in as_lines(untested)),
            f"verdict: {verdict.value}, {MEANINGS[verdict]}",
        )
        details = [headline, *self._evidence()] if worst.passed else worst.summary.splitlines()
        details = [line for line in details if not line.startswith(("not tested: ", "verdict: "))]
        return replace(
            worst,
            verdict=verdict,
            headline=headline,
            findings=tuple(finding for one in parts for finding in one.findings),
            untested=untested,
            summary="\n".join((*details, *map(printable, ending))),
            parts=parts,
        )


def _shows_harm(result: RunResult) -> bool:
    """Return whether the system failed in a run, which is more than a lack of evidence."""
    failed = {one.name for one in result.checks if one.valid is not Verdict.TRUE}
    is_down = bool(failed & {"alive", "recovery", "final"}) and "disks" not in failed
    return is_down or result.verdict is Verdict.FALSE
