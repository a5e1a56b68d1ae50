"""The top-level command group, and the table of commands that it imports on demand.

Importing every command takes longer than checking a short history.
"""

from importlib import import_module
from typing import Any, Final

import click

from jepsen_lite.support.platforms import refuse_on_windows

_COMMANDS: Final = {
    "app": ("web_app", "run_application"),
    "run": ("run", "run"),
    "test": ("run", "run_maelstrom"),
    "crash-test": ("crash_test", "crash_test"),
    "check": ("check", "check"),
    "export": ("export", "export"),
    "shrink": ("shrink", "shrink"),
    "campaign": ("campaign", "campaign"),
    "clean": ("clean", "clean"),
    "doctor": ("doctor", "doctor"),
}
"""For each command, the module of `jepsen_lite.cli` that defines it, and its name there."""

_ON_WINDOWS: Final = ("check", "export")


class Root(click.Group):
    """The top-level command group, which imports each command on first use."""

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt:
            raise click.Abort from None  # Click would print an empty line first.

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the command that *args* name. Refuse it if it cannot run on this platform."""
        if ctx.resilient_parsing:  # a shell asks for completions
            return super().resolve_command(ctx, args)
        if args[0] not in _COMMANDS:
            raise click.NoSuchCommand(args[0], possibilities=_COMMANDS, ctx=ctx)
        if args[0] not in _ON_WINDOWS and set(ctx.help_option_names).isdisjoint(args):
            refuse_on_windows(f"`{args[0]}`")
        return super().resolve_command(ctx, args)

    def list_commands(self, _: click.Context) -> list[str]:
        """Return the names of the commands, in the order in which `--help` lists them."""
        return list(_COMMANDS)

    def get_command(self, _: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return the command *cmd_name*, or return None if there is none."""
        if cmd_name not in _COMMANDS:
            return None
        module, name = _COMMANDS[cmd_name]
        command: click.Command = getattr(import_module(f"jepsen_lite.cli.{module}"), name)
        return command
