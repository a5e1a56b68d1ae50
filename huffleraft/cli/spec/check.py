"""Implements `spec check`, and helpers for the other `spec` commands."""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import TypeVar

import typer

from huffleraft.cli.common.exits import fail
from huffleraft.cli.common.output import Output, ShowProgress, print_json, progress
from huffleraft.errors import CheckerMissing, SpecificationMissing, SpecificationWrong
from huffleraft.scripts.counterexample import save_counterexample
from huffleraft.spec.actions import choosable
from huffleraft.spec.behaviour_diagram import draw
from huffleraft.spec.behaviour_script import script_of
from huffleraft.spec.behaviour_text import tell
from huffleraft.spec.model import Model
from huffleraft.spec.report import Counts, Report, Verdict
from huffleraft.spec.situations import reached, watching
from huffleraft.spec.specification import Specification, find_specification, model_name
from huffleraft.spec.tlc import Checker

Given = TypeVar("Given")
Found = TypeVar("Found")

_HEAD = f"{'model':<16} {'states':>10} {'generated':>11} {'depth':>5} {'CPU':>8}"
_REAL_CORE = "The playground runs the code, so it stops at any step that the code does not take."


@dataclass(frozen=True, slots=True)
class Request:
    """The options that the `spec` commands share."""

    folder: Path | None
    jobs: int
    seconds: float | None
    output: Output


def check_models(
    request: Request, name: str | None, *, most: int | None, record: bool, deep: bool = False
) -> None:
    """Check the model *name* with TLC, or check all models if *name* is None.

    The numbers of states that TLC finds are compared with the counts saved by an earlier run. If
    *record* is true, the new counts are saved instead.

    If *deep* is true, the models are those of the deep tier. They run one after the other, and each
    uses all of the request's jobs as threads.
    """
    workers = request.jobs if deep else 1
    request = replace(request, jobs=1) if deep else request

    def checked(checker: Checker, model: Model, show: ShowProgress) -> Report:
        def counted(now: Counts) -> None:
            show(f"{now.distinct:,} states")

        report = checker.check(
            watching(model),
            seconds=request.seconds,
            progress=counted,
            workers=workers,
            expected=recorded.get(model_name(model.module)),
        )
        return checker.name_actions(model, report)

    with failures_as_exits():
        specification = find_specification(request.folder)
        models = specification.deep_models() if deep else specification.models()
        recorded = specification.counts()
        if deep and not models:
            fail(2, f"{specification.folder} has no deep models; their files are named Deep*.cfg")
        if not deep and name in specification.deep_models():
            fail(2, f"{name} belongs to the deep tier and runs for a long time; add --deep")
        chosen = up_to_size(select(models, name, "model"), str, recorded, most)

        def failure(one: str, report: Report) -> str | None:
            return (
                failure_of(report)
                or _unreached(chosen[one], report)
                or (None if record else _miscounted(report, recorded.get(one), deep=deep))
            )

        reports, failures = run_models(request, chosen, checked, failure, "holds")
        if record:
            clean = {
                one: report for one, report in reports.items() if report.verdict is Verdict.CLEAN
            }
            specification.record({one: report.counts for one, report in clean.items()})
        if reports.keys() == models.keys() and not deep:
            idle = _never_taken(specification, reports.values())
            failures += [f"no model ever takes {one}" for one in idle]
        details = {one: {"situations": sorted(reached(report))} for one, report in reports.items()}
        conclude(request, reports, failures, details)


def run_models(
    request: Request,
    models: Mapping[str, Model],
    run: Callable[[Checker, Model, ShowProgress], Report],
    check: Callable[[str, Report], str | None],
    success: str,
) -> tuple[dict[str, Report], list[str]]:
    """Run *models* and print a line for each. Return their reports and a list of the failures.

    *check* returns why a model's report is a failure, or None.
    """
    reports: dict[str, Report] = {}
    failures: list[str] = []
    heading = _HEAD if request.output is Output.TABLE else ""
    for name, report in run_parallel(request.jobs, models, run, heading):
        reports[name] = report
        failure = check(name, report)
        failures += [f"{name}: {failure}"] if failure else []
        if request.output is Output.TABLE:
            _print_line(name, models[name], report, failure or success)
    return reports, failures


def up_to_size(
    given: Mapping[str, Given],
    model_of: Callable[[str], str],
    recorded: Mapping[str, Counts],
    most: int | None,
) -> Mapping[str, Given]:
    """Return *given* without the items whose model has more than *most* states.

    *recorded* has each model's state count. An item is kept if its model has no recorded count.
    """
    return {
        name: one
        for name, one in given.items()
        if most is None or recorded.get(model_of(name), Counts()).distinct <= most
    }


def select(known: Mapping[str, Given], name: str | None, what: str) -> Mapping[str, Given]:
    """Return the item of *known* called *name*, or all items if *name* is None.

    Exit with an error if there is no such item.
    """
    if name is None:
        return known
    if name not in known:
        fail(2, f"there is no {what} {name!r}; choose from {', '.join(known)}")
    return {name: known[name]}


def run_parallel(
    jobs: int,
    tasks: Mapping[str, Given],
    run: Callable[[Checker, Given, ShowProgress], Found],
    heading: str = "",
) -> Iterator[tuple[str, Found]]:
    """Run *tasks* in parallel, and yield each task's name and result in the original order.

    At most *jobs* tasks run at a time. Closing the generator early stops the remaining tasks.
    *heading* is printed after TLC has been found and before the first task starts.
    """
    with (
        ThreadPoolExecutor(jobs) as pool,
        Checker() as checker,
        progress("TLC") as show,
    ):
        if heading:
            print(heading, flush=True)

        def task(name: str) -> Found:
            return run(checker, tasks[name], lambda how: show(f"{name}, {how}"))

        running = {name: pool.submit(task, name) for name in tasks}
        for name, future in running.items():
            # Wait with a timeout. Python can miss a signal that arrives just as a wait starts, and
            # would not handle it until the wait ends.
            while not wait([future], timeout=1).done:
                pass
            yield name, future.result()


@contextmanager
def failures_as_exits() -> Iterator[None]:
    """Turn errors raised in the `with` block into error messages and exit codes.

    This also installs a SIGTERM handler, so that terminating the command stops TLC's Java
    processes.
    """
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        yield
    except (CheckerMissing, SpecificationMissing) as error:
        fail(3, str(error))
    except SpecificationWrong as error:
        fail(1, str(error))
    except KeyboardInterrupt:
        raise typer.Exit(130) from None


def failure_of(report: Report) -> str | None:
    """Return what TLC found wrong, or None if it finished without finding anything."""
    match report.verdict:
        case Verdict.VIOLATED:
            return f"{report.broken_rule or 'a temporal property'} does not hold"
        case Verdict.BROKEN | Verdict.UNFINISHED:
            return f"could not be checked: {report.problem or 'it was stopped'}"
        case Verdict.CLEAN:
            return None


def _unreached(model: Model, report: Report) -> str | None:
    """Return a message that names the situations of *model* that TLC missed, or None."""
    missed = [name for name in model.situations if name not in reached(report)]
    if not missed:
        return None
    return f"holds, but never reaches {', '.join(missed)}; raise the bounds in {model.module}.cfg"


def _miscounted(report: Report, expected: Counts | None, *, deep: bool) -> str | None:
    """Return a message if the counts in *report* differ from the recorded ones, or else None."""
    if expected is None:
        return "holds, but no counts are recorded; use --record to save them"
    # The deep tier may use several threads, and then the depth can vary from run to run.
    found = replace(report.counts, depth=expected.depth) if deep else report.counts
    if found == expected:
        return None
    return (
        f"holds, but {expected.distinct:,} states, {expected.generated:,} generated and "
        f"depth {expected.depth} are recorded; if this is intended, use --record"
    )


def _never_taken(specification: Specification, reports: Iterable[Report]) -> list[str]:
    """Return the actions that at least one model includes, but that no run in *reports* took."""
    taken = frozenset[str]().union(*(one.actions for one in reports))
    steps = {one.next_state for one in specification.models().values()}
    return sorted(choosable(specification.modules(), steps) - taken)


def _print_line(name: str, model: Model, report: Report, what: str) -> None:
    counts = report.counts
    print(
        f"{name:<16} {counts.distinct:>10,} {counts.generated:>11,} {counts.depth:>5} "
        f"{report.cpu_seconds:>6.1f} s  {what}",
        flush=True,
    )
    print_counterexample(name, model, report)


def print_counterexample(name: str, model: Model, report: Report) -> None:
    """Print the counterexample in *report*, if there is one.

    It is printed in three forms: as a script for a golden test, as a diagram, and as a list of
    steps. The script is also saved, so that it can be opened in the playground.
    """
    behaviour = report.behaviour
    if not behaviour:
        return
    try:
        script = script_of(model, behaviour, f"{report.broken_rule} does not hold in {name}.")
        advice = f"{save_counterexample(script)}\n{_REAL_CORE}"
    except ValueError as error:
        script, advice = f"This cannot be written as a golden script: {error}.", ""
    for part in (script.splitlines(), draw(behaviour), tell(behaviour), advice.splitlines()):
        if lines := list(part):
            print(*(f"  {line}".rstrip() for line in lines), "", sep="\n")


def conclude(
    request: Request,
    reports: Mapping[str, Report],
    failures: list[str],
    details: Mapping[str, Mapping[str, object]],
) -> None:
    """Print the JSON summary if it was requested, and exit with code 1 if anything failed.

    *details* has additional JSON fields for each model.
    """
    if request.output is not Output.TABLE:
        models = {
            name: {**_to_json(report), **details.get(name, {})} for name, report in reports.items()
        }
        print_json({"sound": not failures, "wrong": failures, "models": models})
    elif failures:
        message = "; ".join(failures)
        fail(1, f"{len(failures)} failures: {message}" if len(failures) > 1 else message)
    if failures:
        raise typer.Exit(1)


def _to_json(report: Report) -> dict[str, object]:
    """Convert *report* for JSON output, with its counterexample as a list of lines."""
    return {
        "verdict": report.verdict.value,
        **asdict(report.counts),
        "seconds": round(report.seconds, 1),
        "cpu_seconds": round(report.cpu_seconds, 1),
        "broken_rule": report.broken_rule,
        "problem": report.problem,
        "actions": sorted(report.actions),
        "behaviour": list(tell(report.behaviour)),
    }
