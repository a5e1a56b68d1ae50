"""Loopback ports for servers that a test starts later, or never.

A process reserves a block of ports by keeping the block's first port bound until it exits. It hands
out each of the others once. So no two tests get the same port, even in different test runs, and a
port stays reserved while its server is down.
"""

import socket
from contextlib import suppress

HOST = "127.0.0.1"

_BLOCKS = range(10_100, 18_000, 50)
"""Browsers refuse port 10080. From 18000 on, ports belong to jepsen-lite and then to the kernel."""

_unused: list[int] = []


def free_addresses(count: int) -> list[str]:
    """Return the addresses of `reserve_ports(count)`."""
    return [f"{HOST}:{port}" for port in reserve_ports(count)]


def reserve_ports(count: int) -> list[int]:
    """Return *count* consecutive ports that are free, and that no other test gets."""
    if count >= _BLOCKS.step:
        raise ValueError(f"at most {_BLOCKS.step - 1} consecutive ports can be reserved")
    while True:
        if len(_unused) < count:
            _unused[:] = _reserve_block()
        ports = _unused[:count]
        del _unused[:count]
        if all(map(_is_free, ports)):
            return ports


def _reserve_block() -> range:
    for first in _BLOCKS:
        with suppress(OSError), socket.socket() as guard:
            guard.bind((HOST, first))
            guard.detach()
            return range(first + 1, first + _BLOCKS.step)
    raise OSError(f"every block of ports from {_BLOCKS.start} to {_BLOCKS.stop} is reserved")


def _is_free(port: int) -> bool:
    with suppress(OSError), socket.socket() as probe:
        probe.bind((HOST, port))
        return True
    return False
