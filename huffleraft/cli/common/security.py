"""The TLS and token options of the client commands, `kv` and `cluster`.

These options come before the subcommand, as in `huffleraft kv --tls-ca ca.crt get KEY`. Each has an
environment variable, since a user normally passes the same values to every command.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import click

from huffleraft.cli.common.parsing import Group
from huffleraft.node.tls.files import TlsFiles

CA_HELP = "Use TLS, and verify the nodes with this CA certificate (PEM)."
CERTIFICATE_HELP = "The client certificate (PEM) to authenticate with."
KEY_HELP = "The private key (PEM) for --tls-cert."


@dataclass(frozen=True, slots=True)
class _Credentials:
    """The values of the options, which the group leaves in the context for its subcommand."""

    tls_files: TlsFiles | None = None
    token_file: Path | None = None


def tls_files() -> TlsFiles | None:
    """Return the TLS files that the user gave, or None if there are none."""
    return _credentials().tls_files


def token_file() -> Path | None:
    """Return the token file that the user gave, or None if there is none."""
    return _credentials().token_file


def _credentials() -> _Credentials:
    return click.get_current_context().ensure_object(_Credentials)


def client_group(name: str, *, help_: str, epilog: str | None = None) -> Group:
    """Return a command group that has the TLS and token options."""
    return Group(
        name,
        help=help_,
        epilog=epilog,
        callback=_store_credentials,
        params=[
            _file_option("--tls-ca", "HUFFLERAFT_TLS_CA", CA_HELP),
            _file_option("--tls-cert", "HUFFLERAFT_TLS_CERT", CERTIFICATE_HELP),
            _file_option("--tls-key", "HUFFLERAFT_TLS_KEY", KEY_HELP),
            _file_option(
                "--token-file",
                "HUFFLERAFT_TOKEN_FILE",
                "A file that contains the token to authenticate with.",
            ),
        ],
    )


def _file_option(flag: str, variable: str, help_: str) -> click.Option:
    return click.Option([flag], metavar="FILE", envvar=variable, show_envvar=True, help=help_)


@click.pass_context
def _store_credentials(
    ctx: click.Context,
    tls_ca: str | None,
    tls_cert: str | None,
    tls_key: str | None,
    token_file: str | None,
) -> None:
    if (tls_cert or tls_key) and not tls_ca:
        raise click.BadParameter("--tls-cert and --tls-key require --tls-ca")
    ctx.obj = _Credentials(
        TlsFiles(tls_ca, tls_cert or None, tls_key or None) if tls_ca else None,
        Path(token_file) if token_file else None,
    )
