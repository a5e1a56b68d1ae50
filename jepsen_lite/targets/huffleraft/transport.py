"""How clients and peers connect to a run's nodes: over plain TCP, or TLS with the run's own CA."""

from __future__ import annotations

import ssl
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from pathlib import Path
from typing import Final

from huffleraft.node.http.access_file import Role, create_token
from huffleraft.node.tls.client import client_context
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.files import TlsFiles
from huffleraft.node.tls.peers import SHOW_CALLER
from jepsen_lite.support.folders import CERTIFICATES

_CLIENT: Final = "client"
_ACCESS: Final = "access.toml"
_TOKEN_FILE: Final = "client.token"  # noqa: S105  # a file name, not a secret


@dataclass(frozen=True)
class Transport:
    """TLS with the certificates in *folder*, or plain TCP if *folder* is None."""

    folder: Path | None = None
    by_token: bool = False
    """Whether clients authenticate with a bearer token instead of a certificate."""

    @classmethod
    def secured(cls, run_folder: Path) -> Transport:
        """Return a TLS transport for the run in *run_folder*, creating its CA on first use."""
        from huffleraft.node.tls.authority import create_authority, issue  # noqa: PLC0415  # optional

        folder = run_folder.resolve() / CERTIFICATES
        if not folder.exists():
            create_authority(folder, "jepsen-lite")
            issue(folder, "client", _CLIENT, ends=_expiry())
            access = folder / _ACCESS
            access.write_text(f'[callers.all]\nrole = "admin"\ncertificate = "{_CLIENT}"\n')
            (folder / _TOKEN_FILE).write_text(create_token(access, "one", Role.WRITE, ""))
        return cls(folder)

    @property
    def scheme(self) -> str:
        """The URL scheme of the nodes."""
        return "http" if self.folder is None else "https"

    @property
    def tls(self) -> TlsFiles | None:
        """The TLS files that a client uses, or None without TLS."""
        if self.folder is None:
            return None
        return TlsFiles(self.folder / "ca.crt") if self.by_token else _files(self.folder, _CLIENT)

    @property
    def token(self) -> Path | None:
        """The path of the client's token file, or None if clients do not use a token."""
        return self.folder / _TOKEN_FILE if self.folder is not None and self.by_token else None

    @cached_property
    def context(self) -> ssl.SSLContext | None:
        """A client's SSL context built from `tls`, or None without TLS."""
        return None if self.tls is None else client_context(self.tls)

    def credentials_of(self, node: str) -> Credentials | None:
        """Return the TLS credentials of *node*, or None without TLS.

        The node must have been started at least once, because its certificate is issued on the
        first start.
        """
        return None if self.folder is None else Credentials(_files(self.folder, node))

    def command(
        self, node: str, plain: tuple[str, ...], hosts: Iterable[str] = ("127.0.0.1",)
    ) -> tuple[str, ...]:
        """Add the TLS options for *node* to the command line *plain*, if the run uses TLS.

        Return the resulting command line. The node's certificate is issued on first use, for the
        names and IP addresses in *hosts*.
        """
        if self.folder is None:
            return plain
        files = _files(self.folder, node)
        if not (self.folder / f"{node}.crt").exists():
            from huffleraft.node.tls.authority import issue  # noqa: PLC0415  # an optional dependency

            issue(self.folder, "node", node, hosts, ends=_expiry())
        return (
            *("env", f"{SHOW_CALLER}=1"),
            *plain,
            f"--tls-ca={files.authority}",
            f"--tls-cert={files.certificate}",
            f"--tls-key={files.key}",
            f"--access={self.folder / _ACCESS}",
        )


PLAIN: Final = Transport()


def _files(folder: Path, name: str) -> TlsFiles:
    """Return the paths of the CA certificate and of the certificate and key of *name*."""
    return TlsFiles(folder / "ca.crt", folder / f"{name}.crt", folder / f"{name}.key")


def _expiry() -> datetime:
    """Return a certificate expiry date so far ahead that no node warns about it during a run."""
    return datetime.now(UTC) + timedelta(days=365)
