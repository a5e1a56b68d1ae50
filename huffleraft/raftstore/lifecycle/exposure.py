"""Checks that a node opens a port only if its program asks for one, and is safe on it."""

from __future__ import annotations

from huffleraft.errors import ConfigurationInvalid
from huffleraft.naming import parse_address
from huffleraft.node.tls.credentials import Credentials

NO_PORT = 'this node has no port; open it with an address such as listen="127.0.0.1:7201"'


def check_needs_no_port(*, has_peers: bool, **options: object) -> None:
    """Raise ConfigurationInvalid if a node without a port has peers, or any of *options*."""
    if has_peers:
        raise ConfigurationInvalid(f"the other members must reach it, but {NO_PORT}")
    for name, value in options.items():
        if value is not None:
            raise ConfigurationInvalid(f"{name} has no effect, because {NO_PORT}")


def check_encrypted(
    listen: str, credentials: Credentials | None, *, has_tokens: bool, insecure: bool
) -> None:
    """Raise ConfigurationInvalid if the network could reach *listen* without TLS.

    *insecure* allows that, unless the clients' tokens would be sent in the clear.
    """
    is_encrypted = credentials is not None and not credentials.plain_too
    if is_encrypted or parse_address(listen).is_loopback:
        return
    if has_tokens:
        raise ConfigurationInvalid(
            f"tokens would reach {listen} in the clear; make the node accept only TLS, or listen "
            "on 127.0.0.1"
        )
    if not insecure:
        raise ConfigurationInvalid(
            f"anyone who can reach {listen} could read and write all data; make the node accept "
            "only TLS, or give --insecure (insecure=True in Python) if you trust that network"
        )
