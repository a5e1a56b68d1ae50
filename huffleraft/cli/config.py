"""`huffleraft config`: show and validate a command's options without running it."""

from __future__ import annotations

import os
import sys
from copy import copy
from enum import Enum, StrEnum
from pathlib import Path
from typing import Any

import click

from huffleraft.cli.common import exits
from huffleraft.cli.common.option_sources import find_origin, list_settings, setting_key
from huffleraft.cli.common.option_types import EnumChoice
from huffleraft.cli.common.output import Output, output_option, print_json, print_table
from huffleraft.cli.common.parsing import Group, join_lists
from huffleraft.errors import ConfigurationInvalid
from huffleraft.system.standard_streams import exit_codes_text

app = Group(
    name="config",
    help="Show or validate the configuration of a node.\n\nFlags override HUFFLERAFT_* environment "
    "variables, which override --config FILE, which overrides the defaults.",
)


class Configurable(StrEnum):
    """The commands whose options can also be set by environment variables or in a file."""

    SERVE = "serve"
    DEV = "dev"


_EPILOG = exit_codes_text(exits.selected(0, 2, 16))
_ALLOW_ANY_FLAGS = {"ignore_unknown_options": True, "allow_extra_args": True}


def _parse_flags(ctx: click.Context, command: Configurable) -> tuple[Any, click.Context]:
    """Parse the extra arguments in *ctx* as flags of *command*.

    Return the command, and the context that holds the parsed flags.
    """
    root: Any = ctx.find_root().command
    target = copy(root.get_command(ctx, command.value))
    target.params = [copy(one) for one in target.params]
    for setting in list_settings(target):
        setting.required = False  # the command is not run, so any option may be missing
    flags = join_lists(target, ctx.args)
    return target, target.make_context(f"huffleraft {command.value}", flags)


@app.command(epilog=_EPILOG, context_settings=_ALLOW_ANY_FLAGS)
@click.pass_context
def check(ctx: click.Context) -> None:
    """Validate the options of `serve`, and report all errors.

    This command accepts the same flags as `serve`, for example `huffleraft config check --config
    node.toml`. It does not start a node, write any file or contact the cluster.

    If the options are valid but a first start would also need --create or --join, it says so and
    exits with 0.
    """
    from huffleraft.cli.serve.validation import find_errors, find_start_refusal

    errors: list[Exception] = []
    try:
        target, parsed = _parse_flags(ctx, Configurable.SERVE)
        if parsed.params["data_dir"] is None:
            errors.append(ConfigurationInvalid("data-dir is not set, but is required"))
            parsed.params["data_dir"] = Path(os.devnull)  # a path that holds no node's state
        with parsed:
            errors += find_errors(options := target.build_options(parsed))
        if not errors and (refusal := find_start_refusal(options)):
            print(f"huffleraft: passed in part: {refusal}", file=sys.stderr)
    except* ConfigurationInvalid as several:
        errors += several.exceptions
    for error in errors:
        print(f"huffleraft: {error}", file=sys.stderr)
    sys.exit(16 if errors else 0)


@app.command(epilog=_EPILOG, context_settings=_ALLOW_ANY_FLAGS)
@click.option(
    "--for",
    "command",
    type=EnumChoice(Configurable),
    default=Configurable.SERVE.value,
    help="The command whose options to show.",
)
@click.option(
    "--origin", is_flag=True, help="Also show each value's source: flag, variable, file or default."
)
@output_option
@click.pass_context
def show(ctx: click.Context, *, command: Configurable, origin: bool, output: Output) -> None:
    """Show the value that each option of `serve` or `dev` would have.

    Any other flags are treated as flags of that command, for example `huffleraft config show
    --origin --config node.toml --id n1`.
    """
    target, parsed = _parse_flags(ctx, command)
    rows = [
        (setting_key(one), _display_value(parsed.params[one.name]), find_origin(parsed, one))
        for one in list_settings(target)
    ]
    if output is not Output.TABLE:
        print_json(
            {
                name: {"value": value, "origin": source[0], "from": source[1]} if origin else value
                for name, value, source in rows
            }
        )
    elif origin:
        lines = [(name, value, source[1] or source[0]) for name, value, source in rows]
        print_table(("OPTION", "VALUE", "ORIGIN"), lines)
    else:
        print_table(("OPTION", "VALUE"), [row[:2] for row in rows])


def _display_value(value: object) -> object:
    """Convert *value* to a JSON scalar, written as it would be on the command line."""
    match value:
        case Enum():
            return value.value
        case dict():
            return ",".join(f"{name}={address}" for name, address in value.items())
        case None | bool() | int() | float():
            return value
        case _:
            return str(value)
