"""The TLS and token options of the client commands, `kv` and `cluster`.

These options come before the subcommand, as in `huffleraft kv --tls-ca ca.crt get KEY`. Each has an
environment variable, since a user normally passes the same values to every command.
"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from huffleraft.node.tls.files import TlsFiles

CA_HELP = "Use TLS, and verify the nodes with this CA certificate (PEM)."
CERTIFICATE_HELP = "The client certificate (PEM) to authenticate with."
KEY_HELP = "The private key (PEM) for --tls-cert."

_given: list[TlsFiles] = []
_token_files: list[Path] = []


def tls_files() -> TlsFiles | None:
    """Return the TLS files that the user gave, or None if there are none."""
    return _given[-1] if _given else None


def token_file() -> Path | None:
    """Return the token file that the user gave, or None if there is none."""
    return _token_files[-1] if _token_files else None


def add_security_options(app: typer.Typer) -> None:
    """Add the TLS and token options to the command group *app*."""

    @app.callback()
    def remember(
        tls_ca: Annotated[
            str, typer.Option(metavar="FILE", envvar="HUFFLERAFT_TLS_CA", help=CA_HELP)
        ] = "",
        tls_cert: Annotated[
            str, typer.Option(metavar="FILE", envvar="HUFFLERAFT_TLS_CERT", help=CERTIFICATE_HELP)
        ] = "",
        tls_key: Annotated[
            str, typer.Option(metavar="FILE", envvar="HUFFLERAFT_TLS_KEY", help=KEY_HELP)
        ] = "",
        token_file: Annotated[
            str,
            typer.Option(
                metavar="FILE",
                envvar="HUFFLERAFT_TOKEN_FILE",
                help="A file that contains the token to authenticate with.",
            ),
        ] = "",
    ) -> None:
        if token_file:
            _token_files.append(Path(token_file))
        if tls_ca:
            _given.append(TlsFiles(tls_ca, tls_cert or None, tls_key or None))
        elif tls_cert or tls_key:
            raise typer.BadParameter("--tls-cert and --tls-key require --tls-ca")
