"""The identity of a node or client, stored in its certificate as a `huffleraft://` URI.

Peers identify each other by node ID rather than by host, because a node can change hosts or be
reached through another address, such as a proxy's. Clients verify a node's host name or IP address,
as they would for any HTTPS server.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias
from urllib.parse import quote, unquote

SCHEME: Final = "huffleraft://"

Kind: TypeAlias = Literal["node", "client"]


@dataclass(frozen=True, slots=True)
class Identity:
    """The identity in a certificate: a cluster, and the name of one of its nodes or clients."""

    cluster: str
    kind: Kind
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name} of {self.cluster}"

    @property
    def uri(self) -> str:
        """The URI that represents this identity in a certificate's subject alternative names."""
        return f"{SCHEME}{quote(self.cluster, safe='')}/{self.kind}/{quote(self.name, safe='')}"


def parse_identity(certificate: Mapping[str, Any] | None) -> Identity | None:
    """Return the identity in *certificate*, which is in the form that `getpeercert` returns.

    Return None unless the certificate has exactly one `huffleraft://` URI and that URI is well
    formed.
    """
    names = (certificate or {}).get("subjectAltName", ())
    ours = [_parse_uri(name) for kind, name in names if kind == "URI" and name.startswith(SCHEME)]
    return ours[0] if len(ours) == 1 else None


def _parse_uri(uri: str) -> Identity | None:
    match uri.removeprefix(SCHEME).split("/"):
        case [cluster, "node" | "client" as kind, name] if cluster and name:
            return Identity(unquote(cluster), kind, unquote(name))
        case _:
            return None
