"""The options and help text of the `huffleraft cluster` commands."""

from __future__ import annotations

import sys
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from huffleraft import naming
from huffleraft.cli.common import exits, options
from huffleraft.cli.common.node_options import LogLevel
from huffleraft.cli.common.option_types import EnumChoice, NumberRange
from huffleraft.cli.common.output import Output, output_option
from huffleraft.cli.common.security import client_group
from huffleraft.system.standard_streams import exit_codes_text

if TYPE_CHECKING:
    from huffleraft.cli.cluster.members import Request

app = client_group("cluster", help_="Inspect and administer a cluster, and change its membership.")

_EPILOG = exit_codes_text(exits.MEMBER_EXIT_CODES)

_endpoints_option = click.option(
    "--endpoints",
    type=options.as_parser(options.parse_addresses),
    default="127.0.0.1:7201",
    metavar="HOST:PORT,...",
    envvar="HUFFLERAFT_ENDPOINTS",
    show_envvar=True,
    help="The addresses of one or more members of the cluster.",
)
_timeout_option = partial(
    click.option,
    "--timeout",
    type=NumberRange(min=0.01, max=86_400),
    metavar="S",
    help="Give up after this many seconds.",
)

_force_option = click.option(
    "--force",
    is_flag=True,
    help="Make the change even if too few voters are responding to form a quorum afterwards. "
    "The cluster cannot commit anything without a quorum.",
)


@app.command(epilog=exit_codes_text(exits.selected(0, 2, 16, 30, 31, 32)))
@_endpoints_option
@click.option(
    "--timeout",
    type=NumberRange(min=0.01),
    default=2.0,
    metavar="S",
    help="Seconds to wait for each member's response.",
)
@output_option
def status(endpoints: options.Addresses, timeout: float, output: Output) -> None:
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

    sys.exit(show_status(endpoints.each, timeout, output))


@app.command(epilog=exit_codes_text(exits.VERIFY_EXIT_CODES))
@_endpoints_option
@_timeout_option(default=60.0)
@output_option
def verify(endpoints: options.Addresses, timeout: float, output: Output) -> None:
    """Check that all members hold the same state.

    Each member reads all of its keys and hashes its state at the same log index, while the cluster
    keeps serving requests. Members that differ from the majority are reported. If the nodes run
    with --access, this command needs the admin role.
    """
    from huffleraft.cli.cluster.verify import verify_members

    sys.exit(verify_members(endpoints.each, timeout, output))


@app.command(epilog=_EPILOG)
@_endpoints_option
@_timeout_option(default=5.0)
@output_option
def members(endpoints: options.Addresses, timeout: float, output: Output) -> None:
    """List the members of the cluster.

    The list comes from a single node. Use `huffleraft cluster status` to query every member.
    """
    from huffleraft.cli.cluster.members import list_members

    list_members(_request(endpoints, timeout, output))


@app.command(epilog=_EPILOG)
@click.argument(
    "addresses",
    type=options.as_parser(options.parse_advertised),
    nargs=-1,
    required=True,
    metavar="ADDRESS...",
    help="The HOST:PORT at which the members can reach each new node.",
)
@click.option(
    "--id",
    "node_id",
    type=options.as_parser(options.parse_node_id),
    metavar="ID",
    help="Add the node only if it has this id. Needs a single ADDRESS.",
)
@click.option(
    "--learner",
    is_flag=True,
    help="Add the nodes as learners, which receive the log but do not vote.",
)
@_endpoints_option
@_timeout_option(default=60.0)
@output_option
def join(
    *,
    addresses: tuple[naming.Address, ...],
    node_id: str | None,
    learner: bool,
    endpoints: options.Addresses,
    timeout: float,
    output: Output,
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
        raise click.BadParameter("--id can only be used with a single address")
    nodes = nodes_to_add(addresses, node_id=node_id, learner=learner)
    change_members(_request(endpoints, timeout, output), MemberChange(add=nodes))


@app.command(epilog=_EPILOG)
@click.argument(
    "node_ids",
    type=options.as_parser(options.parse_node_id),
    nargs=-1,
    required=True,
    metavar="ID...",
    help="The ids of the learners to promote.",
)
@_endpoints_option
@_timeout_option(default=60.0)
@output_option
def promote(
    node_ids: tuple[str, ...], endpoints: options.Addresses, timeout: float, output: Output
) -> None:
    """Promote learners to voters.

    They are all promoted together, once they have caught up with the log.
    """
    from huffleraft.cli.cluster.members import change_members
    from huffleraft.node.wire import MemberChange

    wanted = MemberChange(promote=node_ids)
    change_members(_request(endpoints, timeout, output), wanted)


@app.command(epilog=_EPILOG)
@click.argument(
    "node_ids",
    type=options.as_parser(options.parse_node_id),
    nargs=-1,
    required=True,
    metavar="ID...",
    help="The ids of the members to remove. They can never be reused.",
)
@_force_option
@_endpoints_option
@_timeout_option(default=60.0)
@output_option
def remove(
    *,
    node_ids: tuple[str, ...],
    force: bool,
    endpoints: options.Addresses,
    timeout: float,
    output: Output,
) -> None:
    """Remove members permanently.

    They are all removed together. It is not an error if a member has already been removed.
    """
    from huffleraft.cli.cluster.members import change_members
    from huffleraft.node.wire import MemberChange

    wanted = MemberChange(remove=node_ids, force=force)
    change_members(_request(endpoints, timeout, output), wanted)


@app.command(epilog=_EPILOG)
@click.option(
    "--add",
    type=options.as_parser(options.parse_advertised),
    multiple=True,
    metavar="ADDRESS",
    help="The HOST:PORT of a node to add. Can be repeated.",
)
@click.option(
    "--promote",
    type=options.as_parser(options.parse_node_id),
    multiple=True,
    metavar="ID",
    help="A learner to promote to a voter. Can be repeated.",
)
@click.option(
    "--remove",
    type=options.as_parser(options.parse_node_id),
    multiple=True,
    metavar="ID",
    help="A member to remove. Can be repeated.",
)
@_force_option
@_endpoints_option
@_timeout_option(default=60.0)
@output_option
def change(
    *,
    add: tuple[naming.Address, ...],
    promote: tuple[str, ...],
    remove: tuple[str, ...],
    force: bool,
    endpoints: options.Addresses,
    timeout: float,
    output: Output,
) -> None:
    """Add, promote and remove members in one change.

    New nodes first catch up as learners. Then the whole set of voters changes in a single step
    (joint consensus), so you can replace one voter or all of them without ever being a voter short.
    """
    from huffleraft.cli.cluster.members import change_members, nodes_to_add
    from huffleraft.node.wire import MemberChange

    if not (add or promote or remove):
        raise click.BadParameter("give at least one of --add ADDRESS, --promote ID or --remove ID")
    wanted = MemberChange(
        add=nodes_to_add(add),
        promote=promote,
        remove=remove,
        force=force,
    )
    change_members(_request(endpoints, timeout, output), wanted)


@app.command(epilog=_EPILOG)
@click.argument(
    "node_id",
    type=options.as_parser(options.parse_node_id),
    required=False,
    metavar="[ID]",
    help="The voter that should become leader. By default, the leader picks a successor.",
)
@_endpoints_option
@_timeout_option(default=10.0)
@output_option
def transfer(
    node_id: str | None, endpoints: options.Addresses, timeout: float, output: Output
) -> None:
    """Transfer leadership to another member.

    The command waits for the transfer, and prints the new leader. During the transfer, clients are
    briefly asked to retry; no write is left with an unknown outcome. A leader that receives SIGTERM
    transfers its leadership automatically.
    """
    from huffleraft.cli.cluster.members import transfer_leadership

    transfer_leadership(_request(endpoints, timeout, output), node_id)


@app.command(epilog=_EPILOG)
@_endpoints_option
@_timeout_option(default=10.0)
@output_option
def upgrade(endpoints: options.Addresses, timeout: float, output: Output) -> None:
    """Raise the cluster version to enable new features.

    Run this after upgrading every member to a new release. Members can be downgraded to the
    previous release before you run it, but not afterwards. It first compares the members' states,
    and changes nothing if they differ. A cluster below version 9 reaches that version by itself.
    The output shows the cluster version as LEVEL.
    """
    from huffleraft.cli.cluster.members import upgrade_cluster

    upgrade_cluster(_request(endpoints, timeout, output))


@app.command("log-level", epilog=_EPILOG)
@click.argument("level", type=EnumChoice(LogLevel), help="The lowest severity to log.")
@_endpoints_option
@_timeout_option(default=5.0)
def log_level(level: LogLevel, endpoints: options.Addresses, timeout: float) -> None:
    """Change the log level of running nodes.

    This affects only the nodes listed in --endpoints, and lasts until they are restarted.
    """
    from huffleraft.cli.cluster.members import set_log_level

    set_log_level(_request(endpoints, timeout, Output.TABLE), level.value)


@app.command(epilog=_EPILOG)
@_endpoints_option
@click.option(
    "--timeout",
    type=NumberRange(min=0.01, max=86_400),
    default=300.0,
    metavar="S",
    help="The timeout for each node, in seconds.",
)
@output_option
def snapshot(endpoints: options.Addresses, timeout: float, output: Output) -> None:
    """Make nodes take a snapshot and compact their logs now.

    Nodes also take snapshots automatically. This command asks the nodes listed in --endpoints, one
    at a time. Each one shortens its log as far as `huffleraft serve --trailing-entries` allows, and
    returns the free space in its database to the file system. The output shows the size of each
    data directory before and after.
    """
    from huffleraft.cli.cluster.snapshot import take_snapshots

    sys.exit(take_snapshots(_request(endpoints, timeout, output)))


@app.command(epilog=_EPILOG)
@click.argument("file", type=click.Path(path_type=Path), help="The backup file to write.")
@_endpoints_option
@click.option(
    "--timeout",
    type=NumberRange(min=0.01, max=86_400),
    default=300.0,
    metavar="S",
    help="Seconds to wait for the node to take a snapshot, and then for each 256 KiB of "
    "the download.",
)
@output_option
def backup(file: Path, endpoints: options.Addresses, timeout: float, output: Output) -> None:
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
