"""Tests certificates with an in-memory TLS handshake before they are used on real connections."""

from __future__ import annotations

import ssl
from typing import Any, Final

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.tls.files import TlsFiles, describe_error, load

_DATE_ERRORS: Final = (9, 10)
"""OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED."""


def handshake_in_memory(server: ssl.SSLContext, client: ssl.SSLContext) -> dict[str, Any]:
    """Run a handshake between two contexts in memory, and return the server's certificate.

    Raises ssl.SSLError if the handshake fails.
    """
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    accepting = server.wrap_bio(to_server, to_client, server_side=True)
    connecting = client.wrap_bio(to_client, to_server)
    for _ in range(4):  # a handshake takes at most two round trips
        for end in (connecting, accepting):
            try:
                end.do_handshake()
            except ssl.SSLWantReadError:
                continue
    return connecting.getpeercert() or {}


def require_valid_now(files: TlsFiles) -> None:
    """Raise ConfigurationInvalid if the client certificate is expired or not yet valid.

    Other verification errors are ignored. This test uses the client's CA file, and the nodes may
    trust a different set of CAs.
    """
    if files.certificate is None:
        return
    node, client = (
        ssl.SSLContext(protocol) for protocol in (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT)
    )
    client.check_hostname = False
    client.verify_mode = ssl.CERT_NONE
    node.verify_mode = ssl.CERT_REQUIRED
    for context in (node, client):
        load(context, files)
    try:
        handshake_in_memory(node, client)
    except ssl.SSLError as error:
        if getattr(error, "verify_code", None) in _DATE_ERRORS:
            raise ConfigurationInvalid(
                f"{files.certificate} cannot be used: {describe_error(error)}"
            ) from None
