"""The `jepsen-lite` command line.

Each subcommand has its own module, which `root.py` imports only when the subcommand is looked up.
That module delays slow imports until the subcommand runs. A subcommand returns its exit code, or
raises `UsageError` if its arguments or input are unusable. This module turns any exception into a
one-line message and an exit code (see `support.exits`).
"""

import gc
import shlex
import sys
import traceback
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

import click

from jepsen_lite.cli.root import Root
from jepsen_lite.cli.streams import guarded
from jepsen_lite.errors import FaultUnavailable, TargetError
from jepsen_lite.support import exits
from jepsen_lite.support.values import printable_lines

# A line with only \b stops click from rewrapping the paragraph.
_EXAMPLES = """\b
Examples:
  jepsen-lite doctor                         # see what this machine allows
  jepsen-lite app .                          # test a web application
  jepsen-lite run                            # test five huffleraft nodes
  jepsen-lite run --target etcd              # test another system
  jepsen-lite crash-test --run A --check B   # test how a program saves files
  jepsen-lite check runs/latest              # check a stored run again
  jepsen-lite check --model kv history.edn   # check your own history"""


@click.group(
    "jepsen-lite",
    cls=Root,
    no_args_is_help=False,
    context_settings={"help_option_names": ["-h", "--help"], "show_default": True},
    epilog=f"{_EXAMPLES}\n\n{exits.HELP}",
)
@click.version_option(
    package_name="huffleraft", message="%(prog)s %(version)s", help="Print the version."
)
def app() -> None:
    """Inject faults into a cluster and check the history that its clients observed."""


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
        code = app.main(
            given, prog_name="jepsen-lite", standalone_mode=False, windows_expand_args=False
        )
    except (exits.UsageError, FaultUnavailable) as error:
        return _print_error(str(error), exits.USAGE)
    except click.ClickException as error:
        return _print_error(f"{error.format_message()} (see jepsen-lite --help)", exits.USAGE)
    except TargetError as error:
        return _print_error(f"error in the target: {error}", exits.TARGET)
    except (KeyboardInterrupt, click.Abort):
        return _print_error("interrupted", exits.INTERRUPTED)
    except MemoryError:
        code = MemoryError  # Print later, because the exception keeps the memory in use.
    except Exception as error:  # noqa: BLE001  # never show the user a traceback
        message = _describe_internal_error(error, sys.argv[1:] if given is None else given)
        return _print_error(message, exits.INTERNAL)
    if code is MemoryError:
        return _print_error(
            "out of memory; try again with more memory or a shorter run", exits.UNKNOWN
        )
    if code == exits.INTERRUPTED:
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
