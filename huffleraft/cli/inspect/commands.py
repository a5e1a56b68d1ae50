"""The options and help text of the `huffleraft inspect` commands."""

from __future__ import annotations

from pathlib import Path

import click

from huffleraft.cli.common import exits
from huffleraft.cli.common.output import Output, output_option
from huffleraft.cli.common.parsing import Group
from huffleraft.system.standard_streams import exit_codes_text

app = Group(
    name="inspect",
    help="Examine a stopped node's data or a backup, read-only.",
)

_data_dir_argument = click.argument(
    "data_dir", type=click.Path(path_type=Path), help="A node's data directory."
)

_EPILOG = exit_codes_text(exits.selected(0, 2, 10, 11, 12, 14, 16))


@app.command(epilog=_EPILOG)
@_data_dir_argument
@click.option("--values", is_flag=True, help="Also show each command's key and value.")
@output_option
def log(*, data_dir: Path, values: bool, output: Output) -> None:
    """List the log entries with their index, term, kind and size.

    JSON output has one line per entry.
    """
    from huffleraft.cli.inspect.directory import show_log

    show_log(data_dir, output, values=values)


@app.command(epilog=_EPILOG)
@_data_dir_argument
@output_option
def state(data_dir: Path, output: Output) -> None:
    """Summarize a node's stored state.

    This shows its id, its vote, its last log index and last applied index, the number of its keys,
    its state hash, and its file sizes.
    """
    from huffleraft.cli.inspect.directory import show_state

    show_state(data_dir, output)


@app.command(epilog=exit_codes_text(exits.selected(0, 2, 10, 11, 12, 13, 14, 16, 24, 26)))
@_data_dir_argument
@output_option
def verify(data_dir: Path, output: Output) -> None:
    """Check a data directory for corruption.

    This checks every page, checksum and index, as a starting node does, and reports the first
    error. If the mark of an earlier exit keeps the node from starting, this exits with its code.
    """
    from huffleraft.cli.inspect.directory import verify_directory

    verify_directory(data_dir, output)


@app.command(epilog=_EPILOG)
@click.argument(
    "path",
    type=click.Path(path_type=Path),
    metavar="DATA_DIR|FILE",
    help="A node's data directory, or a backup of a cluster.",
)
@click.option("--values", is_flag=True, help="Also show every key and its value.")
@output_option
def snapshot(*, path: Path, values: bool, output: Output) -> None:
    """Verify a snapshot or backup, and show what it contains.

    The output has the snapshot's cluster, index, members, number of keys and size. JSON output has
    one line per snapshot.

    FILE is a backup saved by `huffleraft cluster backup`. A data directory contains snapshot files
    only if the node has made some for other nodes or received some from them.
    """
    from huffleraft.cli.inspect.snapshot import show_snapshot

    show_snapshot(path, output, values=values)
