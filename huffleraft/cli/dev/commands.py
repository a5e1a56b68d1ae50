"""The options and help text of `huffleraft dev`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from huffleraft.cli.common import exits, node_options
from huffleraft.cli.common.option_sources import ConfigOption, ConfigurableCommand
from huffleraft.system.standard_streams import exit_codes_text

app = typer.Typer(rich_markup_mode=None)


@app.command(cls=ConfigurableCommand, epilog=exit_codes_text(exits.EXIT_CODES))
def dev(
    nodes: Annotated[
        int | None,
        typer.Option(
            "--nodes", "-n", min=1, max=9, show_default="3", help="How many nodes to run."
        ),
    ] = None,
    data_dir: Annotated[
        Path | None,
        typer.Option(
            "--data-dir",
            "--data",
            metavar="DIR",
            help="Keep the data in this directory. If it already holds a cluster, restart that "
            "cluster. By default the data is deleted on exit.",
        ),
    ] = None,
    first_port: Annotated[
        int,
        typer.Option(
            metavar="PORT",
            min=1024,
            max=31_990,
            help="Where to start looking for free ports for a new cluster.",
        ),
    ] = 7201,
    secure: Annotated[
        bool,
        typer.Option(
            "--secure", help="Create a CA and certificates for a new cluster, and require TLS."
        ),
    ] = False,
    machine: node_options.MachineOption = None,
    snapshot_entries: node_options.SnapshotEntriesOption = 30_000,
    trailing_entries: node_options.TrailingEntriesOption = None,
    lease_reads: node_options.LeaseReadsOption = False,
    forward: node_options.ForwardOption = False,
    log_level: node_options.LogLevelOption = node_options.LogLevel.INFO,
    backend: node_options.BackendOption = node_options.Backend.ASYNCIO,
    config: ConfigOption = None,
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
    raise typer.Exit(run(nodes, data_dir, first_port, flags, secure=secure))
