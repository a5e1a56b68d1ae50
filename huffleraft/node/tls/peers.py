"""Mutual TLS between nodes: each end must present a certificate for a node of the same cluster."""

from __future__ import annotations

import os
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import anyio
from anyio.abc import ByteStream

from huffleraft.errors import HandshakeRefused
from huffleraft.errors.cluster import WrongNode
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.identity import Identity
from huffleraft.node.tls.stream import TlsAttribute, TlsStream

_NO_TLS = ("WRONG_VERSION_NUMBER", "HTTP_REQUEST", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE")
"""The error reasons that OpenSSL reports when the other end's reply is not TLS."""


SHOW_CALLER: Final = "HUFFLERAFT_SHOW_CALLER"
"""If this environment variable is set, a node sends its ID in the clear as the TLS server name.

This is for chaos tests, whose proxy has to know which node opened a connection in order to simulate
network partitions.
"""


class PeerWithoutTls(HandshakeRefused):
    """The other node does not have TLS enabled."""


async def secure_link(
    stream: ByteStream, credentials: Credentials, callee: str | None, boot: int
) -> ByteStream:
    """Start TLS on an outgoing peer connection, and verify that the other end is node *callee*.

    If *callee* is None, any node of the cluster is accepted. *boot* is this node's boot number,
    which is sent only if `SHOW_CALLER` is set. Raises HandshakeRefused, or any error from *stream*.
    """
    server_name = (
        f"{credentials.identity.name}.{boot}" if SHOW_CALLER in os.environ else "huffleraft"
    )
    try:
        secured = await TlsStream.connect(stream, credentials.contexts.peer, server_name)
    except ssl.SSLError as error:
        if error.reason in _NO_TLS:
            raise PeerWithoutTls(
                "the other node does not use TLS; start it with --tls-cert"
            ) from None
        why = getattr(error, "verify_message", None) or error.reason
        raise HandshakeRefused(f"either its certificate or ours was rejected: {why}") from None
    if (rejection := check_peer(secured, credentials)) is not None:
        raise HandshakeRefused(rejection)
    if (rejection := check_peer(secured, credentials, callee)) is not None:
        raise WrongNode(rejection)
    return secured


@contextmanager
def convert_tls_alerts() -> Iterator[None]:
    """Convert a TLS alert that arrives during the `with` block into HandshakeRefused.

    In TLS 1.3, a client learns that its certificate was rejected only when it first reads after the
    handshake.
    """
    try:
        yield
    except anyio.BrokenResourceError as error:
        if not isinstance(error.__cause__, ssl.SSLError):
            raise
        why = error.__cause__.reason
        raise HandshakeRefused(f"the other node rejected our certificate: {why}") from None


def is_outdated(stream: ByteStream, credentials: Credentials | None) -> bool:
    """Return whether *stream* was accepted before this node last reloaded its TLS files."""
    return (
        credentials is not None
        and isinstance(stream, TlsStream)
        and stream.context is not credentials.contexts.server
    )


def check_peer(
    stream: ByteStream, credentials: Credentials | None, node_id: str | None = None
) -> str | None:
    """Check whether the other end of *stream* is an acceptable peer.

    Return None if it is, and the reason for rejecting it otherwise. The peer's certificate must
    identify a node of this cluster. If *node_id* is given, the certificate must identify that node.
    If *credentials* is None, TLS is disabled and every peer is accepted.
    """
    if credentials is None:
        return None
    ours = credentials.identity
    if not isinstance(stream, TlsStream):
        if credentials.plain_too:
            return None
        return f"{ours.name} requires TLS; start its peers with --tls-cert and --tls-ca too"
    # not Django's extra()
    theirs: Identity | None = stream.extra(TlsAttribute.identity, None)  # noqa: S610
    if theirs is None:
        return "it did not present a node certificate"
    if theirs.kind != "node" or theirs.cluster != ours.cluster:
        return f"its certificate identifies {theirs}, not a node of {ours.cluster}"
    if node_id is not None and theirs.name != node_id:
        return f"its certificate identifies {theirs.name}, not {node_id}"
    return None
