"""Implements `spec vectors`, which exports transitions of the specification as test vectors."""

from __future__ import annotations

from dataclasses import replace

from huffleraft.cli.common.exits import fail
from huffleraft.cli.common.output import Output, ShowProgress, print_json
from huffleraft.cli.spec.check import (
    FAILED,
    NO_VERDICT,
    Request,
    failures_as_exits,
    open_specification,
    run_parallel,
    select,
)
from huffleraft.spec.model import Model
from huffleraft.spec.report import Report, Verdict
from huffleraft.spec.tlc import Checker
from huffleraft.spec.vectors import file_of, transitions, vectors_models, write


def export_vectors(request: Request, name: str | None) -> None:
    """Run TLC on the model *name*, and save its transitions as test vectors.

    If *name* is None, do this for every model that is meant to generate test vectors.
    """

    def explored(checker: Checker, model: Model, show: ShowProgress) -> tuple[Report, list[object]]:
        report = checker.check(
            model, seconds=request.seconds, progress=lambda now: show(f"{now.distinct:,} states")
        )
        return replace(report, printed=()), list(transitions(report.printed))

    summary = {}
    with failures_as_exits():
        specification = open_specification(request, writes=True)
        models = select(vectors_models(specification), name, "vector model")
        if request.output is Output.TABLE:
            print(f"{'model':<16} {'states':>10} {'transitions':>11} {'CPU':>8}", flush=True)
        for one, (report, found) in run_parallel(request.jobs, models, explored):
            if report.verdict is Verdict.VIOLATED:
                fail(FAILED, f"{one}: {report.broken_rule or 'a temporal property'} does not hold")
            if report.verdict is not Verdict.CLEAN or not found:
                stopped = report.verdict is Verdict.UNFINISHED
                problem = report.problem or ("it was stopped" if stopped else "there are none")
                fail(NO_VERDICT, f"the transitions of {one} could not be exported: {problem}")
            file = file_of(specification, one)
            write(file, models[one], report.counts, found)
            summary[one] = {
                "file": str(file),
                "transitions": len(found),
                "states": report.counts.distinct,
                "cpu_seconds": round(report.cpu_seconds, 1),
            }
            if request.output is Output.TABLE:
                seconds = f"{report.cpu_seconds:>6.1f} s"
                print(f"{one:<16} {report.counts.distinct:>10,} {len(found):>11,} {seconds}")
    if request.output is not Output.TABLE:
        print_json(summary)
