"""The options and help text of the `huffleraft cluster` commands."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from huffleraft import naming
from huffleraft.cli.common import exits, options
from huffleraft.cli.common.node_options import LogLevel
from huffleraft.cli.common.output import Output, OutputOption
from huffleraft.cli.common.security import add_security_options
from huffleraft.system.standard_streams import exit_codes_text

if TYPE_CHECKING:
    from huffleraft.cli.cluster.members import Request

app = typer.Typer(
    name="cluster",
    help="Inspect and administer a cluster, and change its membership.",
    no_args_is_help=True,
    rich_markup_mode=None,
)
add_security_options(app)

_EPILOG = exit_codes_text(exits.MEMBER_EXIT_CODES)

_LOCAL: Any = "127.0.0.1:7201"
"""The default of --endpoints. Typer parses this string into `Addresses`, as it does user input."""

Endpoints = Annotated[
    options.Addresses,
    typer.Option(
        metavar="HOST:PORT,...",
        parser=options.as_parser(options.parse_addresses),
        envvar="HUFFLERAFT_ENDPOINTS",
        show_envvar=True,
        help="The addresses of one or more members of the cluster.",
    ),
]
Seconds = Annotated[
    float,
    typer.Option(
        "--timeout", metavar="S", min=0.01, max=86_400, help="Give up after this many seconds."
    ),
]

Force = Annotated[
    bool,
    typer.Option(
        "--force",
        help="Make the change even if too few voters are responding to form a quorum afterwards. "
        "The cluster cannot commit anything without a quorum.",
    ),
]


def _ids(help_: str) -> Any:
    """Return a typer argument that takes one or more member ids."""
    return typer.Argument(metavar="ID", parser=options.as_parser(options.parse_node_id), help=help_)


@app.command(epilog=exit_codes_text(exits.selected(0, 2, 16, 30, 31, 32)))
def status(
    endpoints: Endpoints = _LOCAL,
    timeout: Annotated[
        float,
        typer.Option(metavar="S", min=0.01, help="Seconds to wait for each member's response."),
    ] = 2.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show the status of every member.

    The members are discovered through --endpoints. An unreachable member gets a row too, with the
    reason under WHY. LAG is the number of committed entries that a member has not applied yet.
    STANDING is its member role: voter, learner (does not vote), or leaving (votes until the current
    membership change completes).

    The exit code is 0 only if there is a leader, and it and a quorum respond and can write. A
    quorum is a majority of the voters and, during a membership change, also a majority of the old
    voters. The exit code is 31 if the cluster has detected that a member's state differs from
    the others'. It is 32 if a node refuses a peer because of its identity, or if the nodes belong
    to more than one cluster.
    """
    from huffleraft.cli.cluster.status import show_status

    raise typer.Exit(show_status(endpoints.each, timeout, output))


@app.command(epilog=exit_codes_text(exits.VERIFY_EXIT_CODES))
def verify(
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 60.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Check that all members hold the same state.

    Each member reads all of its keys and hashes its state at the same log index, while the cluster
    keeps serving requests. Members that differ from the majority are reported. If the nodes run
    with --access, this command needs the admin role.
    """
    from huffleraft.cli.cluster.verify import verify_members

    raise typer.Exit(verify_members(endpoints.each, timeout, output))


@app.command(epilog=_EPILOG)
def members(
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the members of the cluster.

    The list comes from a single node. Use `huffleraft cluster status` to query every member.
    """
    from huffleraft.cli.cluster.members import list_members

    list_members(_request(endpoints, timeout, output))


@app.command(epilog=_EPILOG)
def join(
    addresses: Annotated[
        list[naming.Address],
        typer.Argument(
            metavar="ADDRESS",
            parser=options.as_parser(options.parse_advertised),
            help="The HOST:PORT at which the members can reach each new node.",
        ),
    ],
    node_id: Annotated[
        str | None,
        options.node_id(
            "--id", help_="Add the node only if it has this id. Needs a single ADDRESS."
        ),
    ] = None,
    learner: Annotated[
        bool,
        typer.Option(
            "--learner", help="Add the nodes as learners, which receive the log but do not vote."
        ),
    ] = False,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 60.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Add running nodes to the cluster.

    Each node joins as a learner, and becomes a voter once it has caught up with the log. A node
    that was started with --learner remains a learner until it is promoted. If ADDRESS is the new
    address of an existing member, the cluster updates that member's address.

    Start each new node with `huffleraft serve --join` first. Such a node also asks the cluster to
    add it, even without this command.
    """
    from huffleraft.cli.cluster.members import change_members, nodes_to_add
    from huffleraft.node.wire import MemberChange

    if node_id is not None and len(addresses) > 1:
        raise typer.BadParameter("--id can only be used with a single address")
    nodes = nodes_to_add(addresses, node_id=node_id, learner=learner)
    change_members(_request(endpoints, timeout, output), MemberChange(add=nodes))


@app.command(epilog=_EPILOG)
def promote(
    node_ids: Annotated[list[str], _ids("The ids of the learners to promote.")],
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 60.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Promote learners to voters.

    They are all promoted together, once they have caught up with the log.
    """
    from huffleraft.cli.cluster.members import change_members
    from huffleraft.node.wire import MemberChange

    wanted = MemberChange(promote=tuple(node_ids))
    change_members(_request(endpoints, timeout, output), wanted)


@app.command(epilog=_EPILOG)
def remove(
    node_ids: Annotated[
        list[str], _ids("The ids of the members to remove. They can never be reused.")
    ],
    force: Force = False,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 60.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Remove members permanently.

    They are all removed together. It is not an error if a member has already been removed.
    """
    from huffleraft.cli.cluster.members import change_members
    from huffleraft.node.wire import MemberChange

    wanted = MemberChange(remove=tuple(node_ids), force=force)
    change_members(_request(endpoints, timeout, output), wanted)


@app.command(epilog=_EPILOG)
def change(
    add: Annotated[
        list[naming.Address] | None,
        typer.Option(
            metavar="ADDRESS",
            parser=options.as_parser(options.parse_advertised),
            help="The HOST:PORT of a node to add. Can be repeated.",
        ),
    ] = None,
    promote: Annotated[
        list[str] | None,
        options.node_id(help_="A learner to promote to a voter. Can be repeated."),
    ] = None,
    remove: Annotated[
        list[str] | None,
        options.node_id(help_="A member to remove. Can be repeated."),
    ] = None,
    force: Force = False,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 60.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Add, promote and remove members in one change.

    New nodes first catch up as learners. Then the whole set of voters changes in a single step
    (joint consensus), so you can replace one voter or all of them without ever being a voter short.
    """
    from huffleraft.cli.cluster.members import change_members, nodes_to_add
    from huffleraft.node.wire import MemberChange

    if not (add or promote or remove):
        raise typer.BadParameter("give at least one of --add ADDRESS, --promote ID or --remove ID")
    wanted = MemberChange(
        add=nodes_to_add(add or ()),
        promote=tuple(promote or ()),
        remove=tuple(remove or ()),
        force=force,
    )
    change_members(_request(endpoints, timeout, output), wanted)


@app.command(epilog=_EPILOG)
def transfer(
    node_id: Annotated[
        str | None,
        typer.Argument(
            metavar="ID",
            parser=options.as_parser(options.parse_node_id),
            help="The voter that should become leader. By default, the leader picks a successor.",
        ),
    ] = None,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 10.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Transfer leadership to another member.

    The command waits for the transfer, and prints the new leader. During the transfer, clients are
    briefly asked to retry; no write is left with an unknown outcome. A leader that receives SIGTERM
    transfers its leadership automatically.
    """
    from huffleraft.cli.cluster.members import transfer_leadership

    transfer_leadership(_request(endpoints, timeout, output), node_id)


@app.command(epilog=_EPILOG)
def upgrade(
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 10.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Raise the cluster version to enable new features.

    Run this after upgrading every member to a new release. Members can be downgraded to the
    previous release before you run it, but not afterwards. It first compares the members' states,
    and changes nothing if they differ. The output shows the cluster version as LEVEL.
    """
    from huffleraft.cli.cluster.members import upgrade_cluster

    upgrade_cluster(_request(endpoints, timeout, output))


@app.command("log-level", epilog=_EPILOG)
def log_level(
    level: Annotated[LogLevel, typer.Argument(help="The lowest severity to log.")],
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
) -> None:
    """Change the log level of running nodes.

    This affects only the nodes listed in --endpoints, and lasts until they are restarted.
    """
    from huffleraft.cli.cluster.members import set_log_level

    set_log_level(_request(endpoints, timeout, Output.TABLE), level.value)


@app.command(epilog=_EPILOG)
def snapshot(
    endpoints: Endpoints = _LOCAL,
    timeout: Annotated[
        float,
        typer.Option(
            "--timeout",
            metavar="S",
            min=0.01,
            max=86_400,
            help="The timeout for each node, in seconds.",
        ),
    ] = 300.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Make nodes take a snapshot and compact their logs now.

    Nodes also take snapshots automatically. This command asks the nodes listed in --endpoints, one
    at a time. Each one shortens its log as far as `huffleraft serve --trailing-entries` allows, and
    returns the free space in its database to the file system. The output shows the size of each
    data directory before and after.
    """
    from huffleraft.cli.cluster.snapshot import take_snapshots

    raise typer.Exit(take_snapshots(_request(endpoints, timeout, output)))


@app.command(epilog=_EPILOG)
def backup(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="The backup file to write.")],
    endpoints: Endpoints = _LOCAL,
    timeout: Annotated[
        float,
        typer.Option(
            "--timeout",
            metavar="S",
            min=0.01,
            max=86_400,
            help="Seconds to wait for the node to take a snapshot, and then for each 256 KiB of "
            "the download.",
        ),
    ] = 300.0,
    output: OutputOption = Output.TABLE,
) -> None:
    """Save a consistent backup of the cluster to a file.

    The backup includes every write that was acknowledged before the command started, and the
    cluster keeps serving requests. FILE is replaced atomically, and only its owner can read it. Use
    `huffleraft restore` to create a new cluster from it.
    """
    from huffleraft.cli.cluster.backup import save_backup

    with exits.exit_on_sigterm():
        save_backup(_request(endpoints, timeout, output), file)


def _request(endpoints: options.Addresses, timeout: float, output: Output) -> Request:
    from huffleraft.cli.cluster.members import Request

    return Request(endpoints, timeout, output)
