"""`huffleraft lab`: write your own Raft, and have it tested."""

from __future__ import annotations

import signal
import sys
import traceback
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import click

from huffleraft.cli import lab_book
from huffleraft.cli.common.parsing import Group
from huffleraft.system.platforms import shell_command
from huffleraft.system.standard_streams import exit_codes_text

if TYPE_CHECKING:
    from huffleraft.lab.interface import ServerClass
    from huffleraft.lab.rules import Stage
    from huffleraft.lab.stages import Outcome
    from huffleraft.lab.workers import Workers

app = Group(
    name="lab",
    help="Write your own Raft, and have it tested. `huffleraft lab book labs` explains how.",
)

_INTERRUPTED = {130: "stopped by Ctrl-C"}

_path_argument = click.argument(
    "path",
    type=click.Path(path_type=Path),
    default=Path(),
    metavar="[DIR]",
    help="A lab's folder, or a Python file with the class Server. Default: the current folder.",
)


@app.command(
    epilog=exit_codes_text(
        {0: "the files were written", 2: "a file exists or cannot be written, or a usage error"}
    )
)
@click.argument(
    "directory", type=click.Path(path_type=Path), metavar="DIR", help="Where to write the files."
)
@click.option(
    "--language",
    type=click.Choice(["python", "go", "rust", "javascript", "other"]),
    default="python",
    help="The language of the server. For another, you write an adapter too.",
)
def new(directory: Path, language: Literal["python", "go", "rust", "javascript", "other"]) -> None:
    """Write the skeleton of a Raft server, and its tests. No file is ever overwritten."""
    from huffleraft.lab.files import SERVER_FILES, write_lab

    try:
        write_lab(directory, language)
    except OSError as error:
        raise click.BadParameter(f"cannot write {error.filename!r}: {error.strerror}") from None
    page = "lab-protocol" if language == "other" else "labs"
    print(f"Fill in {directory / SERVER_FILES[language]}. To read how, and to test it, run:\n")
    print(f"    huffleraft lab book {page}")
    print(f"    {shell_command(['cd', str(directory)])}\n    huffleraft lab run")


@app.command(
    epilog=exit_codes_text(
        {0: "the server was built", 1: "the build failed", 2: "a usage error"} | _INTERRUPTED
    )
)
@_path_argument
def build(path: Path) -> None:
    """Build a server without testing it.

    target.py does that before the last step.
    """
    with _reporting_errors():
        _build(path)


@app.command(
    epilog=exit_codes_text(
        {
            0: "no rule was broken",
            1: "a rule was broken, or the build failed",
            2: "a usage error, or a gap with --fail-on-gaps",
        }
        | _INTERRUPTED
    )
)
@_path_argument
@click.option(
    "--stage", type=click.IntRange(min=1, max=7), help="Test only this stage. Default: all of them."
)
@click.option("--seed", type=click.IntRange(min=0), help="Perform only the run with this number.")
@click.option(
    "--runs",
    type=click.IntRange(min=1),
    help="Perform this many runs in each stage, from --seed or from 0.",
)
@click.option(
    "--jobs",
    type=click.IntRange(min=1, max=60),
    help="Use this many processes. Default: one per core, up to 8.",
)
@click.option(
    "--keep-going", is_flag=True, help="Go on after a failure, and show one of each kind."
)
@click.option("--fail-on-gaps", is_flag=True, help="Exit with 2 if a stage passes only in part.")
def run(
    *,
    path: Path,
    stage: int | None,
    seed: int | None,
    runs: int | None,
    jobs: int | None,
    keep_going: bool,
    fail_on_gaps: bool,
) -> None:
    """Build a server and test it, repeat one run, or search for longer."""
    from huffleraft.lab.reached import find_gaps
    from huffleraft.lab.rules import Stage
    from huffleraft.lab.stages import has_clients, total, why_no_membership
    from huffleraft.lab.workers import Workers, default_jobs

    # The learner's program has its own process group, so it must be stopped however this one ends.
    for number in (signal.SIGTERM, getattr(signal, "SIGHUP", signal.SIGTERM)):
        if signal.getsignal(number) is signal.SIG_DFL:
            signal.signal(number, signal.default_int_handler)
    seeds = None if seed is None and runs is None else range(seed or 0, (seed or 0) + (runs or 1))
    advised: set[str] = set()
    is_replay = seed is not None and runs is None and not fail_on_gaps
    has_failed = has_gaps = False
    with (
        _reporting_errors(),
        closing(Workers(server := _build(path), path, jobs or default_jobs())) as workers,
    ):
        for one in Stage if stage is None else (Stage(stage),):
            name = f"stage {one.value}, {one.name.lower()}"
            if one is Stage.CLIENTS and stage is None and not has_clients(server):
                print(f"{name}: not tested, because the class Server has no method on_read")
                has_gaps = True
                break
            if one is Stage.MEMBERSHIP and (reason := why_no_membership(server)):
                if stage is not None:
                    raise click.BadParameter(f"stage 7 cannot run, because {reason}")
                print(f"{name}: skipped, because {reason}")
                break
            with _performing(workers, one, seeds, name) as performed:
                outcomes = list(performed) if keep_going else [total(performed)]
            if (outcome := total(outcomes)).failure:
                has_failed = True
                if not keep_going:
                    print(f"{name}: FAILED\n\n{outcome.explanation}")
                    break
                _print_failures(name, outcomes)
                continue
            gaps = [] if is_replay else find_gaps(one, outcome.reached)
            has_gaps |= bool(gaps)
            advice = [
                f"Advice: {text}" for topic, text in outcome.advice.items() if topic not in advised
            ]
            verdict = "passed in part" if gaps else "passed"
            print(f"{name}: {verdict}", *gaps, *advice, sep="\n    ", flush=True)
            advised.update(outcome.advice)
    if has_failed:
        sys.exit(1)
    if has_gaps and fail_on_gaps:
        sys.exit(2)


app.add_command(lab_book.book)


def _print_failures(name: str, outcomes: list[Outcome]) -> None:
    """Print how often each kind of failure happened, and the explanations of the new kinds."""
    counts = Counter(one.failure for one in outcomes if one.failure)
    explanations = {one.failure: one.explanation for one in outcomes if one.explanation}
    print(f"{name}: FAILED in {counts.total()} of {len(outcomes)} runs")
    for kind, runs in counts.items():
        where = "below" if kind in explanations else "above"
        print(f"    {runs} broke this rule, as shown {where}: {kind.rule.statement}")
    print(*(f"\n{one}\n\n" for one in explanations.values()), sep="", end="", flush=True)


@contextmanager
def _performing(
    workers: Workers, stage: Stage, seeds: range | None, name: str
) -> Iterator[Iterator[Outcome]]:
    """Provide the outcomes of the runs of *stage*, and show their progress on a terminal."""
    from rich.console import Console
    from rich.progress import Progress

    from huffleraft.lab.stages import STEPS, usual_runs

    if seeds is None:
        outcomes, size = usual_runs(workers.outcomes(stage, count()), stage), STEPS[stage]
    else:
        outcomes, size = workers.outcomes(stage, seeds), seeds.stop - seeds.start
    console = Console(file=sys.stderr)
    if size == 1 or not console.is_terminal:
        yield outcomes
        return
    with Progress(console=console, transient=True) as progress:
        task = progress.add_task(name, total=size)

        def counted(outcome: Outcome) -> Outcome:
            progress.advance(task, outcome.steps if seeds is None else 1)
            return outcome

        yield map(counted, outcomes)


def _build(path: Path) -> ServerClass:
    """Build or import the server in *path*."""
    from rich.console import Console

    from huffleraft.lab.errors import BuildFailed, NoServer
    from huffleraft.lab.files import load_server
    from huffleraft.lab.programs.program import Program
    from huffleraft.lab.watchdog import is_learners

    try:
        server = load_server(path)
    except NoServer:
        raise
    except (Exception, SystemExit) as error:  # noqa: BLE001  # it is the learner's
        frames = traceback.extract_tb(error.__traceback__)[1:]
        lines = traceback.format_list([one for one in frames if is_learners(one.filename)])
        raise BuildFailed(
            "".join([*lines, *traceback.format_exception_only(error)]).rstrip()
        ) from None
    if isinstance(server, Program):
        with Console(stderr=True).status("building", spinner="line"):
            server.folder.build()
        server.folder.locate(server.folder.run_command)
        server.folder.source_folders()
    return server


@contextmanager
def _reporting_errors() -> Iterator[None]:
    from huffleraft.lab.errors import BuildFailed, NoServer, WorkerDied

    try:
        yield
    except (BuildFailed, WorkerDied) as error:
        print(error)
        sys.exit(1)
    except NoServer as error:
        raise click.BadParameter(str(error)) from None
