"""The top-level command group, and the table of commands that it imports on demand.

Typer inspects the signature of every registered command. That takes longer than a whole `kv get`
request, so a command is imported and registered only when it is looked up.
"""

from __future__ import annotations

from importlib import import_module
from typing import Any, Final

import typer
from typer.main import get_group

from huffleraft.cli.common.parsing import Group, hint_at_misplaced_options
from huffleraft.system.platforms import refuse_on_windows

_COMMANDS: Final = {
    "playground": "playground",
    "lab": "lab",
    "examples": "examples.commands",
    "serve": "serve.commands",
    "dev": "dev.commands",
    "kv": "kv.commands",
    "cluster": "cluster.commands",
    "restore": "restore.commands",
    "tls": "tls",
    "token": "token",
    "inspect": "inspect.commands",
    "config": "config",
    "spec": "spec.commands",
    "conformance": "conformance",
}
"""For each command, the module of `huffleraft.cli` that defines its `app`."""

_ON_WINDOWS: Final = ("playground", "lab", "examples", "kv", "cluster", "conformance")


class Root(Group):
    """The top-level command group, which imports each command on first use."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the options that come before the command's name."""
        with hint_at_misplaced_options():
            return super().parse_args(ctx, args)

    def invoke(self, ctx: Any) -> Any:
        """Parse the remaining arguments and run the command."""
        with hint_at_misplaced_options():
            return super().invoke(ctx)

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find the command that *args* name. Refuse it if it cannot run on this platform."""
        will_run = set(ctx.help_option_names).isdisjoint(args) and not ctx.resilient_parsing
        if will_run and args[0] in _COMMANDS and args[0] not in _ON_WINDOWS:
            refuse_on_windows(f"`{args[0]}`")
        return super().resolve_command(ctx, args)

    def list_commands(self, _: Any) -> list[str]:
        """Return the names of the commands, in the order in which `--help` lists them."""
        return list(_COMMANDS)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Import and return the command or group *cmd_name*, or return None if there is none."""
        if cmd_name in _COMMANDS and cmd_name not in self.commands:
            holder = typer.Typer(rich_markup_mode=None)
            holder.add_typer(import_module(f"huffleraft.cli.{_COMMANDS[cmd_name]}").app, cls=Group)
            self.commands[cmd_name] = get_group(holder).commands[cmd_name]
        return super().get_command(ctx, cmd_name)
