"""The options and help text of the `huffleraft kv` commands."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

import typer

from huffleraft.cli.common import exits
from huffleraft.cli.common.output import Output
from huffleraft.cli.common.parsing import KeyCommand
from huffleraft.cli.common.security import add_security_options
from huffleraft.system.platforms import refuse_on_windows
from huffleraft.system.standard_streams import exit_codes_text

_EPILOG = exit_codes_text(exits.KV_EXIT_CODES)

app = typer.Typer(
    name="kv",
    help="Read, write, watch and lock keys.",
    no_args_is_help=True,
    rich_markup_mode=None,
    epilog=_EPILOG,
)
add_security_options(app)


Endpoints = Annotated[
    str,
    typer.Option(
        metavar="HOST:PORT,...",
        envvar="HUFFLERAFT_ENDPOINTS",
        help="The nodes to contact. They are tried in turn until one responds.",
    ),
]
Seconds = Annotated[
    float, typer.Option("--timeout", metavar="S", help="Give up after this many seconds.")
]


class Consistency(StrEnum):
    """The consistency level of a read; see `huffleraft.node.consistency`."""

    LINEARIZABLE = "linearizable"
    LEASE = "lease"
    STALE = "stale"


ConsistencyOption = Annotated[
    Consistency,
    typer.Option(
        help="linearizable: the read sees every acknowledged write. lease: the leader responds "
        "without contacting other nodes, which needs `serve --lease-reads`. stale: any node "
        "responds immediately, possibly with old data."
    ),
]
OutputOption = Annotated[
    Output,
    typer.Option(
        "--output",
        "-o",
        help="The output format. In json and jsonl, values are in base64, and a stale read "
        "reports its staleness.",
    ),
]
KeyArgument = Annotated[str, typer.Argument(metavar="KEY", help="The key.")]
ValueArgument = Annotated[
    str,
    typer.Argument(
        metavar="VALUE",
        help="The value. If it is - or omitted, it is read from standard input, "
        "which must not be empty.",
    ),
]

_LOCAL = "127.0.0.1:7201"


@app.command(cls=KeyCommand, epilog=_EPILOG)
def get(
    key: KeyArgument,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
    consistency: ConsistencyOption = Consistency.LINEARIZABLE,
    max_staleness: Annotated[
        float | None,
        typer.Option(
            metavar="S",
            help="With --consistency stale: reject a result that may be more than this many "
            "seconds old.",
        ),
    ] = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Write a key's value to standard output, as raw bytes."""
    from huffleraft.cli.kv import requests

    as_json = output is not Output.TABLE
    requests.get(endpoints, timeout, key, consistency.value, max_staleness, as_json=as_json)


@app.command(cls=KeyCommand, epilog=_EPILOG)
def put(
    key: KeyArgument,
    value: ValueArgument = "-",
    ttl: Annotated[
        int | None, typer.Option(metavar="S", min=1, help="Delete the key after this many seconds.")
    ] = None,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
) -> None:
    """Set the value of a key."""
    if ttl is not None:
        from huffleraft.cli.kv import coordination

        coordination.put_with_ttl(endpoints, timeout, key, value, ttl)
        return
    from huffleraft.cli.kv import requests

    requests.put(endpoints, timeout, key, value)


@app.command(cls=KeyCommand, epilog=_EPILOG)
def delete(
    key: KeyArgument,
    prefix: Annotated[
        bool, typer.Option("--prefix", help="Delete all keys with the prefix KEY (at most 10,000).")
    ] = False,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
) -> None:
    """Delete a key. It is not an error if the key does not exist."""
    if prefix:
        from huffleraft.cli.kv import coordination

        coordination.delete_prefix(endpoints, timeout, key)
        return
    from huffleraft.cli.kv import requests

    requests.delete(endpoints, timeout, key)


@app.command(cls=KeyCommand, epilog=_EPILOG)
def cas(
    key: KeyArgument,
    value: ValueArgument = "-",
    old: Annotated[
        str | None,
        typer.Option(metavar="VALUE", help="Set the key only if this is its current value."),
    ] = None,
    missing: Annotated[
        bool, typer.Option("--missing", help="Set the key only if it does not exist.")
    ] = False,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
) -> None:
    """Compare and set: set a key only if it has the expected value."""
    if (old is None) != missing:
        raise typer.BadParameter("give either --old VALUE or --missing")
    from huffleraft.cli.kv import requests

    requests.cas(endpoints, timeout, key, old, value)


@app.command(cls=KeyCommand, epilog=_EPILOG)
def add(
    key: KeyArgument,
    amount: Annotated[int, typer.Argument(metavar="N", help="The integer to add.")] = 1,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
) -> None:
    """Add to the integer stored in a key, and print the sum.

    A key that does not exist counts as 0.
    """
    from huffleraft.cli.kv import coordination

    coordination.add(endpoints, timeout, key, amount)


@app.command(epilog=_EPILOG)
def transact(endpoints: Endpoints = _LOCAL, timeout: Seconds = 5.0) -> None:
    """Run an atomic transaction, read as JSON from standard input."""
    from huffleraft.cli.kv import coordination

    coordination.transact(endpoints, timeout)


@app.command(cls=KeyCommand, epilog=_EPILOG)
def watch(
    key: Annotated[
        str, typer.Argument(metavar="KEY", help="The key to watch. By default, all keys.")
    ] = "",
    prefix: Annotated[
        bool, typer.Option("--prefix", help="Watch all keys with the prefix KEY.")
    ] = False,
    after: Annotated[
        int | None,
        typer.Option(metavar="INDEX", min=0, help="Start with the changes after this log index."),
    ] = None,
    output: OutputOption = Output.TABLE,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 30.0,
) -> None:
    """Print changes to keys as they happen, until Ctrl-C."""
    from huffleraft.cli.kv import coordination

    exact_key, key_prefix = (None, key) if prefix or not key else (key, "")
    coordination.watch(endpoints, timeout, exact_key, key_prefix, after, output)


@app.command(cls=KeyCommand, epilog=exit_codes_text(exits.LOCK_EXIT_CODES))
def lock(
    key: KeyArgument,
    command: Annotated[
        list[str],
        typer.Argument(
            metavar="COMMAND", help="The command to run. Put -- before it if it has options."
        ),
    ],
    ttl: Annotated[
        int,
        typer.Option(
            metavar="S", min=1, help="Seconds until the lock expires if this process dies."
        ),
    ] = 10,
    wait: Annotated[
        float | None,
        typer.Option(metavar="S", min=0, help="Wait at most this many seconds for the lock."),
    ] = None,
    endpoints: Endpoints = _LOCAL,
    timeout: Seconds = 5.0,
) -> None:
    """Run a command while holding an exclusive lock.

    The command gets a fencing token in HUFFLERAFT_LOCK_NUMBER: a number that is higher than that
    of every earlier holder.

    If the lock is lost, the command's processes get SIGTERM, and SIGKILL at most 5 seconds later.
    SIGTERM, SIGINT, SIGHUP and SIGQUIT are passed on to them, and are also followed by SIGKILL.
    """
    refuse_on_windows("`kv lock`")
    from huffleraft.cli.kv.lock import run_with_lock

    run_with_lock(endpoints, timeout, key, command, ttl, wait)


@app.command("list", cls=KeyCommand, epilog=_EPILOG)
def list_(
    prefix: Annotated[
        str, typer.Argument(metavar="PREFIX", help="List only the keys with this prefix.")
    ] = "",
    after: Annotated[
        str, typer.Option(metavar="KEY", help="List only the keys that sort after this one.")
    ] = "",
    limit: Annotated[
        int | None, typer.Option(metavar="N", min=1, help="List at most this many keys.")
    ] = None,
    values: Annotated[bool, typer.Option("--values", help="Also show the values.")] = False,
    output: OutputOption = Output.TABLE,
    endpoints: Endpoints = _LOCAL,
    timeout: Annotated[
        float, typer.Option("--timeout", metavar="S", help="The timeout for each page, in seconds.")
    ] = 5.0,
    consistency: ConsistencyOption = Consistency.LINEARIZABLE,
) -> None:
    """List keys in sorted order.

    Keys are fetched in pages. Each page is consistent in itself, but keys may change between pages.
    """
    from huffleraft.cli.kv import requests

    wanted = requests.ListOptions(
        prefix, after, limit, values=values, consistency=consistency.value
    )
    requests.list_keys(endpoints, timeout, wanted, output)
