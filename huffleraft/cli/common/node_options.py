"""Options of `serve` that other commands, such as `dev` and `restore`, accept too."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

import typer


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


BackendOption = Annotated[Backend, typer.Option(help="The async library to run on.")]
LogLevelOption = Annotated[LogLevel, typer.Option(help="The lowest severity to log.")]
MachineOption = Annotated[
    str | None,
    typer.Option(
        "--machine",
        metavar="MODULE:CLASS",
        help="Replicate an instance of this Python class instead of the key-value store.",
    ),
]
SnapshotEntriesOption = Annotated[
    int, typer.Option(metavar="N", help="Take a snapshot after every N applied log entries.")
]
TrailingEntriesOption = Annotated[
    int | None,
    typer.Option(
        metavar="N",
        help="Keep N older log entries after taking a snapshot, so that a lagging follower can "
        "catch up from the log. The default is --snapshot-entries, but at least 1000.",
    ),
]
LeaseReadsOption = Annotated[
    bool,
    typer.Option(
        "--lease-reads",
        help="Enable leader leases, so that clients can read with `--consistency lease`. Set this "
        "on all nodes or on none.",
    ),
]
ForwardOption = Annotated[
    bool,
    typer.Option(
        "--forward",
        help="Forward requests to the leader instead of redirecting the client. Use this behind a "
        "load balancer, or for clients that do not follow redirects.",
    ),
]
