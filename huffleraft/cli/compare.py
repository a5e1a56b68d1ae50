"""`huffleraft compare`: compare a port of the Raft core with the core, step by step."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import click

from huffleraft.cli.common.exits import exit_on_sigterm
from huffleraft.system.standard_streams import exit_codes_text

EXIT_CODES = {
    0: "all steps were equal, and they reached each kind of event, effect and message",
    1: "the port differs from the core, or crashed after its first answer",
    2: "no verdict: the program hung or broke the protocol, too little ran, or a usage error",
    130: "stopped by Ctrl-C (143: by SIGTERM)",
}


@click.command(
    epilog=exit_codes_text(EXIT_CODES), context_settings={"allow_interspersed_args": False}
)
@click.argument(
    "program",
    nargs=-1,
    metavar="-- PROGRAM [ARGUMENT]...",
    help="The command that starts your port's adapter.",
)
@click.option(
    "--script",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Compare only this script, for example to repeat a difference.",
)
@click.option("--schema", is_flag=True, help="Print the JSON Schema of all lines, and exit.")
def compare(*, program: tuple[str, ...], script: Path | None, schema: bool) -> None:
    """Compare your port of the Raft core with the core.

    PROGRAM reads one event on each line, as JSON, and answers with one line of effects. They must
    equal the core's. The runs go from simple to hard. The first difference is shrunk to a short
    script, which is saved in runs/counterexamples.
    """
    from huffleraft.compare import command
    from huffleraft.conformance import lines

    if schema:
        click.echo(json.dumps(lines.schema(), indent=2))
        return
    if not program:
        raise click.UsageError("name your program after `--`, as in `compare -- ./my-port`")
    with exit_on_sigterm():
        sys.exit(command.compare(program, script))
