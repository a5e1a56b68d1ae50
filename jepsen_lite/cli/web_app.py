"""`jepsen-lite app`: `run --target app`, followed by the search for the message at fault."""

import logging
import shlex
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from jepsen_lite.cli.run import Ending
from jepsen_lite.support import exits

app = typer.Typer()

# A line with only \b stops typer from rewrapping the paragraph.
_EXAMPLES: Final = """\b
Examples:
  jepsen-lite app .
  jepsen-lite app . --command 'python shop.py' --login ann:secret
  jepsen-lite app . --create 'POST /books {"title": "$N"}' --fetch '/books/{id}'"""


def _text(metavar: str, help_: str) -> Any:
    return typer.Option(metavar=metavar, help=help_)


@app.command(
    "app",
    epilog=f"{_EXAMPLES}\n\n{exits.HELP}",
    context_settings={"allow_extra_args": True, "ignore_unknown_options": True},
)
def run_application(
    context: typer.Context,
    folder: Annotated[Path, typer.Argument(help="The application's folder.")],
    command: Annotated[
        str | None, _text("COMMAND", "The server's shell command, instead of the Procfile's web.")
    ] = None,
    create: Annotated[
        str | None,
        _text("REQUEST", "The request that creates an object, with $N for its marker."),
    ] = None,
    fetch: Annotated[
        str | None, _text("PATH", "The path of an object, with {id} from the response to --create.")
    ] = None,
    until: Annotated[
        str | None, _text("WORD", "The value that an object must have by the end of the run.")
    ] = None,
    resource: Annotated[
        list[str] | None, _text("PATH,...", "Use only these paths of the OpenAPI description.")
    ] = None,
    login: Annotated[str | None, _text("USER:PASSWORD", "Log in as this user.")] = None,
    header: Annotated[
        list[str] | None, _text("'NAME: VALUE'", "Send this header with every request.")
    ] = None,
    no_isolation: Annotated[
        bool,
        typer.Option(
            "--no-isolation",
            help="Let the application reach your real files, servers and the internet. This needs "
            "--resource or --create.",
        ),
    ] = False,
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
        "resource": ",".join(resource or ()),
        "login": login,
        "header": "\n".join(header or ()),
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
            if _run(context, [*search, *given])[0] != code:
                print("no fault at a single message repeated the violation, but it still stands")
    return code


def _run(context: typer.Context, arguments: list[str]) -> tuple[int, Ending]:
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
