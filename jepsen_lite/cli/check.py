"""`jepsen-lite check`: check a recorded history file or run folder."""

import atexit
import gc
import json
import os
import shlex
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from jepsen_lite.model_table import model_names
from jepsen_lite.outcome.gaps import GapEffect, with_effect
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict
from jepsen_lite.support import exits
from jepsen_lite.support.exits import UsageError
from jepsen_lite.support.manual import page_path
from jepsen_lite.support.values import printable

if TYPE_CHECKING:
    from jepsen_lite.checkers.invariants import Invariant
    from jepsen_lite.history import History
    from jepsen_lite.run_checks.results import Results

_FORMAT = page_path("jepsen-lite/checking-histories.md")
_SEE = f"(see {_FORMAT} for the format)"
_FORMAT_HELP = f"\b\nThis page has the full format of a history:\n  {_FORMAT}"


@click.command(epilog=f"{_FORMAT_HELP}\n\n{exits.HELP}")
@click.argument(
    "path",
    type=click.Path(path_type=Path),
    help="A history file (JSON, EDN or Jepsen's log), the folder of a Jepsen test, "
    "a run folder, or - for standard input.",
)
@click.option(
    "--model",
    "-m",
    metavar="NAME",
    help=f"The model to check against: {model_names()} for your own. "
    "A history file needs this or --invariant.",
)
@click.option(
    "--consistency",
    "--consistency-models",
    "-c",
    multiple=True,
    metavar="LEVEL,...",
    help="The isolation levels that transactions must satisfy. The default is strict-serializable.",
)
@click.option(
    "--availability",
    metavar="SHARE",
    help="Also require that this share of the requests succeeded: total, or 0 to 1.",
)
@click.option(
    "--option",
    multiple=True,
    metavar="NAME=VALUE",
    help="An option of the model, such as initial=0. May be given several times.",
)
@click.option(
    "--report",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Also write the result to FILE as an HTML page.",
)
@click.option(
    "--budget",
    type=click.IntRange(min=1),
    metavar="STATES",
    help="Maximum number of states to explore per key. "
    "If the search needs more, the verdict is unknown.",
)
@click.option(
    "--mutants",
    type=click.IntRange(min=0, max=100_000),
    default=0,
    metavar="N",
    help="Test the checker: if the history is linearizable, also check N copies of it, "
    "each with one read changed to a stale value.",
)
@click.option("--seed", type=int, default=0, help="Random seed for --mutants.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@click.option(
    "--invariant",
    multiple=True,
    metavar="FILE.py:FUNCTION",
    help="Also check your own function of the history. May be given several times.",
)
@click.option("--fail-on-gaps", is_flag=True, help="Exit with 2 if the check passes only in part.")
@click.option("--verbose", is_flag=True, help="For a run: print the whole summary.")
def check(
    *,
    path: Path,
    model: str | None,
    consistency: tuple[str, ...],
    availability: str | None,
    option: tuple[str, ...],
    report: Path | None,
    budget: int | None,
    mutants: int,
    seed: int,
    as_json: bool,
    invariant: tuple[str, ...],
    fail_on_gaps: bool,
    verbose: bool,
) -> int:
    """Check a recorded history or run.

    A history file is checked against a model. A run folder gets all the checks that
    `jepsen-lite run` performs.

    A history has two lines for each operation. The first is the invocation, such as {"process": 0,
    "type": "invoke", "f": "write", "value": 1}. The second is the completion, which has the same
    fields and the type ok, fail or info.
    """
    levels = ",".join(consistency)
    flags = {"consistency": levels, "budget": budget, "mutants": mutants, "seed": seed}
    options = {name: value for name, value in flags.items() if value} | _parse(option)
    if availability is not None:
        options["availability"] = availability
    invariants = [_load_invariant(name) for name in invariant]
    path = resolve_history(path)
    if os.path.isdir(path):  # noqa: PTH112  # Path.is_dir raises if the name is too long
        if model is not None or options or report:
            if not (path / "history.jsonl").exists():
                raise UsageError(f"{str(path)!a} has no {' or '.join(_JEPSEN_FILES)}")
            raise UsageError(
                f"{str(path)!a} is a folder, but --model, --budget, --mutants, --seed, "
                "--consistency, --availability, --option and --report apply only to a history file"
            )
        return _check_run(
            path, invariants, as_json=as_json, fail_on_gaps=fail_on_gaps, verbose=verbose
        )
    from jepsen_lite.checkers.memory import out_of_memory  # noqa: PLC0415

    with no_garbage_collection(), suppress(MemoryError):
        return _check_and_print(
            path, model, options, report, invariants, as_json=as_json, fail_on_gaps=fail_on_gaps
        )
    result = out_of_memory("history")
    print(json.dumps(result.to_json()) if as_json else result.message)
    return result.valid.exit_code


def _load_invariant(name: str) -> "Invariant":
    from jepsen_lite.errors import TargetError  # noqa: PLC0415
    from jepsen_lite.plan import InvalidPlan  # noqa: PLC0415
    from jepsen_lite.user_code.loading import function_named  # noqa: PLC0415

    try:
        with redirect_stdout(sys.stderr):
            return function_named(name)
    except (InvalidPlan, TargetError) as error:
        raise UsageError(f"cannot load the invariant: {error}") from None


def resolve_history(path: Path) -> Path:
    """Return the file that `-` or the folder of a Jepsen test means. Keep any other *path*."""
    if str(path) == "-" and not path.exists():
        return Path("/dev/stdin")
    for name in ("history.jsonl", *_JEPSEN_FILES):
        if os.path.isfile(path / name):  # noqa: PTH113  # Path.is_file raises for a long name
            return path / name if name in _JEPSEN_FILES else path
    return path


def _check_and_print(
    path: Path,
    model: str | None,
    options: dict[str, object],
    report: Path | None,
    invariants: Sequence["Invariant"],
    *,
    as_json: bool,
    fail_on_gaps: bool,
) -> int:
    # An invariant may print, but standard output is for the result.
    with _status(f"Checking {str(path)!a}"), redirect_stdout(sys.stderr):
        if invariants:
            history, result = _check_with_invariants(path, model, options, invariants)
        else:
            history, result = _check_file(path, model, options)
    is_partial = result.valid is Verdict.TRUE and bool(with_effect(result.gaps, GapEffect.NARROWS))
    result = replace(result, valid=result.valid.with_gaps(result.gaps, fail_on_gaps=fail_on_gaps))
    for warning in history.warnings:
        print(f"warning: {warning}", file=sys.stderr)
    _print_result(history, result, as_json=as_json, is_partial=is_partial)
    if {".edn", ".txt", ".log"} & set(path.suffixes) and _blames_null_read(history, result):
        print(
            "note: Knossos accepts a read of nil in any state; "
            "to do the same, add --option ignore-null-reads=true",
            file=sys.stderr,
        )
    if report is not None:
        _write_report(history, result, path, report)
    return result.valid.exit_code


def _has_strict_registers(history: "History") -> bool:
    from jepsen_lite.history.models import MODELS  # noqa: PLC0415

    return history.model in MODELS.values()


def _blames_null_read(history: "History", result: Check) -> bool:
    """Return whether the proof of a finding about a register ends with a read of null."""
    lines = {line for finding in result.findings for line in finding.operations[-1:]}
    if not lines or not _has_strict_registers(history):
        return False
    blamed = (one.completion for one in history.operations if one.invoked_at in lines)
    return any(event and event.f == "read" and event.value is None for event in blamed)


def _parse(options: tuple[str, ...]) -> dict[str, object]:
    """Parse each NAME=VALUE. A value is JSON, or else a string."""
    parsed: dict[str, object] = {}
    for option in options:
        name, equals, text = option.partition("=")
        if not equals:
            raise UsageError(f"--option needs NAME=VALUE, not {option!a}")
        try:
            parsed[name.replace("-", "_")] = json.loads(text)
        except ValueError:
            parsed[name.replace("-", "_")] = text
    return parsed


@contextmanager
def _status(text: str) -> Iterator[None]:
    """Show *text* with a spinner while the block runs, if standard error is a terminal."""
    if not sys.stderr.isatty():
        yield
        return
    from rich.console import Console  # noqa: PLC0415
    from rich.text import Text  # noqa: PLC0415

    with Console(stderr=True).status(Text(text)):
        yield


@contextmanager
def no_garbage_collection() -> Iterator[None]:
    """Pause the cycle collector, which would scan a long history many times and find nothing."""
    atexit.register(gc.freeze)  # Python would also collect once more when it exits.
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def _check_file(
    path: Path, model: str | None, options: dict[str, object]
) -> tuple["History", Check]:
    """Read and check the history at *path*. Raise `UsageError` if there can be no verdict."""
    from jepsen_lite.checkers import availability, registry  # noqa: PLC0415

    name = ascii(str(path))
    if model is None:
        raise UsageError(
            f"--model is required to check {name}; choose from {model_names()}"
            + _suggest_models(path, None)
        )
    if ":" in model:
        sys.path.insert(0, str(Path.cwd()))  # A user's model is usually in the current folder.
    with explained(path, f"a {model} history", model):
        history = registry.load_history(path, model)
        _require_operations(history, path)
        if "availability" not in options:
            return history, registry.check_history(history, model, **options)
        share = availability.parse_availability(str(options.pop("availability")))
        result = registry.check_history(history, model, **options)
        return history, availability.with_availability(result, history.operations, share)


def _check_with_invariants(
    path: Path, model: str | None, options: dict[str, object], invariants: Sequence["Invariant"]
) -> tuple["History", Check]:
    """Check *invariants* as well as *model*. Without a model, the history may have any values."""
    from jepsen_lite.checkers.invariants import with_invariants  # noqa: PLC0415
    from jepsen_lite.history import read_history  # noqa: PLC0415
    from jepsen_lite.history.models import FREE_FORM  # noqa: PLC0415

    if model is not None or options:
        history, result = _check_file(path, model, options)
        return history, with_invariants(result, history, invariants)
    with explained(path, "a history"):
        history = read_history(path, FREE_FORM)
    _require_operations(history, path)
    return history, with_invariants(None, history, invariants)


def _require_operations(history: "History", path: Path) -> None:
    if not any(operation.definite for operation in history.operations):
        torn = "" if history.torn is None else f" (line {history.torn} is truncated)"
        raise UsageError(
            f"{str(path)!a} has no completed operation{torn}, so there is nothing to check {_SEE}"
        )


def _suggest_models(path: Path, model: str | None) -> str:
    """Return a clause that names the models that fit *path*, unless *model* is one of them."""
    from jepsen_lite.checkers.guess import likely_models  # noqa: PLC0415
    from jepsen_lite.checkers.registry import model_named  # noqa: PLC0415

    likely = likely_models(path)
    if not likely or (model is not None and model_named(model).name in likely):
        return ""
    return f"; its operations suggest --model {' or '.join(likely)}"


@contextmanager
def explained(path: Path, expected: str, model: str | None = None) -> Iterator[None]:
    """Turn an error about the history file *path*, read for *model*, into a `UsageError`."""
    from jepsen_lite.history import MalformedHistory  # noqa: PLC0415

    name = ascii(str(path))
    try:
        yield
    except MalformedHistory as malformed:
        advice = "" if model is None else _suggest_models(path, model)
        raise UsageError(f"{name} is not {expected}: {malformed}{advice} {_SEE}") from None
    except CannotCheck as error:
        raise UsageError(f"cannot check {name}: {error}") from None
    except (OSError, UnicodeError) as error:
        reason = (error.strerror if isinstance(error, OSError) else None) or str(error)
        raise UsageError(f"cannot read {name}: {reason}") from None


def _print_result(history: "History", result: Check, *, as_json: bool, is_partial: bool) -> None:
    """Print *result*. The first and the last line state it if the pass *is_partial*."""
    from jepsen_lite.outcome.wording import gap_rows, headline_of, verdict_line  # noqa: PLC0415

    ends = Counter[str]([one.completion.type for one in history.operations if one.completion])
    total, ok, failed = len(history.operations), ends["ok"], ends["fail"]
    if as_json:
        counts = {"total": total, "ok": ok, "fail": failed, "unknown": total - ok - failed}
        print(json.dumps(result.to_json() | {"operations": counts}))
        return
    counted = f"{ok + failed:,} of {total:,} operations completed: {ok:,} ok and {failed:,} failed."
    if _has_strict_registers(history):  # Scripts rely on one line, which starts with the verdict.
        sentences = [line for line in _describe(result) if not line.startswith(" ")]
        if is_partial and result.valid is Verdict.UNKNOWN:
            sentences = ["Unknown: the check has a gap, and --fail-on-gaps accepts none."]
        print(*sentences, "In all,", counted, *gap_rows(result.gaps))
        return
    lines = [*_describe(result), counted, *gap_rows(result.gaps)]
    if is_partial:
        headline = headline_of(result.valid, result.gaps, passed=result.message, test="The check")
        lines = [headline, *lines, verdict_line(result.valid, result.gaps)]
    print(*lines, sep="\n")


def _describe(result: Check) -> Iterator[str]:
    """Yield the verdict's sentence and the worst findings. Their explanations are indented."""
    if not result.findings or result.findings[0].message != result.message:
        yield result.message
    for finding in result.findings[:_FINDINGS_SHOWN]:
        lines = ", ".join(map(str, sorted(finding.operations)))
        see = f" See line{'s' if len(finding.operations) > 1 else ''} {lines}." if lines else ""
        yield finding.message + see
        for sentence in finding.explanation:
            if sentence[1:-1] not in result.message:
                yield f"  {sentence}"
    if len(result.findings) > _FINDINGS_SHOWN:
        yield f"--json lists all {len(result.findings)} findings."


def _write_report(history: "History", result: Check, path: Path, report: Path) -> None:
    from jepsen_lite.report.page import write_history_report  # noqa: PLC0415

    if report.exists() and report.samefile(path):
        raise UsageError("--report names the history itself; choose another file")
    command = shlex.join(["jepsen-lite", *sys.argv[1:]])
    try:
        write_history_report(history, result, report, name=path.name, command=command)
    except OSError as error:
        raise UsageError(f"cannot write {str(report)!a}: {error.strerror}") from None
    except MemoryError:  # The verdict does not depend on the report.
        print("warning: cannot write the report: out of memory", file=sys.stderr)


def _check_run(
    folder: Path,
    invariants: Sequence["Invariant"],
    *,
    as_json: bool,
    fail_on_gaps: bool,
    verbose: bool,
) -> int:
    """Check the run in *folder* again, write its report, print the results and return the code."""
    from jepsen_lite.outcome.wording import gap_rows, verdict_line  # noqa: PLC0415
    from jepsen_lite.report.summary import report_run  # noqa: PLC0415

    with redirect_stdout(sys.stderr):
        results = check_folder(folder, invariants, fail_on_gaps=fail_on_gaps)
    lines = [
        printable(str(line))
        for line in (results.headline, *results.checks, *gap_rows(results.gaps))
    ]
    try:
        *lines, _verdict = report_run(folder, verbose=verbose).splitlines()
    except (OSError, ValueError) as error:  # The verdict does not depend on the report.
        print(f"warning: cannot write the report: {printable(str(error))}", file=sys.stderr)
    except MemoryError:
        print("warning: cannot write the report: out of memory", file=sys.stderr)
    if results.valid is not Verdict.FALSE and with_effect(results.gaps, GapEffect.NARROWS):
        lines.append(verdict_line(results.valid, results.gaps))
    else:  # Scripts compare this whole line.
        lines.append(f"verdict: {results.valid.value}")
    print(json.dumps(results.to_json()) if as_json else "\n".join(lines))
    return results.valid.exit_code


def check_folder(
    folder: Path, invariants: Sequence["Invariant"] = (), *, fail_on_gaps: bool = False
) -> "Results":
    """Run all checks on the run recorded in *folder*. Raise `UsageError` if it is unusable."""
    from jepsen_lite.history import MalformedHistory  # noqa: PLC0415
    from jepsen_lite.run_checks.checks import check_run  # noqa: PLC0415

    if (problem := _explain_missing_files(folder)) is not None:
        raise UsageError(problem)
    sys.path.append(str(Path.cwd()))  # The run may name a model in the current folder.
    try:
        return check_run(folder, invariants=invariants, fail_on_gaps=fail_on_gaps)
    except (OSError, ValueError, MalformedHistory) as error:
        reason = str(error)
        if isinstance(error, OSError):
            reason = f"{error.strerror}: {error.filename!a}"
        name = ascii(str(folder))
        raise UsageError(f"cannot check the run in {name}: {reason}") from None


def _explain_missing_files(folder: Path) -> str | None:
    """Return an error message with advice if *folder* lacks a complete run, or else None."""
    from jepsen_lite.run_checks.record import ENDING, HISTORY  # noqa: PLC0415

    name, history = ascii(str(folder)), folder / HISTORY
    if not history.is_file():
        return f"{name} is not a run folder: it has no {HISTORY}; pass a run folder or a history"
    if not (folder / ENDING).is_file():
        return (
            f"the run in {name} is incomplete: it has no {ENDING}, which most checks need; "
            "you can still check its history with: "
            f"jepsen-lite check --model kv {shlex.quote(str(history))}"
        )
    return None


_JEPSEN_FILES = ("history.edn", "history.txt")
_FINDINGS_SHOWN = 5
