"""The options and help text of `huffleraft restore`."""

from __future__ import annotations

from pathlib import Path

import click

from huffleraft.cli.common import exits, node_options, options
from huffleraft.system.standard_streams import exit_codes_text


@click.command(epilog=exit_codes_text(exits.selected(0, 1, 2, 10, 11, 12, 14, 16, 18, 20, 23)))
@click.option(
    "--data-dir",
    type=click.Path(path_type=Path),
    required=True,
    metavar="DIR",
    help="The new node's data directory. It must not hold a node yet.",
)
@click.argument(
    "file",
    type=click.Path(path_type=Path),
    required=False,
    help="A backup saved by `huffleraft cluster backup`.",
)
@click.option(
    "--id",
    "node_id",
    type=options.as_parser(options.parse_node_id),
    metavar="ID",
    help="The new node's id, which may be an id from the old cluster. Random by default.",
)
@click.option(
    "--from-data-dir",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Restore from a stopped node's data directory instead of FILE. Use this when a "
    "majority of the nodes is permanently lost.",
)
@node_options.machine
@click.option(
    "--force",
    is_flag=True,
    help="With --from-data-dir: accept that acknowledged writes may be lost.",
)
def restore(
    *,
    data_dir: Path,
    file: Path | None,
    node_id: str | None,
    from_data_dir: Path | None,
    machine: str | None,
    force: bool,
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
        raise click.BadParameter("give either a backup FILE or --from-data-dir")
