"""Argument parsing that accepts leading dashes and repeated lists, and corrects typos."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from difflib import get_close_matches
from typing import Any, Final, TypeAlias

import click

_OPTION: Final = re.compile(r"--?[A-Za-z]")
"""Matches the start of an option, but not values such as `-5`, `- milk` or `-----BEGIN`."""

Resolved: TypeAlias = tuple[str | None, click.Command | None, list[str]]
"""A subcommand's name, the subcommand, and the arguments that are left for it."""


class KeyCommand(click.Command):
    """A `kv` command, whose keys and values may start with a dash.

    A value such as `-5` is accepted as it is. A value that looks like an option, such as `--x`,
    causes an error that tells the user to put the value after `--`.
    """

    def make_context(
        self,
        info_name: str | None,
        args: list[str],
        parent: click.Context | None = None,
        **extra: Any,
    ) -> click.Context:
        """Parse *args*."""
        try:
            return super().make_context(info_name, self._arguments_last(args), parent, **extra)
        except click.NoSuchOption as error:
            _fail_if_misplaced(error)
            raise click.UsageError(
                f"No such option {error.option_name!r}; put a key or value that starts with a dash "
                "after --, as in: huffleraft kv put KEY -- -VALUE",
                error.ctx,
            ) from None

    def _arguments_last(self, args: list[str]) -> list[str]:
        """Reorder *args*: first the options, then `--`, then the keys and values."""
        take_value = _options_with_values(self)
        options: list[str] = []
        data: list[str] = []
        rest = iter(args)
        for one in rest:
            if one == "--":
                data += rest
            elif not _OPTION.match(one):
                data.append(one)
            else:
                options.append(one)
                if one in take_value:
                    value = next(rest, None)
                    if value is None:
                        return options  # the parser will report the missing value
                    options.append(value)
        return [*options, "--", *data] if data else options


def join_lists(command: click.Command, args: list[str]) -> list[str]:
    """Return *args* with one value for each list option, since the parser keeps only the last.

    An option declares that it takes a list by a metavar such as `HOST,...`.
    """
    options = _options_with_values(command)
    joined: list[str] = []
    places: dict[str, int] = {}
    rest = iter(args)
    for one in rest:
        name, equals, attached = one.partition("=")
        if (option := options.get(name)) is None:
            joined += [one, *rest] if one == "--" else [one]
        elif (value := attached if equals else next(rest, None)) is None:
            joined.append(one)  # the parser will report the missing value
        elif name in places and (option.metavar or "").endswith(",..."):
            joined[places[name]] += f",{value}"
        else:
            joined += name, value
            places[name] = len(joined) - 1
    return joined


def _fail_if_misplaced(error: click.NoSuchOption) -> None:
    """Fail with a hint if the option in *error* belongs to a parent command or a subcommand."""
    ctx, option = error.ctx, error.option_name
    if ctx is None:
        return
    path, above = ctx.command_path, ctx.parent
    places = [
        f"{at} {option} ..."
        for at, one in _commands(ctx, ctx.command, path)
        if option in _options_with_values(one)
    ]
    while above is not None:
        if option in _options_with_values(above.command):
            places.append(
                f"{above.command_path} {option} ...{path.removeprefix(above.command_path)}"
            )
        above = above.parent
    if places:
        ctx.fail(f"No such option {option!r} here. Did you mean `{places[0]}`?")


def _options_with_values(command: click.Command) -> dict[str, click.Option]:
    """Return the options of *command* that take a value, under each of their names."""
    return {
        name: one
        for one in command.params
        if isinstance(one, click.Option) and not one.is_flag
        for name in one.to_info_dict()["opts"]
    }


@contextmanager
def hint_at_misplaced_options() -> Iterator[None]:
    """Add a hint to an "unknown option" error if the option belongs to a related command."""
    try:
        yield
    except click.NoSuchOption as error:
        _fail_if_misplaced(error)
        raise


_SYNONYMS: Final = {
    "set": "put",
    "write": "put",
    "read": "get",
    "del": "delete",
    "rm": "delete",
    "remove": "delete",
    "unset": "delete",
    "ls": "list",
    "keys": "list",
    "scan": "list",
    "add": "join",
    "leave": "remove",
    "start": "serve",
    "run": "serve",
    "server": "serve",
    "info": "status",
    "health": "status",
    "help": "--help",
    "version": "--version",
}
"""Maps command names that other programs use to the corresponding names in huffleraft."""


class Group(click.Group):
    """A command group that suggests similar commands when it is given an unknown one.

    The suggested command is never run automatically, because a wrong guess could do harm. For
    example, a user who types `remove` may want to delete a key, but `cluster remove` removes a
    member.
    """

    def list_commands(self, _: click.Context) -> list[str]:
        """Return the names of the commands, in the order in which they were added."""
        return list(self.commands)

    def resolve_command(self, ctx: click.Context, args: list[str]) -> Resolved:
        """Return the command named by the first of *args*, and the remaining arguments."""
        typed = args[0]
        if self.get_command(ctx, typed) is None and not ctx.resilient_parsing:
            root = ctx.find_root()
            every = [f"{ctx.command_path} --help", f"{root.command_path} --version"]
            every += [path for path, _ in _commands(ctx, root.command, root.command_path)]
            here = [path for path in every if path.startswith(f"{ctx.command_path} ")]
            if meant := _similar(typed.lower(), here) or _similar(typed.lower(), every):
                suggestions = " or ".join(f"`{path}`" for path in meant)
                ctx.fail(f"No such command {typed!r}. Did you mean {suggestions}?")
        name, command, rest = super().resolve_command(ctx, args)
        if command is None or isinstance(command, click.Group):
            return name, command, rest
        return name, command, join_lists(command, rest)


def _commands(
    ctx: click.Context, group: click.Command, path: str
) -> Iterator[tuple[str, click.Command]]:
    """Yield the full command line and the command object of every command below *group*."""
    if isinstance(group, click.Group):
        for name in group.list_commands(ctx):
            if (command := group.get_command(ctx, name)) is not None:
                yield f"{path} {name}", command
                yield from _commands(ctx, command, f"{path} {name}")


def _similar(typed: str, paths: list[str]) -> list[str]:
    """Return the commands to suggest for the unknown word *typed*, chosen from *paths*.

    A command is suggested if its last word is *typed* or a synonym of *typed*. If no command
    matches, the commands with the most similar spelling are suggested.
    """
    last = {path: path.split()[-1] for path in paths}
    words = {typed, _SYNONYMS.get(typed)}
    if not words & set(last.values()):
        words = set(get_close_matches(typed, last.values(), n=1))
    return [path for path, word in last.items() if word in words]
