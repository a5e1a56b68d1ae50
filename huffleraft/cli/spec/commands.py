"""The options and help text of the `huffleraft spec` commands, which run the model checker TLC."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from huffleraft.cli.common import exits
from huffleraft.cli.common.output import Output, OutputOption
from huffleraft.system.standard_streams import exit_codes_text

app = typer.Typer(
    name="spec",
    help="Model-check the TLA+ specification (needs Java).",
    no_args_is_help=True,
    rich_markup_mode=None,
)

_EPILOG = exit_codes_text(exits.SPEC_EXIT_CODES)

Folder = Annotated[
    Path | None,
    typer.Option(
        "--spec",
        metavar="DIR",
        help="The directory of the TLA+ modules. By default, the first that has any: the current "
        "directory, ./spec, or huffleraft's own.",
    ),
]
Jobs = Annotated[
    int, typer.Option("--jobs", "-j", min=1, help="How many TLC processes to run in parallel.")
]
Seconds = Annotated[
    float | None, typer.Option(metavar="S", help="Stop each TLC run after this many seconds.")
]
Model = Annotated[
    str | None,
    typer.Argument(
        metavar="MODEL", help="The model's name, in lower case. By default, all models."
    ),
]


@app.command(epilog=_EPILOG)
def check(
    model: Model = None,
    jobs: Jobs = 1,
    most: Annotated[
        int | None,
        typer.Option(metavar="STATES", help="Skip models that have more states than this."),
    ] = None,
    record: Annotated[
        bool,
        typer.Option("--record", help="Save the state counts as the expected ones for later runs."),
    ] = False,
    deep: Annotated[
        bool,
        typer.Option(
            "--deep",
            help="Check the deep tier instead, which has millions of states. "
            "--jobs is then the number of TLC's threads.",
        ),
    ] = False,
    seconds: Seconds = None,
    folder: Folder = None,
    output: OutputOption = Output.TABLE,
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
def mutants(
    name: Annotated[
        str | None,
        typer.Argument(metavar="NAME", help="The mutant to check. By default, all mutants."),
    ] = None,
    jobs: Jobs = 1,
    most: Annotated[
        int | None,
        typer.Option(metavar="STATES", help="Skip mutants whose model has more states than this."),
    ] = None,
    quick: Annotated[
        bool, typer.Option("--quick", help="Check only one mutant for each invariant.")
    ] = False,
    checked: Annotated[
        bool,
        typer.Option("--checked", help="Assume that `spec check` passes, and do not repeat it."),
    ] = False,
    seconds: Seconds = None,
    folder: Folder = None,
    output: OutputOption = Output.TABLE,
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
def vectors(
    model: Annotated[
        str | None,
        typer.Argument(
            metavar="MODEL", help="The vector model to export. By default, all of them."
        ),
    ] = None,
    jobs: Jobs = 1,
    seconds: Seconds = None,
    folder: Folder = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Regenerate the test vectors from the specification.

    A test vector is one state transition of one server. The tests compare the implementation with
    the saved vectors, so they can run without Java.
    """
    from huffleraft.cli.spec.check import Request
    from huffleraft.cli.spec.vectors import export_vectors

    export_vectors(Request(folder, jobs, seconds, output), model)


@app.command(epilog=_EPILOG)
def trace(
    places: Annotated[
        list[Path],
        typer.Argument(
            metavar="PLACE", help="A trace file, or a directory with a cluster's trace files."
        ),
    ],
    most: Annotated[
        int,
        typer.Option(
            metavar="LINES", min=1, help="Split traces into pieces of at most this many lines."
        ),
    ] = 1000,
    at_least: Annotated[
        int,
        typer.Option(metavar="N", help="Require at least N traces. Each piece counts as one."),
    ] = 1,
    jobs: Jobs = 1,
    folder: Folder = None,
    output: OutputOption = Output.TABLE,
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
def simulate(
    model: Annotated[
        str | None,
        typer.Argument(
            metavar="MODEL", help="The model's name. By default, all that `spec check` explores."
        ),
    ] = None,
    behaviours: Annotated[
        int, typer.Option(metavar="N", min=1, help="The number of random walks.")
    ] = 1_000,
    up_to: Annotated[
        int | None,
        typer.Option(
            metavar="N",
            min=1,
            help="Take more walks, up to N in all, until every action and situation has occurred.",
        ),
    ] = None,
    seconds: Seconds = None,
    depth: Annotated[
        int,
        typer.Option(
            metavar="N", min=1, help="The most states in a walk. `everything` needs about 1000."
        ),
    ] = 100,
    seed: Annotated[
        int | None,
        typer.Option(help="The random seed. It repeats the walks of the same TLC version."),
    ] = None,
    mutant: Annotated[
        str | None, typer.Option(metavar="NAME", help="Plant this mutant's bug first.")
    ] = None,
    jobs: Jobs = 1,
    folder: Folder = None,
    output: OutputOption = Output.TABLE,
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
