"""Reserve a block of ports below the ephemeral range for the duration of a run.

Ephemeral ports are unsafe for nodes: while a node is down, the kernel could give its port to
another program's outgoing connection.

A reserved port stays bound while its node is down. The kernel then refuses connections to the port,
and no other program can take the port by accident.

A port that a node binds itself is free while the node is down. On Linux, every port is therefore
also claimed with a name that only one process can hold, so that concurrent runs never share one.
"""

from __future__ import annotations

import os
import socket
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Final

LOOPBACK: Final = "127.0.0.1"
LOWEST: Final = 18_000
EPHEMERAL_DEFAULT: Final = 32_768
_RANGE = Path("/proc/sys/net/ipv4/ip_local_port_range")

_claims: dict[int, int] = {}
"""The descriptor that claims each port. The kernel closes it when the process exits."""


class NoFreePorts(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """No block of consecutive ports is free below the ephemeral range."""

    def __init__(self, count: int, highest: int) -> None:
        super().__init__(
            f"cannot find {count} consecutive free ports between {LOWEST} and {highest} "
            "on 127.0.0.1; stop the programs that are using them"
        )


def first_ephemeral_port() -> int:
    """Return the lowest port that the kernel assigns to outgoing connections."""
    try:
        return int(_RANGE.read_text().split()[0])
    except (OSError, ValueError, IndexError):
        return EPHEMERAL_DEFAULT


def reserve_ports(count: int) -> tuple[socket.socket, ...]:
    """Bind *count* consecutive ports without listening. Raise NoFreePorts if no block is free."""
    return tuple(reserve((LOOPBACK, port)) for port in claim_ports(count))


def claim_ports(count: int) -> tuple[int, ...]:
    """Claim *count* consecutive free ports until this process exits, and leave them unbound.

    Raise NoFreePorts if no block is free. The search starts at an offset derived from the process
    id, so concurrent runs rarely try the same ports.
    """
    highest = min(first_ephemeral_port(), 65_536)
    starts = range(LOWEST, highest - count, count)
    offset = os.getpid() * 7 % max(len(starts), 1)
    for step in range(len(starts)):
        first = starts[(offset + step) % len(starts)]
        if _claim(range(first, first + count)):
            return tuple(range(first, first + count))
    raise NoFreePorts(count, highest)


def reserve(address: tuple[str, int]) -> socket.socket:
    """Return a socket that is bound to *address* but is not listening.

    Raise OSError if the address is in use. To listen on the address later, use this same socket,
    because binding a second socket to the same port is not portable. The socket has SO_REUSEADDR
    set, so that leftover connections from an earlier listener do not prevent the bind.
    """
    # asyncio turns Nagle's algorithm off only if the protocol is given explicitly.
    sock = socket.socket(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.setblocking(False)
        sock.bind(address)
    except OSError:
        sock.close()
        raise
    return sock


def _claim(ports: range) -> bool:
    """Claim all of *ports* and return True, or claim none of them if one is in use."""
    if any(port in _claims for port in ports):
        return False
    with ExitStack() as stack:
        claims = {port: stack.enter_context(socket.socket(socket.AF_UNIX)) for port in ports}
        try:
            for port, claim in claims.items():
                if sys.platform == "linux":
                    claim.bind(f"\0jepsen-lite/port/{port}")  # an abstract name needs no file
                # Without SO_REUSEADDR, this also fails if the port is bound but not listening.
                for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                    with socket.socket(socket.AF_INET, kind) as probe:
                        probe.bind((LOOPBACK, port))
        except OSError:
            return False
        stack.pop_all()
    _claims.update({port: claim.detach() for port, claim in claims.items()})
    return True
