"""Turns the addresses of members into socket addresses. All the examples here share this module.

The core accepts any string as an address and stores it in the log. An address that crashed the
sender would therefore crash every leader, also after a restart. Here, it is merely unreachable.
"""

import ipaddress
import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from threading import Thread

LOOKUP_EVERY = 5.0
"""The seconds after which a name is looked up again, so that a member can move."""

_ADDRESS = re.compile(r"(?:([\w.-]{1,253})|\[([\w:.%-]{2,64})\]):(\d{1,5})", re.ASCII)
_found: dict[str, str] = {}
_next_lookup: dict[str, float] = {}


def parse(address: str) -> tuple[str, int]:
    """Return the host and the port of HOST:PORT or [IPV6]:PORT, or raise ValueError."""
    match = _ADDRESS.fullmatch(address)
    if match and int(match[3]) < 65536:
        with suppress(ValueError):
            host = match[1] or str(ipaddress.IPv6Address(match[2]))
            host.encode("idna")  # as sockets do, which fails for an empty or overlong label
            return host, int(match[3])
    raise ValueError(f"{address!r} is not an address of the form HOST:PORT or [IPV6]:PORT")


def resolve(address: str) -> tuple[str, int]:
    """Return the IP address and the port of *address*, or raise OSError. This never blocks.

    A name is looked up in the background, because a slow name server must not delay heartbeats.
    """
    try:
        host, port = parse(address)
    except ValueError as error:
        raise OSError(str(error)) from None
    with suppress(ValueError):
        return str(ipaddress.ip_address(host)), port
    if _next_lookup.get(host, 0) <= time.monotonic():
        _next_lookup[host] = float("inf")
        Thread(target=_look_up, args=(host,), daemon=True).start()
    if host not in _found:
        raise OSError(f"the name {host} has not been resolved")
    return _found[host], port


def send(sendto: Callable[[bytes, tuple[str, int]], object], packet: bytes, address: str) -> None:
    """Send a datagram with *sendto*, or drop it if that fails. Raft tolerates lost packets."""
    with suppress(OSError, ValueError):  # Twisted raises ValueError for the wrong version of IP
        sendto(packet, resolve(address))


def _look_up(host: str) -> None:
    with suppress(OSError):
        results = socket.getaddrinfo(host, None, type=socket.SOCK_DGRAM)
        ipv4_first = min(results, key=lambda result: result[0] != socket.AF_INET)
        _found[host] = str(ipv4_first[4][0])
    _next_lookup[host] = time.monotonic() + (LOOKUP_EVERY if host in _found else 1)
