"""The options and help text of the `huffleraft spec` commands, which run the model checker TLC."""

from __future__ import annotations

from pathlib import Path

import click

from huffleraft.cli.common import exits
from huffleraft.cli.common.output import Output, output_option
from huffleraft.cli.common.parsing import Group
from huffleraft.system.standard_streams import exit_codes_text

app = Group(
    name="spec",
    help="Model-check the TLA+ specification (needs Java).",
)

_EPILOG = exit_codes_text(exits.SPEC_EXIT_CODES)

_folder_option = click.option(
    "--spec",
    "folder",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="The directory of the TLA+ modules. By default, the first that has any: the current "
    "directory, ./spec, or huffleraft's own.",
)
_jobs_option = click.option(
    "--jobs",
    "-j",
    type=click.IntRange(min=1),
    default=1,
    help="How many TLC processes to run in parallel.",
)
_seconds_option = click.option(
    "--seconds", type=float, metavar="S", help="Stop each TLC run after this many seconds."
)
_model_argument = click.argument(
    "model", required=False, help="The model's name, in lower case. By default, all models."
)


@app.command(epilog=_EPILOG)
@_model_argument
@_jobs_option
@click.option(
    "--most", type=int, metavar="STATES", help="Skip models that have more states than this."
)
@click.option(
    "--record", is_flag=True, help="Save the state counts as the expected ones for later runs."
)
@click.option(
    "--deep",
    is_flag=True,
    help="Check the deep tier instead, which has millions of states. "
    "--jobs is then the number of TLC's threads.",
)
@_seconds_option
@_folder_option
@output_option
def check(
    *,
    model: str | None,
    jobs: int,
    most: int | None,
    record: bool,
    deep: bool,
    seconds: float | None,
    folder: Path | None,
    output: Output,
) -> None:
    """Check models exhaustively with TLC.

    The check fails if a property is violated, if a model never reaches one of the situations that
    its .cfg file lists, or if its state counts differ from those saved with --record. If you check
    all models, it also fails if an action of the specification is never taken in any model.
    """
    from huffleraft.cli.spec.check import Request, check_models

    request = Request(folder, jobs, seconds, output)
    check_models(request, model, most=most, record=record, deep=deep)


@app.command(epilog=_EPILOG)
@click.argument("name", required=False, help="The mutant to check. By default, all mutants.")
@_jobs_option
@click.option(
    "--most", type=int, metavar="STATES", help="Skip mutants whose model has more states than this."
)
@click.option("--quick", is_flag=True, help="Check only one mutant for each invariant.")
@click.option(
    "--checked", is_flag=True, help="Assume that `spec check` passes, and do not repeat it."
)
@_seconds_option
@_folder_option
@output_option
def mutants(
    *,
    name: str | None,
    jobs: int,
    most: int | None,
    quick: bool,
    checked: bool,
    seconds: float | None,
    folder: Path | None,
    output: Output,
) -> None:
    """Check that the invariants catch deliberate bugs.

    A mutant is a copy of the specification with one rule broken. For each mutant, TLC must find
    that the invariant for that rule is violated. A violation of any other invariant fails the
    check.
    """
    from huffleraft.cli.spec.check import Request
    from huffleraft.cli.spec.mutants import check_mutants

    request = Request(folder, jobs, seconds, output)
    check_mutants(request, name, most=most, quick=quick, checked=checked)


@app.command(epilog=_EPILOG)
@click.argument(
    "model", required=False, help="The vector model to export. By default, all of them."
)
@_jobs_option
@_seconds_option
@_folder_option
@output_option
def vectors(
    model: str | None, jobs: int, seconds: float | None, folder: Path | None, output: Output
) -> None:
    """Regenerate the test vectors from the specification.

    A test vector is one state transition of one server. The tests compare the implementation with
    the saved vectors, so they can run without Java.
    """
    from huffleraft.cli.spec.check import Request
    from huffleraft.cli.spec.vectors import export_vectors

    export_vectors(Request(folder, jobs, seconds, output), model)


@app.command(epilog=_EPILOG)
@click.argument(
    "places",
    type=click.Path(path_type=Path),
    nargs=-1,
    required=True,
    metavar="PLACE...",
    help="A trace file, or a directory with a cluster's trace files.",
)
@click.option(
    "--most",
    type=click.IntRange(min=1),
    default=1000,
    metavar="LINES",
    help="Split traces into pieces of at most this many lines.",
)
@click.option(
    "--at-least",
    type=int,
    default=1,
    metavar="N",
    help="Require at least N traces. Each piece counts as one.",
)
@_jobs_option
@_folder_option
@output_option
def trace(
    places: tuple[Path, ...],
    most: int,
    at_least: int,
    jobs: int,
    folder: Path | None,
    output: Output,
) -> None:
    """Validate traces of real nodes against the specification.

    Each PLACE is a trace file written by `huffleraft serve --trace`, or a directory with one
    cluster's files. Those are its trace.jsonl files or, if it has none, all its *.jsonl files.
    You may also list the files of one cluster.

    The files are merged by timestamp, so the cluster must have run on one machine. There is no
    verdict unless every node was traced from its first start, and an entry was committed.
    """
    from huffleraft.cli.spec.check import Request
    from huffleraft.cli.spec.trace import check_traces

    check_traces(Request(folder, jobs, None, output), places, most, at_least)


@app.command(epilog=_EPILOG)
@click.argument(
    "model", required=False, help="The model's name. By default, all that `spec check` explores."
)
@click.option(
    "--behaviours",
    type=click.IntRange(min=1),
    default=1_000,
    metavar="N",
    help="The number of random walks.",
)
@click.option(
    "--up-to",
    type=click.IntRange(min=1),
    metavar="N",
    help="Take more walks, up to N in all, until every action and situation has occurred.",
)
@_seconds_option
@click.option(
    "--depth",
    type=click.IntRange(min=1),
    default=100,
    metavar="N",
    help="The most states in a walk. `everything` needs about 1000.",
)
@click.option(
    "--seed", type=int, help="The random seed. It repeats the walks of the same TLC version."
)
@click.option("--mutant", metavar="NAME", help="Plant this mutant's bug first.")
@_jobs_option
@_folder_option
@output_option
def simulate(
    model: str | None,
    behaviours: int,
    up_to: int | None,
    seconds: float | None,
    depth: int,
    seed: int | None,
    mutant: str | None,
    jobs: int,
    folder: Path | None,
    output: Output,
) -> None:
    """Run random walks through a model.

    This reaches states that are too deep for an exhaustive check. The model `everything` has all
    actions and five servers, and can only be simulated. For it, the command prints how often each
    action and situation occurred, and has no verdict if one never did.
    """
    from huffleraft.cli.spec.check import Request
    from huffleraft.cli.spec.simulate import Walks, simulate_models

    walks = Walks(behaviours, depth, seed, up_to)
    simulate_models(Request(folder, jobs, seconds, output), model, walks, mutant)
