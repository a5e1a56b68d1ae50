"""`huffleraft conformance`: check that another program uses the Raft core correctly."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from huffleraft.system.standard_streams import exit_codes_text

# A copy of huffleraft.conformance's table, because importing that package would slow down --help.
EXIT_CODES = {
    0: "the run conforms",
    1: "an obligation was broken, or a port differs from the core",
    2: "too little to judge, a recording that cannot be read, or a usage error",
    130: "stopped by Ctrl-C",
}


@click.command(epilog=exit_codes_text(EXIT_CODES))
@click.argument(
    "directory",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="The directory in which the run was recorded.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the report as one JSON object.")
def conformance(*, directory: Path, as_json: bool) -> None:
    """Check that your own program uses the Raft core correctly.

    First record a run of your program with huffleraft.conformance.Recorder, or as JSON lines if it
    has a port of the core in another language. This command replays the recording and checks it
    against the seven obligations that huffleraft.core documents. For each obligation that was
    broken, it reports on which node and when.
    """
    from huffleraft.conformance.command import run

    sys.exit(run(directory, as_json=as_json))
