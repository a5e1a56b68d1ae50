"""`huffleraft tls`: a CA for a small cluster, and certificates for its nodes and clients."""

from __future__ import annotations

import re
import sys
from datetime import UTC, datetime, timedelta
from importlib.util import find_spec
from pathlib import Path

import click

from huffleraft import naming
from huffleraft.cli.common import exits, options
from huffleraft.cli.common.output import Output, output_option, print_fields, print_json
from huffleraft.cli.common.parsing import Group
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.tls.identity import Kind
from huffleraft.system.installing import install_command
from huffleraft.system.standard_streams import exit_codes_text

app = Group(
    name="tls",
    help="Create a CA, and TLS certificates for nodes and clients.",
)

_EPILOG = exit_codes_text(exits.selected(0, 1, 2))


def _parse_cluster(text: str) -> str:
    if not text or not text.isprintable():
        raise options.MalformedValueError(
            f"{naming.shown(text)} is not a cluster name: expected printable text"
        )
    return text


def _parse_client(text: str) -> str:
    if not re.fullmatch(naming.NODE_ID, text):
        raise options.MalformedValueError(
            f"{naming.shown(text)} is not a client name: expected 1 to 64 characters out of "
            "A-Z a-z 0-9 . _ -, such as alice"
        )
    return text


@app.command(epilog=_EPILOG)
@click.argument(
    "directory",
    type=click.Path(path_type=Path),
    default=Path("tls"),
    metavar="[DIR]",
    help="The directory in which to write ca.crt and ca.key. By default, tls.",
)
@click.option(
    "--cluster",
    type=options.as_parser(_parse_cluster),
    default="huffleraft",
    metavar="NAME",
    help="The cluster name to put in all certificates.",
)
def init(directory: Path, cluster: str) -> None:
    """Create a certificate authority (CA) for a cluster.

    Every node and client needs ca.crt. Anyone who has ca.key can impersonate any node or client, so
    do not store it on the nodes.
    """
    _require_cryptography()
    from huffleraft.node.tls.authority import create_authority

    create_authority(directory, cluster)
    print_fields(
        {
            str(
                directory / "ca.crt"
            ): f"the CA certificate of {cluster}, for every node and client",
            str(
                directory / "ca.key"
            ): "the CA's private key, which signs certificates; keep it safe",
        }
    )


@app.command(epilog=_EPILOG)
@click.option(
    "--node",
    type=options.as_parser(options.parse_node_id),
    metavar="ID",
    help="Issue a certificate for the node with this id.",
)
@click.option(
    "--host",
    metavar="HOST,...",
    help="With --node: every host name and IP address at which the node is reached.",
)
@click.option(
    "--client",
    type=options.as_parser(_parse_client),
    metavar="NAME",
    help="Issue a certificate for the client with this name.",
)
@click.option(
    "--dir",
    "directory",
    type=click.Path(path_type=Path),
    default=Path("tls"),
    metavar="DIR",
    help="The directory of the CA.",
)
@click.option(
    "--days",
    type=click.IntRange(min=1, max=36_500),
    default=365,
    metavar="N",
    help="Days until the certificate expires.",
)
def issue(
    node: str | None, host: str | None, client: str | None, directory: Path, days: int
) -> None:
    """Issue a certificate for a node or a client.

    The certificate is written to NAME.crt and its private key to NAME.key, in the CA's directory.
    They replace any earlier files for the same node or client.
    """
    name = node or client
    if name is None or (node and client):
        raise click.BadParameter("give either --node ID or --client NAME")
    if (node is None) != (host is None):
        raise click.BadParameter(
            "--node and --host must be given together; clients verify the host"
        )
    hosts = [_parse_host(one.strip()) for one in host.split(",")] if host is not None else []
    _require_cryptography()
    from huffleraft.node.tls import authority

    ends = datetime.now(UTC).replace(microsecond=0) + timedelta(days=days)
    kind: Kind = "node" if node else "client"
    issued = authority.issue(directory, kind, name, hosts, ends=ends)
    last = issued.certificate.not_valid_after_utc
    if last < ends:
        why = f"the CA expires in less than {days} days, and the certificate expires with it"
        print(f"huffleraft: {why}", file=sys.stderr)
    what = f"the certificate of {kind} {name}, valid until {last:%Y-%m-%d}"
    file = str(directory / name)
    print_fields({f"{file}.crt": what, f"{file}.key": "its private key; keep it secret"})


def _parse_host(text: str) -> str:
    """Validate a host name or IP address, and return it without brackets or a trailing dot."""
    try:
        return naming.check_advertised(f"{text}:1").host.removesuffix(".")
    except ConfigurationInvalid:
        raise click.BadParameter(
            f"{naming.shown(text)} is not a host: expected a reachable host name or IP address, "
            "such as n1.example.org or 10.0.0.1"
        ) from None


@app.command(epilog=_EPILOG)
@click.argument(
    "file", type=click.Path(path_type=Path), help="A PEM file with one or more certificates."
)
@output_option
def show(file: Path, output: Output) -> None:
    """Show whom a certificate identifies and when it expires.

    Each certificate in the file is shown separately. JSON output has one line per certificate.
    """
    _require_cryptography()
    from huffleraft.node.tls import authority

    for one in authority.read_certificates(file):
        hosts = authority.hosts_of(one)
        fields = {
            "uri": authority.uri_of(one),
            "hosts": hosts,
            "issuer": one.issuer.rfc4514_string(),
            "not_before": one.not_valid_before_utc,
            "not_after": one.not_valid_after_utc,
            "days_left": (one.not_valid_after_utc - datetime.now(UTC)).days,
        }
        if output is not Output.TABLE:
            print_json(fields)
        else:
            print_fields({**fields, "hosts": ", ".join(hosts) or None})


def _require_cryptography() -> None:
    if find_spec("cryptography") is None:
        exits.fail(
            1,
            "this command needs the cryptography package, which is not installed; "
            f"install it with: {install_command('cryptography')}",
        )
