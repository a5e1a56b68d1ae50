"""`huffleraft token`: manage client tokens in the access file that `serve --access` reads."""

from __future__ import annotations

import sys
from contextlib import suppress
from enum import StrEnum
from io import UnsupportedOperation
from pathlib import Path

import click

from huffleraft.cli.common import exits
from huffleraft.cli.common.option_types import EnumChoice
from huffleraft.cli.common.output import Output, output_option, print_json, print_table
from huffleraft.cli.common.parsing import Group
from huffleraft.system.private_files import make_private
from huffleraft.system.standard_streams import exit_codes_text

app = Group(
    name="token",
    help="Create, list and revoke client access tokens.\n\n"
    "These commands work on the access file that `huffleraft serve --access` reads.",
)

_EPILOG = exit_codes_text(exits.selected(0, 2, 16))

_name_argument = click.argument("name", help="The client's name.")
_file_option = click.option(
    "--file",
    type=click.Path(path_type=Path),
    default=Path("access.toml"),
    metavar="FILE",
    help="The access file.",
)


class Role(StrEnum):
    """A copy of `huffleraft.node.http.access_file.Role`, whose import would slow `--help`."""

    READ = "read"
    WRITE = "write"
    ADMIN = "admin"


@app.command(epilog=_EPILOG)
@_name_argument
@click.option(
    "--role",
    type=EnumChoice(Role),
    required=True,
    help="The client's role. write includes read, and admin includes write.",
)
@click.option(
    "--prefix",
    default="",
    show_default=False,
    metavar="PREFIX",
    help="Allow access only to keys with this prefix. End the prefix with a slash, because "
    "`app` also matches `apple`.",
)
@_file_option
def create(name: str, role: Role, prefix: str, file: Path) -> None:
    """Create a token and print it.

    The token is shown only once, because the access file stores only its hash. If standard output
    is a file, it is first made private to its owner.
    """
    from huffleraft.node.http import access_file

    try:
        with suppress(UnsupportedOperation):  # a program may have replaced the stream
            make_private(sys.stdout.fileno())
    except OSError as error:
        raise click.BadParameter(
            f"other users can read the file at standard output, and that cannot be changed: "
            f"{error.strerror}; create it under `umask 077`"
        ) from None
    print(access_file.create_token(file, name, access_file.Role(role), prefix))


@app.command("list", epilog=_EPILOG)
@_file_option
@output_option
def list_(file: Path, output: Output) -> None:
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
@_name_argument
@_file_option
def revoke(name: str, file: Path) -> None:
    """Revoke a client's access.

    Each node notices a change of its own copy of the access file within five seconds.
    """
    from huffleraft.node.http import access_file

    access_file.revoke(file, name)
