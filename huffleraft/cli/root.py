"""The top-level command group, and the table of commands that it imports on demand.

Importing every command takes longer than a whole `kv get` request, so a command is imported only
when it is looked up.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any, Final

import click

from huffleraft.cli.common.parsing import Group, Resolved, hint_at_misplaced_options
from huffleraft.system.platforms import refuse_on_windows

_COMMANDS: Final = {
    "playground": ("playground", "playground"),
    "lab": ("lab", "app"),
    "examples": ("examples.commands", "examples"),
    "serve": ("serve.commands", "serve"),
    "dev": ("dev.commands", "dev"),
    "kv": ("kv.commands", "app"),
    "cluster": ("cluster.commands", "app"),
    "restore": ("restore.commands", "restore"),
    "tls": ("tls", "app"),
    "token": ("token", "app"),
    "inspect": ("inspect.commands", "app"),
    "config": ("config", "app"),
    "spec": ("spec.commands", "app"),
    "conformance": ("conformance", "conformance"),
    "compare": ("compare", "compare"),
}
"""For each command, the module of `huffleraft.cli` that defines it, and its name there."""

_ON_WINDOWS: Final = ("playground", "lab", "examples", "kv", "cluster", "conformance", "compare")


class Root(Group):
    """The top-level command group, which imports each command on first use."""

    def make_context(
        self,
        info_name: str | None,
        args: list[str],
        parent: click.Context | None = None,
        **extra: Any,
    ) -> click.Context:
        """Parse the options that come before the command's name."""
        with _exit_on_ctrl_c(), hint_at_misplaced_options():
            return super().make_context(info_name, args, parent, **extra)

    def invoke(self, ctx: click.Context) -> Any:
        """Parse the remaining arguments and run the command."""
        with _exit_on_ctrl_c(), hint_at_misplaced_options():
            return super().invoke(ctx)

    def resolve_command(self, ctx: click.Context, args: list[str]) -> Resolved:
        """Find the command that *args* name. Refuse it if it cannot run on this platform."""
        will_run = set(ctx.help_option_names).isdisjoint(args) and not ctx.resilient_parsing
        if will_run and args[0] in _COMMANDS and args[0] not in _ON_WINDOWS:
            refuse_on_windows(f"`{args[0]}`")
        return super().resolve_command(ctx, args)

    def list_commands(self, _: click.Context) -> list[str]:
        """Return the names of the commands, in the order in which `--help` lists them."""
        return list(_COMMANDS)

    def get_command(self, _: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return the command or group *cmd_name*, or return None if there is none."""
        if cmd_name not in _COMMANDS:
            return None
        module, name = _COMMANDS[cmd_name]
        command: click.Command = getattr(import_module(f"huffleraft.cli.{module}"), name)
        return command


@contextmanager
def _exit_on_ctrl_c() -> Iterator[None]:
    """Exit with 130, because click's code 1 would mean a missing key or a failed check."""
    try:
        yield
    except KeyboardInterrupt:
        sys.exit(130)
