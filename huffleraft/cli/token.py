"""`huffleraft token`: manage client tokens in the access file that `serve --access` reads."""

from __future__ import annotations

import sys
from contextlib import suppress
from enum import StrEnum
from io import UnsupportedOperation
from pathlib import Path
from typing import Annotated

import typer

from huffleraft.cli.common import exits
from huffleraft.cli.common.output import Output, OutputOption, print_json, print_table
from huffleraft.system.private_files import make_private
from huffleraft.system.standard_streams import exit_codes_text

app = typer.Typer(
    name="token",
    help="Create, list and revoke client access tokens.\n\n"
    "These commands work on the access file that `huffleraft serve --access` reads.",
    no_args_is_help=True,
    rich_markup_mode=None,
)

_EPILOG = exit_codes_text(exits.selected(0, 2, 16))

NameArgument = Annotated[str, typer.Argument(metavar="NAME", help="The client's name.")]
FileOption = Annotated[Path, typer.Option("--file", metavar="FILE", help="The access file.")]
_FILE = Path("access.toml")


class Role(StrEnum):
    """A copy of `huffleraft.node.http.access_file.Role`, whose import would slow `--help`."""

    READ = "read"
    WRITE = "write"
    ADMIN = "admin"


@app.command(epilog=_EPILOG)
def create(
    name: NameArgument,
    role: Annotated[
        Role, typer.Option(help="The client's role. write includes read, and admin includes write.")
    ],
    prefix: Annotated[
        str,
        typer.Option(
            metavar="PREFIX",
            help="Allow access only to keys with this prefix. End the prefix with a slash, because "
            "`app` also matches `apple`.",
        ),
    ] = "",
    file: FileOption = _FILE,
) -> None:
    """Create a token and print it.

    The token is shown only once, because the access file stores only its hash. If standard output
    is a file, it is first made private to its owner.
    """
    from huffleraft.node.http import access_file

    try:
        with suppress(UnsupportedOperation):  # a program may have replaced the stream
            make_private(sys.stdout.fileno())
    except OSError as error:
        raise typer.BadParameter(
            f"other users can read the file at standard output, and that cannot be changed: "
            f"{error.strerror}; create it under `umask 077`"
        ) from None
    print(access_file.create_token(file, name, access_file.Role(role), prefix))


@app.command("list", epilog=_EPILOG)
def list_(file: FileOption = _FILE, output: OutputOption = Output.TABLE) -> None:
    """List the clients in the access file.

    This includes clients that authenticate with a certificate instead of a token.
    """
    from huffleraft.node.http import access_file

    callers = access_file.parse(file, access_file.read_text(file)).callers
    rows = [
        (name, one.role.value, one.prefix or None, one.certificate)
        for name, one in sorted(callers.items())
    ]
    if output is not Output.TABLE:
        names = ("name", "role", "prefix", "certificate")
        listed = [dict(zip(names, row, strict=True)) for row in rows]
        for document in [listed] if output is Output.JSON else listed:
            print_json(document)
    else:
        print_table(("NAME", "ROLE", "PREFIX", "CERTIFICATE"), rows)


@app.command(epilog=_EPILOG)
def revoke(name: NameArgument, file: FileOption = _FILE) -> None:
    """Revoke a client's access.

    Each node checks its own copy of the access file for changes every five seconds.
    """
    from huffleraft.node.http import access_file

    access_file.revoke(file, name)
