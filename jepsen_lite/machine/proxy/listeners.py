"""Find out whether a server listens on a port of this host."""

from __future__ import annotations

import socket

from jepsen_lite.machine.proxy.callers import Address
from jepsen_lite.machine.proxy.ports import LOOPBACK
from jepsen_lite.machine.proxy.sock_diag import SocketTable


def find_listener(port: int, sockets: SocketTable | None) -> Address | None:
    """Return the loopback address on which a server listens at *port*, if there is one.

    Without a table of *sockets*, this has to connect to the server.
    """
    accepts = _accepts if sockets is None else sockets.is_listening
    return next(filter(accepts, ((LOOPBACK, port), ("::1", port))), None)


def _accepts(address: Address) -> bool:
    try:
        socket.create_connection(address, timeout=0.1).close()
    except OSError:
        return False
    return True
