"""The options and help text of `huffleraft restore`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from huffleraft.cli.common import exits, options
from huffleraft.cli.common.node_options import MachineOption
from huffleraft.system.standard_streams import exit_codes_text

app = typer.Typer(rich_markup_mode=None)


@app.command(epilog=exit_codes_text(exits.selected(0, 1, 2, 10, 11, 12, 14, 16, 18, 20, 23)))
def restore(
    data_dir: Annotated[
        Path,
        typer.Option(
            metavar="DIR", help="The new node's data directory. It must not hold a node yet."
        ),
    ],
    file: Annotated[
        Path | None,
        typer.Argument(metavar="FILE", help="A backup saved by `huffleraft cluster backup`."),
    ] = None,
    node_id: Annotated[
        str | None,
        options.node_id(
            "--id",
            help_="The new node's id, which may be an id from the old cluster. Random by default.",
        ),
    ] = None,
    from_data_dir: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Restore from a stopped node's data directory instead of FILE. Use this when a "
            "majority of the nodes is permanently lost.",
        ),
    ] = None,
    machine: MachineOption = None,
    force: Annotated[
        bool,
        typer.Option(
            "--force", help="With --from-data-dir: accept that acknowledged writes may be lost."
        ),
    ] = False,
) -> None:
    """Create the first node of a new cluster from a backup.

    The node has all of the backup's keys, with their versions. Start it with `huffleraft serve
    --data-dir DIR`. Then start the other nodes with empty data directories, and have them join it.

    Nodes of the old cluster cannot connect to the new cluster, but new nodes may reuse the old node
    ids. --machine is only needed with --from-data-dir.
    """
    from huffleraft.cli.restore.directory import from_backup, from_survivor

    if file is not None and from_data_dir is None:
        with exits.exit_on_sigterm():
            from_backup(file, data_dir, node_id)
    elif from_data_dir is not None and file is None:
        with exits.exit_on_sigterm():
            from_survivor(from_data_dir, data_dir, node_id, machine, force=force)
    else:
        raise typer.BadParameter("give either a backup FILE or --from-data-dir")
