"""The options and help text of the `huffleraft inspect` commands."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from huffleraft.cli.common import exits
from huffleraft.cli.common.output import Output, OutputOption
from huffleraft.system.standard_streams import exit_codes_text

app = typer.Typer(
    name="inspect",
    help="Examine a stopped node's data or a backup, read-only.",
    no_args_is_help=True,
    rich_markup_mode=None,
)

DataDir = Annotated[Path, typer.Argument(metavar="DATA_DIR", help="A node's data directory.")]

_EPILOG = exit_codes_text(exits.selected(0, 2, 10, 11, 12, 14, 16))


@app.command(epilog=_EPILOG)
def log(
    data_dir: DataDir,
    values: Annotated[
        bool, typer.Option("--values", help="Also show each command's key and value.")
    ] = False,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the log entries with their index, term, kind and size.

    JSON output has one line per entry.
    """
    from huffleraft.cli.inspect.directory import show_log

    show_log(data_dir, output, values=values)


@app.command(epilog=_EPILOG)
def state(data_dir: DataDir, output: OutputOption = Output.TABLE) -> None:
    """Summarize a node's stored state.

    This shows its id, its vote, its last log index and last applied index, the number of its keys,
    its state hash, and its file sizes.
    """
    from huffleraft.cli.inspect.directory import show_state

    show_state(data_dir, output)


@app.command(epilog=exit_codes_text(exits.selected(0, 2, 10, 11, 12, 13, 14, 16, 24, 26)))
def verify(data_dir: DataDir, output: OutputOption = Output.TABLE) -> None:
    """Check a data directory for corruption.

    This checks every page, checksum and index, as a starting node does, and reports the first
    error. If the mark of an earlier exit keeps the node from starting, this exits with its code.
    """
    from huffleraft.cli.inspect.directory import verify_directory

    verify_directory(data_dir, output)


@app.command(epilog=_EPILOG)
def snapshot(
    path: Annotated[
        Path,
        typer.Argument(
            metavar="DATA_DIR|FILE", help="A node's data directory, or a backup of a cluster."
        ),
    ],
    values: Annotated[
        bool, typer.Option("--values", help="Also show every key and its value.")
    ] = False,
    output: OutputOption = Output.TABLE,
) -> None:
    """Verify a snapshot or backup, and show what it contains.

    The output has the snapshot's cluster, index, members, number of keys and size. JSON output has
    one line per snapshot.

    FILE is a backup saved by `huffleraft cluster backup`. A data directory contains snapshot files
    only if the node has made some for other nodes or received some from them.
    """
    from huffleraft.cli.inspect.snapshot import show_snapshot

    show_snapshot(path, output, values=values)
