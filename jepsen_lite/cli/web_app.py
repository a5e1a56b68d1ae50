"""`jepsen-lite app`: `run --target app`, followed by the search for the message at fault."""

import logging
import shlex
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import click

from jepsen_lite.cli.run import Ending
from jepsen_lite.support import exits

# A line with only \b stops click from rewrapping the paragraph.
_EXAMPLES: Final = """\b
Examples:
  jepsen-lite app .
  jepsen-lite app . --command 'python shop.py' --login ann:secret
  jepsen-lite app . --create 'POST /books {"title": "$N"}' --fetch '/books/{id}'"""


@click.command(
    "app",
    epilog=f"{_EXAMPLES}\n\n{exits.HELP}",
    context_settings={"allow_extra_args": True, "ignore_unknown_options": True},
)
@click.argument("folder", type=click.Path(path_type=Path), help="The application's folder.")
@click.option(
    "--command",
    metavar="COMMAND",
    help="The server's shell command, instead of the Procfile's web.",
)
@click.option(
    "--create",
    metavar="REQUEST",
    help="The request that creates an object, with $N for its marker.",
)
@click.option(
    "--fetch",
    metavar="PATH",
    help="The path of an object, with {id} from the response to --create.",
)
@click.option(
    "--until", metavar="WORD", help="The value that an object must have by the end of the run."
)
@click.option(
    "--resource",
    multiple=True,
    metavar="PATH,...",
    help="Use only these paths of the OpenAPI description.",
)
@click.option("--login", metavar="USER:PASSWORD", help="Log in as this user.")
@click.option(
    "--header", multiple=True, metavar="'NAME: VALUE'", help="Send this header with every request."
)
@click.option(
    "--no-isolation",
    is_flag=True,
    help="Let the application reach your real files, servers and the internet. This needs "
    "--resource or --create.",
)
@click.pass_context
def run_application(
    context: click.Context,
    *,
    folder: Path,
    command: str | None,
    create: str | None,
    fetch: str | None,
    until: str | None,
    resource: tuple[str, ...],
    login: str | None,
    header: tuple[str, ...],
    no_isolation: bool,
) -> int:
    """Test whether a web application keeps what it has acknowledged.

    This starts an isolated copy of the folder's Procfile, with the PostgreSQL and Redis that it
    needs. It creates objects and fetches them again while it injects faults. After a violation, it
    looks for the message at fault.

    The options of `run`, such as --faults, --seed and --thorough, may follow the folder.
    """
    options = {
        "folder": folder.absolute(),
        "command": command,
        "create": create,
        "fetch": fetch,
        "until": until,
        "resource": ",".join(resource),
        "login": login,
        "header": "\n".join(header),
        "isolation": "false" if no_isolation else None,
    }
    given = [f"--option={name}={value}" for name, value in options.items() if value]
    logger, handler = logging.getLogger("jepsen_lite.app"), logging.StreamHandler(sys.stdout)
    logger.setLevel(logging.INFO)
    logger.addHandler(handler)
    try:
        code, ending = _run(context, ["--target=app", *given, *context.args])
    finally:
        logger.removeHandler(handler)
    if ending.result is not None and ending.result.search and not ending.was_interrupted:
        print("\nlooking for the message at fault; press Ctrl-C to stop", flush=True)
        search = [*_without_options(ending.result.search), f"--runs={ending.result.folder.parent}"]
        with suppress(KeyboardInterrupt):
            found, ending = _run(context, [*search, *given])
            if found != code and not ending.was_interrupted:
                print("no fault at a single message repeated the violation, but it still stands")
    return code


def _run(context: click.Context, arguments: list[str]) -> tuple[int, Ending]:
    """Invoke the command `run`, and return its exit code."""
    root: Any = context.find_root()
    run, ending = root.command.get_command(root, "run"), Ending()
    with run.make_context("run", arguments, parent=root, obj=ending) as inner:
        return run.invoke(inner), ending


def _without_options(command: str) -> Iterator[str]:
    """Yield the arguments of a recorded `jepsen-lite run`, but not its masked `--option`s."""
    words = iter(shlex.split(command)[2:])
    for word in words:
        if word == "--option":
            next(words)
        else:
            yield word
