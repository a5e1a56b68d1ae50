"""`jepsen-lite app`: `run --target app`, with a flag for each option of that target."""

from pathlib import Path
from typing import Any, Final

import click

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
    "--without", multiple=True, metavar="PROCESS", help="Do not start this line of the Procfile."
)
@click.option(
    "--openapi",
    metavar="PATH_OR_FILE",
    help="Where the OpenAPI or Swagger description is, if not at a usual path.",
)
@click.option(
    "--create",
    metavar="REQUEST",
    help="The request that creates an object, with $N for its marker. "
    "PATCH, PUT and DELETE are then tried on the path of --fetch.",
)
@click.option(
    "--fetch",
    metavar="PATH",
    help="The path of an object, with {id} from the response to --create.",
)
@click.option(
    "--until",
    metavar="FIELD=VALUE",
    help="What an object must say by the end of the run, such as status=confirmed.",
)
@click.option(
    "--resource",
    multiple=True,
    metavar="PATH,...",
    help="Use only these paths of the OpenAPI description.",
)
@click.option("--login", metavar="USER:PASSWORD", help="Log in as this user.")
@click.option(
    "--login-request",
    metavar="REQUEST",
    help="The request that returns a token or a cookie, written like --create.",
)
@click.option(
    "--header", multiple=True, metavar="'NAME: VALUE'", help="Send this header with every request."
)
@click.option(
    "--allow-lost-updates",
    is_flag=True,
    help="Accept that one of two simultaneous requests undoes the other.",
)
@click.option(
    "--no-isolation",
    is_flag=True,
    help="Let the application reach your real files, servers and the internet. This needs "
    "--resource or --create, and sends no update or deletion.",
)
@click.pass_context
def run_application(
    context: click.Context,
    *,
    folder: Path,
    command: str | None,
    without: tuple[str, ...],
    openapi: str | None,
    create: str | None,
    fetch: str | None,
    until: str | None,
    resource: tuple[str, ...],
    login: str | None,
    login_request: str | None,
    header: tuple[str, ...],
    allow_lost_updates: bool,
    no_isolation: bool,
) -> int:
    """Test whether a web application keeps what it has acknowledged.

    This starts an isolated copy of the folder's Procfile, with the PostgreSQL and Redis that it
    needs. It finds out how to create, update and delete objects, and breaks the connection at each
    message that those requests send to a service. It then sends them alone and in pairs, while it
    kills the processes.

    The options of `run`, such as --faults, --seed and --thorough, may follow the folder.
    """
    options = {
        "folder": folder.absolute(),
        "command": command,
        "without": ",".join(without),
        "openapi": openapi,
        "create": create,
        "fetch": fetch,
        "until": until,
        "resource": ",".join(resource),
        "login": login,
        "login_request": login_request,
        "header": "\n".join(header),
        "allow_lost_updates": "true" if allow_lost_updates else None,
        "isolation": "false" if no_isolation else None,
    }
    given = [f"--option={name}={value}" for name, value in options.items() if value]
    root: Any = context.find_root()
    run = root.command.get_command(root, "run")
    with run.make_context("run", ["--target=app", *given, *context.args], parent=root) as inner:
        code: int = run.invoke(inner)
    return code
