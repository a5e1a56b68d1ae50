"""The options and help text of `huffleraft dev`."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from huffleraft.cli.common import exits, node_options
from huffleraft.cli.common.option_sources import ConfigurableCommand, config_option
from huffleraft.system.standard_streams import exit_codes_text


@click.command(cls=ConfigurableCommand, epilog=exit_codes_text(exits.EXIT_CODES))
@click.option(
    "--nodes",
    "-n",
    type=click.IntRange(min=1, max=9),
    show_default="3",
    help="How many nodes to run.",
)
@click.option(
    "--data-dir",
    "--data",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Keep the data in this directory. If it already holds a cluster, restart that "
    "cluster. By default the data is deleted on exit.",
)
@click.option(
    "--first-port",
    type=click.IntRange(min=1024, max=31_990),
    default=7201,
    metavar="PORT",
    help="Where to start looking for free ports for a new cluster.",
)
@click.option(
    "--secure",
    is_flag=True,
    help="Create a CA and certificates for a new cluster, and require TLS.",
)
@node_options.machine
@node_options.snapshot_entries
@node_options.trailing_entries
@node_options.lease_reads
@node_options.forward
@node_options.log_level
@node_options.backend
@config_option
def dev(
    *,
    nodes: int | None,
    data_dir: Path | None,
    first_port: int,
    secure: bool,
    machine: str | None,
    snapshot_entries: int,
    trailing_entries: int | None,
    lease_reads: bool,
    forward: bool,
    log_level: node_options.LogLevel,
    backend: node_options.Backend,
    config: Path | None,
) -> None:
    """Run a local cluster in this terminal, for trying things out.

    Ctrl-C shuts the cluster down gracefully, and a second Ctrl-C stops it immediately.
    """
    del config  # the file's values have already been applied to the other options
    from huffleraft.cli.dev.cluster import run

    flags: dict[str, str | int] = {
        "--snapshot-entries": snapshot_entries,
        "--lease-reads": lease_reads,
        "--forward": forward,
        "--log-level": log_level.value,
        "--backend": backend.value,
    }
    if trailing_entries is not None:
        flags["--trailing-entries"] = trailing_entries
    if machine is not None:
        flags["--machine"] = machine
    sys.exit(run(nodes, data_dir, first_port, flags, secure=secure))
