"""The top-level command group, and the table of commands that it imports on demand.

Importing and registering every command takes longer than checking a short history.
"""

from importlib import import_module
from typing import Any, Final

import typer
from typer.core import TyperGroup
from typer.main import get_group

from jepsen_lite.support.platforms import refuse_on_windows

_COMMANDS: Final = {
    "app": "web_app",
    "run": "run",
    "test": "run",
    "crash-test": "crash_test",
    "check": "check",
    "export": "export",
    "shrink": "shrink",
    "campaign": "campaign",
    "clean": "clean",
    "doctor": "doctor",
}
"""For each command, the module of `jepsen_lite.cli` whose `app` has it."""

_ON_WINDOWS: Final = ("check", "export")


class Root(TyperGroup):
    """The top-level command group, which imports each command on first use."""

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find the command that *args* name. Refuse it if it cannot run on this platform."""
        if args[0] not in _COMMANDS:
            for name in _COMMANDS:  # Typer suggests only commands that are registered.
                self.get_command(ctx, name)
        elif args[0] not in _ON_WINDOWS and set(ctx.help_option_names).isdisjoint(args):
            refuse_on_windows(f"`{args[0]}`")
        return super().resolve_command(ctx, args)

    def list_commands(self, _: Any) -> list[str]:
        """Return the names of the commands, in the order in which `--help` lists them."""
        return list(_COMMANDS)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Import and return the command *cmd_name*, or return None if there is none."""
        if cmd_name in _COMMANDS and cmd_name not in self.commands:
            holder = typer.Typer(rich_markup_mode=None)
            holder.add_typer(import_module(f"jepsen_lite.cli.{_COMMANDS[cmd_name]}").app)
            self.commands.update(get_group(holder).commands)
        return super().get_command(ctx, cmd_name)
