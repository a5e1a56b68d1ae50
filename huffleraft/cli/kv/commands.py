"""The options and help text of the `huffleraft kv` commands."""

from __future__ import annotations

from enum import StrEnum
from functools import partial

import click

from huffleraft.cli.common import exits
from huffleraft.cli.common.option_types import EnumChoice, NumberRange
from huffleraft.cli.common.output import Output
from huffleraft.cli.common.parsing import KeyCommand
from huffleraft.cli.common.security import client_group
from huffleraft.system.platforms import refuse_on_windows
from huffleraft.system.standard_streams import exit_codes_text

_EPILOG = exit_codes_text(exits.KV_EXIT_CODES)

app = client_group("kv", help_="Read, write, watch and lock keys.", epilog=_EPILOG)


_endpoints_option = click.option(
    "--endpoints",
    default="127.0.0.1:7201",
    metavar="HOST:PORT,...",
    envvar="HUFFLERAFT_ENDPOINTS",
    show_envvar=True,
    help="The nodes to contact. They are tried in turn until one responds.",
)
_timeout_option = partial(
    click.option, "--timeout", type=float, metavar="S", help="Give up after this many seconds."
)


class Consistency(StrEnum):
    """The consistency level of a read; see `huffleraft.node.consistency`."""

    LINEARIZABLE = "linearizable"
    LEASE = "lease"
    STALE = "stale"


_consistency_option = click.option(
    "--consistency",
    type=EnumChoice(Consistency),
    default=Consistency.LINEARIZABLE.value,
    help="linearizable: the read sees every acknowledged write. lease: the leader responds "
    "without contacting other nodes, which needs `serve --lease-reads`. stale: any node "
    "responds immediately, possibly with old data.",
)
_output_option = click.option(
    "--output",
    "-o",
    type=EnumChoice(Output),
    default=Output.TABLE.value,
    help="The output format. In json and jsonl, values are in base64, and a stale read "
    "reports its staleness.",
)
_key_argument = click.argument("key", help="The key.")
_value_argument = click.argument(
    "value",
    default="-",
    help="The value. If it is - or omitted, it is read from standard input, "
    "which must not be empty.",
)


@app.command(cls=KeyCommand, epilog=_EPILOG)
@_key_argument
@_endpoints_option
@_timeout_option(default=5.0)
@_consistency_option
@click.option(
    "--max-staleness",
    type=float,
    metavar="S",
    help="With --consistency stale: reject a result that may be more than this many seconds old.",
)
@_output_option
def get(
    key: str,
    endpoints: str,
    timeout: float,
    consistency: Consistency,
    max_staleness: float | None,
    output: Output,
) -> None:
    """Write a key's value to standard output, as raw bytes."""
    from huffleraft.cli.kv import requests

    as_json = output is not Output.TABLE
    requests.get(endpoints, timeout, key, consistency.value, max_staleness, as_json=as_json)


@app.command(cls=KeyCommand, epilog=_EPILOG)
@_key_argument
@_value_argument
@click.option(
    "--ttl", type=click.IntRange(min=1), metavar="S", help="Delete the key after this many seconds."
)
@_endpoints_option
@_timeout_option(default=5.0)
def put(key: str, value: str, ttl: int | None, endpoints: str, timeout: float) -> None:
    """Set the value of a key."""
    if ttl is not None:
        from huffleraft.cli.kv import coordination

        coordination.put_with_ttl(endpoints, timeout, key, value, ttl)
        return
    from huffleraft.cli.kv import requests

    requests.put(endpoints, timeout, key, value)


@app.command(cls=KeyCommand, epilog=_EPILOG)
@_key_argument
@click.option(
    "--prefix", is_flag=True, help="Delete all keys with the prefix KEY (at most 10,000)."
)
@_endpoints_option
@_timeout_option(default=5.0)
def delete(*, key: str, prefix: bool, endpoints: str, timeout: float) -> None:
    """Delete a key. It is not an error if the key does not exist."""
    if prefix:
        from huffleraft.cli.kv import coordination

        coordination.delete_prefix(endpoints, timeout, key)
        return
    from huffleraft.cli.kv import requests

    requests.delete(endpoints, timeout, key)


@app.command(cls=KeyCommand, epilog=_EPILOG)
@_key_argument
@_value_argument
@click.option("--old", metavar="VALUE", help="Set the key only if this is its current value.")
@click.option("--missing", is_flag=True, help="Set the key only if it does not exist.")
@_endpoints_option
@_timeout_option(default=5.0)
def cas(
    *, key: str, value: str, old: str | None, missing: bool, endpoints: str, timeout: float
) -> None:
    """Compare and set: set a key only if it has the expected value."""
    if (old is None) != missing:
        raise click.BadParameter("give either --old VALUE or --missing")
    from huffleraft.cli.kv import requests

    requests.cas(endpoints, timeout, key, old, value)


@app.command(cls=KeyCommand, epilog=_EPILOG)
@_key_argument
@click.argument(
    "amount", type=int, default=1, metavar="[N]", help="The integer to add. By default, 1."
)
@_endpoints_option
@_timeout_option(default=5.0)
def add(key: str, amount: int, endpoints: str, timeout: float) -> None:
    """Add to the integer stored in a key, and print the sum.

    A key that does not exist counts as 0.
    """
    from huffleraft.cli.kv import coordination

    coordination.add(endpoints, timeout, key, amount)


@app.command(epilog=_EPILOG)
@_endpoints_option
@_timeout_option(default=5.0)
def transact(endpoints: str, timeout: float) -> None:
    """Run an atomic transaction, read as JSON from standard input."""
    from huffleraft.cli.kv import coordination

    coordination.transact(endpoints, timeout)


@app.command(cls=KeyCommand, epilog=_EPILOG)
@click.argument("key", default="", help="The key to watch. By default, all keys.")
@click.option("--prefix", is_flag=True, help="Watch all keys with the prefix KEY.")
@click.option(
    "--after",
    type=click.IntRange(min=0),
    metavar="INDEX",
    help="Start with the changes after this log index.",
)
@_output_option
@_endpoints_option
@_timeout_option(default=30.0)
def watch(
    *, key: str, prefix: bool, after: int | None, output: Output, endpoints: str, timeout: float
) -> None:
    """Print changes to keys as they happen, until Ctrl-C."""
    from huffleraft.cli.kv import coordination

    exact_key, key_prefix = (None, key) if prefix or not key else (key, "")
    coordination.watch(endpoints, timeout, exact_key, key_prefix, after, output)


@app.command(cls=KeyCommand, epilog=exit_codes_text(exits.LOCK_EXIT_CODES))
@_key_argument
@click.argument(
    "command",
    nargs=-1,
    required=True,
    help="The command to run. Put -- before it if it has options.",
)
@click.option(
    "--ttl",
    type=click.IntRange(min=1),
    default=10,
    metavar="S",
    help="Seconds until the lock expires if this process dies.",
)
@click.option(
    "--wait",
    type=NumberRange(min=0),
    metavar="S",
    help="Wait at most this many seconds for the lock.",
)
@_endpoints_option
@_timeout_option(default=5.0)
def lock(
    key: str, command: tuple[str, ...], ttl: int, wait: float | None, endpoints: str, timeout: float
) -> None:
    """Run a command while holding an exclusive lock.

    The command gets a fencing token in HUFFLERAFT_LOCK_NUMBER: a number that is higher than that
    of every earlier holder.

    If the lock is lost, the command's processes get SIGTERM, and SIGKILL at most 5 seconds later.
    SIGTERM, SIGINT, SIGHUP and SIGQUIT are passed on to them, and are also followed by SIGKILL.
    """
    refuse_on_windows("`kv lock`")
    from huffleraft.cli.kv.lock import run_with_lock

    run_with_lock(endpoints, timeout, key, list(command), ttl, wait)


@app.command("list", cls=KeyCommand, epilog=_EPILOG)
@click.argument("prefix", default="", help="List only the keys with this prefix.")
@click.option(
    "--after",
    default="",
    show_default=False,
    metavar="KEY",
    help="List only the keys that sort after this one.",
)
@click.option(
    "--limit", type=click.IntRange(min=1), metavar="N", help="List at most this many keys."
)
@click.option("--values", is_flag=True, help="Also show the values.")
@_output_option
@_endpoints_option
@click.option(
    "--timeout", type=float, default=5.0, metavar="S", help="The timeout for each page, in seconds."
)
@_consistency_option
def list_(
    *,
    prefix: str,
    after: str,
    limit: int | None,
    values: bool,
    output: Output,
    endpoints: str,
    timeout: float,
    consistency: Consistency,
) -> None:
    """List keys in sorted order.

    Keys are fetched in pages. Each page is consistent in itself, but keys may change between pages.
    """
    from huffleraft.cli.kv import requests

    wanted = requests.ListOptions(
        prefix, after, limit, values=values, consistency=consistency.value
    )
    requests.list_keys(endpoints, timeout, wanted, output)
