"""Options of `serve` that other commands, such as `dev` and `restore`, accept too."""

from __future__ import annotations

from enum import StrEnum

import click

from huffleraft.cli.common.option_types import EnumChoice


class Backend(StrEnum):
    """The async library that a node runs on."""

    ASYNCIO = "asyncio"
    TRIO = "trio"


class LogLevel(StrEnum):
    """The lowest severity that a node logs."""

    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


backend = click.option(
    "--backend",
    type=EnumChoice(Backend),
    default=Backend.ASYNCIO.value,
    help="The async library to run on.",
)
log_level = click.option(
    "--log-level",
    type=EnumChoice(LogLevel),
    default=LogLevel.INFO.value,
    help="The lowest severity to log.",
)
machine = click.option(
    "--machine",
    metavar="MODULE:CLASS",
    help="Replicate an instance of this Python class instead of the key-value store.",
)
snapshot_entries = click.option(
    "--snapshot-entries",
    type=int,
    default=30_000,
    metavar="N",
    help="Take a snapshot after every N applied log entries.",
)
trailing_entries = click.option(
    "--trailing-entries",
    type=int,
    metavar="N",
    help="Keep N older log entries after taking a snapshot, so that a lagging follower can "
    "catch up from the log. The default is --snapshot-entries, but at least 1000.",
)
lease_reads = click.option(
    "--lease-reads",
    is_flag=True,
    help="Enable leader leases, so that clients can read with `--consistency lease`. Set this "
    "on all nodes or on none.",
)
forward = click.option(
    "--forward",
    is_flag=True,
    help="Forward requests to the leader instead of redirecting the client. Use this behind a "
    "load balancer, or for clients that do not follow redirects.",
)
