"""Loopback addresses for nodes that a test starts later, or never."""

import socket


def free_addresses(count: int) -> list[str]:
    """Return addresses on which nothing listens, and that no other test gets for a minute."""
    return [_reserved_address() for _ in range(count)]


def _reserved_address() -> str:
    """Leave a port in TIME_WAIT, so that only a socket that asks for it by number can have it."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        host, port = server.getsockname()
        with socket.create_connection((host, port)):
            server.accept()[0].close()
    return f"{host}:{port}"
