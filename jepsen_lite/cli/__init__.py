"""The `jepsen-lite` command line.

Each subcommand has its own module, which delays slow imports until the subcommand runs. A
subcommand returns its exit code, or raises `UsageError` if its arguments or input are unusable.
This module registers the subcommands and turns any exception into a one-line message and an exit
code (see `support.exits`).
"""

import gc
import shlex
import sys
import traceback
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Annotated, Any, NoReturn

import typer
from typer.core import TyperGroup

from jepsen_lite.cli import crash_test, help_text, maelstrom_options
from jepsen_lite.cli.campaign import campaign
from jepsen_lite.cli.check import FORMAT_HELP, check
from jepsen_lite.cli.clean import clean
from jepsen_lite.cli.doctor import doctor
from jepsen_lite.cli.export import export
from jepsen_lite.cli.run import run
from jepsen_lite.cli.shrink import shrink
from jepsen_lite.cli.streams import guarded
from jepsen_lite.errors import FaultUnavailable, TargetError
from jepsen_lite.support import exits
from jepsen_lite.support.platforms import refuse_on_windows
from jepsen_lite.support.values import printable_lines


class _Commands(TyperGroup):
    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find the command that *args* name. Refuse it if it cannot run on this platform."""
        if args[0] in self.commands.keys() - {"check", "export"} and "--help" not in args:
            refuse_on_windows(f"`{args[0]}`")
        return super().resolve_command(ctx, args)


app = typer.Typer(
    name="jepsen-lite",
    cls=_Commands,
    add_completion=False,
    rich_markup_mode=None,  # print help and errors as plain text, without boxes
    pretty_exceptions_enable=False,
    epilog=f"{help_text.EXAMPLES}\n\n{exits.HELP}",
)


def _show_version(wanted: bool) -> None:
    if wanted:
        from importlib.metadata import version  # noqa: PLC0415

        print(f"jepsen-lite {version('huffleraft')}")
        raise typer.Exit


@app.callback()
def _jepsen_lite(
    version: Annotated[  # handled by _show_version
        bool,
        typer.Option("--version", callback=_show_version, is_eager=True, help="Print the version."),
    ] = False,
) -> None:
    """Inject faults into a cluster and check the history that its clients observed."""


_RUN_EPILOG = f"{maelstrom_options.HELP}\n\n{exits.HELP}"
_with_maelstrom = partial(app.command, cls=help_text.RunCommand, epilog=_RUN_EPILOG)

_with_maelstrom(epilog=f"{help_text.RUN_EXAMPLES}\n\n{_RUN_EPILOG}")(run)
_with_maelstrom("test", help="The same as run --target maelstrom.")(run)
app.command(epilog=f"{crash_test.EXAMPLES}\n\n{exits.HELP}")(crash_test.crash_test)
app.command(epilog=f"{FORMAT_HELP}\n\n{exits.HELP}")(check)
app.command()(export)
app.command(epilog=exits.HELP)(shrink)
_with_maelstrom()(campaign)
app.command()(clean)
app.command()(doctor)


def main(arguments: Sequence[str] | None = None) -> NoReturn:
    """Run one subcommand and exit with its exit code. *arguments* defaults to `sys.argv[1:]`."""
    # Collect garbage less often. Imports and histories allocate many objects but leave no reference
    # cycles to collect.
    gc.set_threshold(50_000)
    with guarded():
        sys.exit(_run(arguments))


def _run(arguments: Sequence[str] | None) -> int:
    """Run one subcommand and return its exit code. Print any error as a single line."""
    given = None if arguments is None else list(arguments)
    try:
        code = app(given, prog_name="jepsen-lite", standalone_mode=False, windows_expand_args=False)
    except (exits.UsageError, FaultUnavailable) as error:
        return _print_error(str(error), exits.USAGE)
    except TargetError as error:
        return _print_error(f"error in the target: {error}", exits.TARGET)
    except (KeyboardInterrupt, typer.Abort):
        return _print_error("interrupted", exits.INTERRUPTED)
    except MemoryError:
        code = MemoryError  # Print later, because the exception keeps the memory in use.
    except Exception as error:  # noqa: BLE001  # never show the user a traceback
        # Typer raises click's exceptions for usage errors, but may bundle its own copy of click. We
        # therefore recognize these exceptions by their `format_message` method instead of importing
        # their class.
        format_message = getattr(error, "format_message", None)
        if format_message is not None:
            return _print_error(f"{format_message()} (see jepsen-lite --help)", exits.USAGE)
        message = _describe_internal_error(error, sys.argv[1:] if given is None else given)
        return _print_error(message, exits.INTERNAL)
    if code is MemoryError:
        return _print_error(
            "out of memory; try again with more memory or a shorter run", exits.UNKNOWN
        )
    if code == exits.INTERRUPTED:  # typer silently turns Ctrl-C into this exit code
        return _print_error("interrupted", code)
    return code if isinstance(code, int) else 0


def _describe_internal_error(error: Exception, arguments: Sequence[str]) -> str:
    """Describe an unexpected exception in one printable line, with its location and the command."""
    while isinstance(error, ExceptionGroup):
        error = error.exceptions[0]
    what = " ".join(f"{type(error).__name__}: {error}".split())
    place = traceback.extract_tb(error.__traceback__)[-1]
    command = shlex.join(["jepsen-lite", *arguments])
    message = (
        f"internal error, a bug in jepsen-lite: {what[:_ERROR_SHOWN_MAX]} "
        f"(in {Path(place.filename).name}, line {place.lineno}); please report this message "
        f"together with the files used by this command: {command}"
    )
    return message.encode("unicode_escape").decode()


_ERROR_SHOWN_MAX = 300


def _print_error(message: str, code: int) -> int:
    print(f"jepsen-lite: {printable_lines(message)}", file=sys.stderr)
    return code
