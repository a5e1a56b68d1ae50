"""Opens a node's listening socket.

A node opens the socket before it bootstraps a cluster, because bootstrapping needs the actual port
number.
"""

from __future__ import annotations

import errno
import socket
from contextlib import suppress
from typing import Any, TypeAlias

from huffleraft.errors import AddressUnavailable, ConfigurationInvalid, PortInUse
from huffleraft.naming import Address, stored_address
from huffleraft.system.fork_safety import close_after_forks

_Endpoint: TypeAlias = tuple[socket.AddressFamily, Any]
"""An address family and a socket address, in the form that `socket.bind` takes."""

_BACKLOG = 1024
"""How many connections the kernel queues until the node accepts them."""


def bind(address: str) -> socket.socket:
    """Return a socket that listens on *address*, which is HOST:PORT. Port 0 picks a free port.

    Raises PortInUse if the port is taken, and ConfigurationInvalid if this user may not bind it.
    Any other failure may pass once the network is up, and raises AddressUnavailable.
    """
    failure: OSError | None = None
    try:
        for endpoint in _resolve(stored_address(address)):
            try:
                return _listen(*endpoint)
            except OSError as error:
                if error.errno == errno.EADDRINUSE:
                    raise PortInUse(address) from error
                if isinstance(error, PermissionError):
                    raise ConfigurationInvalid(
                        f"cannot listen on {address}: {error.strerror}; use a port above 1023"
                    ) from error
                failure = failure or error
    except OSError as error:
        failure = error
    assert failure is not None, "getaddrinfo returns at least one address"
    raise AddressUnavailable(
        f"cannot listen on {address}: {failure.strerror or failure}"
    ) from failure


def _resolve(address: Address) -> list[_Endpoint]:
    """Resolve *address* to socket addresses, in order of preference.

    An IP address is used as is. A host name is looked up twice:

    - The first lookup uses `AI_ADDRCONFIG`. It returns only addresses of the families (IPv4, IPv6)
      for which this machine has an address. Loopback addresses do not count as such (RFC 3493,
      6.1), so this lookup may miss a usable address.
    - The second lookup omits that flag. Its results come after those of the first.

    Raises `socket.gaierror` if the name cannot be resolved.
    """
    with suppress(socket.gaierror):
        return _getaddrinfo(address, socket.AI_NUMERICHOST)
    preferred: list[_Endpoint] = []
    with suppress(socket.gaierror):
        preferred = _getaddrinfo(address, socket.AI_ADDRCONFIG)
    return preferred + _getaddrinfo(address, 0)


def _getaddrinfo(address: Address, flags: int) -> list[_Endpoint]:
    found = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM, flags=flags)
    return [(family, sockaddr) for family, _, _, _, sockaddr in found]


def _listen(family: socket.AddressFamily, sockaddr: Any) -> socket.socket:
    listening = socket.socket(family, socket.SOCK_STREAM)
    close_after_forks(listening)
    try:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind(sockaddr)
        listening.listen(_BACKLOG)
        listening.setblocking(False)
    except OSError:
        listening.close()
        raise
    return listening


def bound_address(listening: socket.socket) -> str:
    """Return the address that the socket *listening* is actually bound to, as HOST:PORT."""
    host, port, *more = listening.getsockname()
    interface = more[1] if more else 0  # the scope ID of a link-local IPv6 address
    return str(Address(f"{host}%{socket.if_indextoname(interface)}" if interface else host, port))
