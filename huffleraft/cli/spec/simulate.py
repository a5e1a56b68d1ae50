"""Implements `spec simulate`, which takes random walks through models."""

from __future__ import annotations

import secrets
from dataclasses import asdict, dataclass, replace
from functools import partial

from huffleraft.cli.common.exits import fail
from huffleraft.cli.common.output import Output, ShowProgress
from huffleraft.cli.spec.check import (
    NO_VERDICT,
    Failure,
    Request,
    conclude,
    failure_of,
    failures_as_exits,
    open_specification,
    run_models,
    select,
)
from huffleraft.spec.model import Model
from huffleraft.spec.mutants import read_mutants
from huffleraft.spec.report import Counts, Report, Verdict
from huffleraft.spec.tlc import Checker
from huffleraft.spec.walks import Occurrences, counting, failing_walk, occurrences


@dataclass(frozen=True, slots=True)
class Walks:
    """The number, length and seed of the random walks. If the seed is None, one is drawn.

    *up_to* allows further batches of *behaviours* walks while something has not occurred.
    """

    behaviours: int
    depth: int
    seed: int | None
    up_to: int | None = None

    def batches(self) -> list[int]:
        """Return the number of walks in each run of TLC that may be needed."""
        most = self.up_to or self.behaviours
        return [min(self.behaviours, most - taken) for taken in range(0, most, self.behaviours)]


def simulate_models(request: Request, name: str | None, walks: Walks, mutant: str | None) -> None:
    """Take random walks through the model *name*, or through all exhaustive models if it is None.

    A model that can only be simulated has no verdict until each action and situation has occurred.
    *mutant* is the name of a bug to plant first.
    """
    with failures_as_exits():
        specification = open_specification(request)
        models, simulations = specification.models(), specification.simulations()
        chosen = select(models if name is None else models | simulations, name, "model")
        if mutant is not None:
            bug = select(read_mutants(specification), mutant, "mutant")[mutant]
            chosen = {one: bug.applied_to(model) for one, model in chosen.items()}
        counted = name in simulations
        if walks.up_to is not None and not counted:
            fail(2, f"--up-to needs a model that is only simulated: {', '.join(simulations)}")
        if walks.up_to is not None and walks.up_to < walks.behaviours:
            fail(2, f"--up-to must be at least --behaviours, which is {walks.behaviours}")
        behaviours, depth = walks.behaviours, walks.depth
        seed = secrets.randbits(32) if walks.seed is None else walks.seed

        def walked(checker: Checker, model: Model, _: ShowProgress) -> Report:
            if counted:
                return _walk_and_count(checker, model, walks, seed, request.seconds)
            report = checker.simulate(
                model, behaviours=behaviours, depth=depth, seed=seed, seconds=request.seconds
            )
            return checker.name_actions(model, report)

        def failure(one: str, report: Report) -> Failure | None:
            missed = occurrences(chosen[one], report).missed if counted else []
            advice = f"never reaches {', '.join(missed)}; take more or longer walks"
            return failure_of(chosen[one], report) or (
                Failure(advice, NO_VERDICT) if missed else None
            )

        if request.output is Output.TABLE:
            number = f"{behaviours} to {walks.up_to}" if walks.up_to else behaviours
            print(f"{number} walks of at most {depth} states, --seed {seed}")
        reports, failures = run_models(request, chosen, walked, failure, "nothing found")
        counts = {
            one: occurrences(chosen[one], report)
            for one, report in reports.items()
            if counted and report.verdict in {Verdict.CLEAN, Verdict.UNFINISHED}
        }
        if request.output is Output.TABLE:
            for one in counts.values():
                _print_occurrences(one)
        details = {one: {"occurrences": asdict(found)} for one, found in counts.items()}
        conclude(request, specification, reports, failures, details)


def _walk_and_count(
    checker: Checker, model: Model, walks: Walks, seed: int, seconds: float | None
) -> Report:
    """Take batches of walks until everything has occurred, and return one report for them all.

    Each batch has the next seed. The limit of *seconds* is for all batches together.
    """
    total = Report(verdict=Verdict.CLEAN, counts=Counts(), seconds=0, cpu_seconds=0)
    for number, behaviours in enumerate(walks.batches()):
        simulate = partial(
            checker.simulate, behaviours=behaviours, depth=walks.depth, seed=seed + number
        )
        left = None if seconds is None else seconds - total.seconds
        report = simulate(counting(model), seconds=left)
        total = replace(
            report,
            counts=replace(
                report.counts, generated=total.counts.generated + report.counts.generated
            ),
            seconds=total.seconds + report.seconds,
            cpu_seconds=total.cpu_seconds + report.cpu_seconds,
            behaviour=(),
            printed=total.printed + report.printed,
        )
        if report.verdict is Verdict.VIOLATED:
            again = partial(simulate, seconds=seconds)
            return replace(total, behaviour=failing_walk(model, report, walks.depth, again))
        if report.verdict is not Verdict.CLEAN or not occurrences(model, total).missed:
            break
    return total


def _print_occurrences(found: Occurrences) -> None:
    for heading, counts in (("action", found.actions), ("situation", found.situations)):
        print(f"\n{heading:<32} {'steps':>8}")
        for name, steps in counts.items():
            print(f"{name:<32} {steps:>8,}", flush=True)
