"""Implements `spec mutants`, which checks that the right invariant catches each mutant."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from dataclasses import dataclass, field

from huffleraft.cli.common.exits import fail
from huffleraft.cli.common.output import Output, ShowProgress, print_json
from huffleraft.cli.spec.check import (
    FAILED,
    NO_VERDICT,
    Failure,
    Request,
    exit_unless_passed,
    failure_of,
    failures_as_exits,
    open_specification,
    print_counterexample,
    run_parallel,
    select,
    up_to_size,
)
from huffleraft.spec.model import Model
from huffleraft.spec.mutants import Mutant, one_for_each_invariant, read_mutants
from huffleraft.spec.report import Report, Verdict
from huffleraft.spec.specification import Specification
from huffleraft.spec.tlc import Checker

_HEAD = f"{'mutant':<36} {'rule':<8} {'states':>9} {'CPU':>8}"


@dataclass(frozen=True, slots=True)
class MutantResult:
    """The result for one mutant. *failure* is None if the mutant behaved as expected."""

    mutant: Mutant
    report: Report
    failure: Failure | None


def check_mutants(
    request: Request, name: str | None, *, most: int | None, quick: bool, checked: bool
) -> None:
    """Run TLC on the mutant *name*, or on all mutants if *name* is None.

    *checked* means that the unmodified models are known to pass with their default bounds. A mutant
    that uses the default bounds then needs no control run. *quick* keeps only one mutant for each
    invariant.
    """
    with failures_as_exits():
        specification = open_specification(request)
        models, recorded = specification.models(), specification.counts()
        known = read_mutants(specification)
        chosen = up_to_size(
            request, select(known, name, "mutant"), lambda one: known[one].model, recorded, most
        )
        if quick and not (chosen := one_for_each_invariant(chosen, recorded)):
            fail(NO_VERDICT, "nothing was checked, because --quick skips harmless changes; omit it")
        for mutant in chosen.values():  # report an outdated patch before running TLC
            mutant.changed(models)
        checks = _MutantChecks(
            models, request.seconds, name_actions=name is not None, checked=checked
        )
        heading = _HEAD if request.output is Output.TABLE else ""
        results = []
        for _, one in run_parallel(request.jobs, chosen, checks.run, heading):
            results.append(one)
            _print_line(request, one)
            if name is not None and request.output is Output.TABLE:
                print_counterexample(one.mutant.name, one.mutant.changed(models), one.report)
        _conclude(request, specification, results)


@dataclass(slots=True)
class _MutantChecks:
    """Runs TLC on mutants, and on the unmodified specification as a control.

    The control run must pass, which shows that the mutation caused the violation. Mutants with the
    same model and constants share one control run.
    """

    models: Mapping[str, Model]
    seconds: float | None
    name_actions: bool
    """Whether to label each step of a counterexample with its action, for printing."""
    checked: bool
    """Whether the unmodified models are known to pass with their default bounds."""
    _baselines: dict[object, Failure | None] = field(default_factory=dict)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def run(self, checker: Checker, mutant: Mutant, show: ShowProgress) -> MutantResult:
        show("mutated")
        model = mutant.changed(self.models)
        report = checker.check(model, seconds=self.seconds)
        if self.name_actions:
            report = checker.name_actions(model, report)
        failure = None
        if why := mutant.failure(report):
            is_decided = report.verdict in (Verdict.CLEAN, Verdict.VIOLATED)
            failure = Failure(why, FAILED if is_decided else NO_VERDICT)
        elif mutant.constants or not self.checked:
            show("unmodified")
            failure = self._check_baseline(checker, mutant)
        return MutantResult(mutant, report, failure)

    def _check_baseline(self, checker: Checker, mutant: Mutant) -> Failure | None:
        """Run TLC on the unmodified specification, using the bounds of *mutant*.

        Return the failure, or None if the specification passes.
        """
        with self._lock:  # so that mutants with the same bounds share one check
            if mutant.bound not in self._baselines:
                model = mutant.sound(self.models)
                failure = failure_of(model, checker.check(model, seconds=self.seconds))
                self._baselines[mutant.bound] = failure and Failure(
                    f"even without the change: {failure.text}", failure.code
                )
            return self._baselines[mutant.bound]


def _print_line(request: Request, one: MutantResult) -> None:
    if request.output is not Output.TABLE:
        return
    mutant, report = one.mutant, one.report
    outcome = f"killed by {mutant.kills}" if mutant.kills else "harmless, as expected"
    print(
        f"{mutant.name:<36} {mutant.rule:<8} {report.counts.distinct:>9,} "
        f"{report.cpu_seconds:>6.1f} s  {one.failure.text if one.failure else outcome}",
        flush=True,
    )


def _conclude(request: Request, specification: Specification, results: list[MutantResult]) -> None:
    failures = []
    for code, what in ((FAILED, "did not behave as expected"), (NO_VERDICT, "have no verdict")):
        if named := [
            one.mutant.name for one in results if one.failure and one.failure.code == code
        ]:
            text = f"{len(named)} of {len(results)} mutants {what}: {', '.join(named)}"
            failures.append(Failure(text, code))
    if request.output is not Output.TABLE:
        folder, mutants = str(specification.folder), [_to_json(one) for one in results]
        print_json({"specification": folder, "sound": not failures, "mutants": mutants})
    exit_unless_passed(request, failures)


def _to_json(one: MutantResult) -> dict[str, object]:
    return {
        "name": one.mutant.name,
        "rule": one.mutant.rule,
        "model": one.mutant.model,
        "expected": one.mutant.kills,
        "found": one.report.broken_rule,
        "failure": one.failure and one.failure.text,
        "distinct": one.report.counts.distinct,
        "cpu_seconds": round(one.report.cpu_seconds, 1),
    }
