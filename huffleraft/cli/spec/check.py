"""Implements `spec check`, and helpers for the other `spec` commands."""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import NamedTuple, TypeVar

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
from huffleraft.spec.specification import PACKAGED, Specification, find_specification, model_name
from huffleraft.spec.tlc import Checker

Given = TypeVar("Given")
Found = TypeVar("Found")

FAILED = 1
NO_VERDICT = 3
"""The exit code for what is neither a pass nor a failure."""

_HEAD = f"{'model':<16} {'states':>10} {'generated':>11} {'depth':>5} {'CPU':>8}"
_REAL_CORE = "The playground runs the code, so it stops at any step that the code does not take."


@dataclass(frozen=True, slots=True)
class Request:
    """The options that the `spec` commands share."""

    folder: Path | None
    jobs: int
    seconds: float | None
    output: Output


class Failure(NamedTuple):
    """Why a check did not pass, and the exit code for that."""

    text: str
    code: int = FAILED


def open_specification(request: Request, *, writes: bool = False) -> Specification:
    """Find the specification, and print its folder. *writes* means that the command changes it."""
    specification = find_specification(request.folder)
    is_chosen = request.folder or Path.cwd() in (PACKAGED, PACKAGED.parent)
    if writes and specification.folder == PACKAGED and not is_chosen:
        fail(
            2,
            f"this would write into the installed specification, {PACKAGED}; copy that folder and "
            "run the command in the copy, or name a folder with --spec DIR",
        )
    if request.output is Output.TABLE:
        print(f"specification: {specification.folder}", flush=True)
    return specification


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
        specification = open_specification(request, writes=record)
        models = specification.deep_models() if deep else specification.models()
        recorded = specification.counts()
        if deep and not models:
            fail(2, f"{specification.folder} has no deep models; their files are named Deep*.cfg")
        if not deep and name in specification.deep_models():
            fail(2, f"{name} belongs to the deep tier and runs for a long time; add --deep")
        chosen = up_to_size(request, select(models, name, "model"), str, recorded, most)

        def failure(one: str, report: Report) -> Failure | None:
            return (
                failure_of(chosen[one], report)
                or _unreached(chosen[one], report)
                or (None if record else _miscounted(report, recorded.get(one), deep=deep))
            )

        reports, failures = run_models(request, chosen, checked, failure, "holds")
        clean = {
            one: report for one, report in reports.items() if not failure_of(chosen[one], report)
        }
        if record:
            specification.record({one: report.counts for one, report in clean.items()})
        if clean.keys() == models.keys() and not deep:
            idle = _never_taken(specification, reports.values())
            failures += [Failure(f"no model ever takes {one}") for one in idle]
        details = {one: {"situations": sorted(reached(report))} for one, report in reports.items()}
        conclude(request, specification, reports, failures, details)


def run_models(
    request: Request,
    models: Mapping[str, Model],
    run: Callable[[Checker, Model, ShowProgress], Report],
    check: Callable[[str, Report], Failure | None],
    success: str,
) -> tuple[dict[str, Report], list[Failure]]:
    """Run *models* and print a line for each. Return their reports and a list of the failures.

    *check* returns why a model's report is a failure, or None.
    """
    reports: dict[str, Report] = {}
    failures: list[Failure] = []
    heading = _HEAD if request.output is Output.TABLE else ""
    for name, report in run_parallel(request.jobs, models, run, heading):
        reports[name] = report
        failure = check(name, report)
        failures += [Failure(f"{name}: {failure.text}", failure.code)] if failure else []
        if request.output is Output.TABLE:
            _print_line(name, models[name], report, failure.text if failure else success)
    return reports, failures


def up_to_size(
    request: Request,
    given: Mapping[str, Given],
    model_of: Callable[[str], str],
    recorded: Mapping[str, Counts],
    most: int | None,
) -> Mapping[str, Given]:
    """Return *given* without the items whose model has more than *most* states.

    *recorded* has each model's state count. An item is kept if its model has no recorded count.
    Print the items that are skipped, and exit with an error if none is left.
    """
    sizes = {name: recorded.get(model_of(name), Counts()).distinct for name in given}
    skipped = [name for name, size in sizes.items() if most is not None and size > most]
    if len(skipped) == len(given):
        fail(NO_VERDICT, f"nothing was checked; raise --most to at least {min(sizes.values())}")
    if skipped and request.output is Output.TABLE:
        print(f"skipped because of --most: {', '.join(skipped)}", flush=True)
    return {name: one for name, one in given.items() if name not in skipped}


def select(known: Mapping[str, Given], name: str | None, what: str) -> Mapping[str, Given]:
    """Return the item of *known* called *name*, or all items if *name* is None.

    Exit with an error if there is no such item.
    """
    if not known:
        fail(NO_VERDICT, f"the specification has no {what}; name a complete one with --spec DIR")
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
    except (CheckerMissing, SpecificationMissing, SpecificationWrong) as error:
        fail(NO_VERDICT, str(error))
    except KeyboardInterrupt:
        sys.exit(130)


def failure_of(model: Model, report: Report) -> Failure | None:
    """Return why the *report* on *model* is not a pass, or None if it is one."""
    counts = report.counts
    if report.verdict is Verdict.VIOLATED:
        return Failure(f"{report.broken_rule or 'a temporal property'} does not hold")
    if report.verdict is not Verdict.CLEAN:
        why = report.problem or "it was stopped"
    elif not model.has_properties:
        why = f"{model.module}.cfg lists no invariant or property"
    elif counts.depth <= 1 and counts.generated == (counts.distinct or 1):  # walks count no states
        why = f"it takes no step; raise the bounds in {model.module}.cfg"
    else:
        return None
    return Failure(f"could not be checked: {why}", NO_VERDICT)


def _unreached(model: Model, report: Report) -> Failure | None:
    """Return a failure that names the situations of *model* that TLC missed, or None."""
    missed = [name for name in model.situations if name not in reached(report)]
    if not missed:
        return None
    return Failure(
        f"holds, but never reaches {', '.join(missed)}; raise the bounds in {model.module}.cfg"
    )


def _miscounted(report: Report, expected: Counts | None, *, deep: bool) -> Failure | None:
    """Return a failure if the counts in *report* differ from the recorded ones, or else None."""
    if expected is None:
        return Failure("holds, but no counts are recorded; use --record to save them", NO_VERDICT)
    # The deep tier may use several threads, and then the depth can vary from run to run.
    found = replace(report.counts, depth=expected.depth) if deep else report.counts
    if found == expected:
        return None
    return Failure(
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
    specification: Specification,
    reports: Mapping[str, Report],
    failures: list[Failure],
    details: Mapping[str, Mapping[str, object]],
) -> None:
    """Print the JSON summary if it was requested, and exit with an error unless everything passed.

    *details* has additional JSON fields for each model.
    """
    if request.output is not Output.TABLE:
        models = {
            name: {**_to_json(report), **details.get(name, {})} for name, report in reports.items()
        }
        print_json(
            {
                "specification": str(specification.folder),
                "sound": not failures,
                "wrong": [one.text for one in failures if one.code == FAILED],
                "unknown": [one.text for one in failures if one.code == NO_VERDICT],
                "models": models,
            }
        )
    exit_unless_passed(request, failures)


def exit_unless_passed(request: Request, failures: list[Failure]) -> None:
    """Exit if there are *failures*. A check that failed outranks one without a verdict."""
    if not failures:
        return
    code = min(one.code for one in failures)
    if request.output is Output.TABLE:
        fail(code, "; ".join(one.text for one in failures))
    sys.exit(code)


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
