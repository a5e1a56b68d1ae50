"""The proxy for huffleraft, which identifies each caller by the first bytes that it sends.

    async with Proxy.start(("n1", "n2", "n3")) as proxy:
        await proxy.point("n1", real_port)        # forward n1's address to this port
        await proxy.cut([Link("n1", "n2")])       # hold everything that n1 sends to n2
        await proxy.heal({Link("n1", "n2"): Fate.DELIVER})

Over plain TCP, a node sends the peer handshake. Over TLS, a node puts its own id in the server name
(SNI). Any other sender is a client. This needs nothing from the operating system.

The proxy's report lists every peer connection that the proxy has made. If a node saw a peer
connection that is not listed there, that connection bypassed the proxy and the run is invalid.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import IO, Self

from jepsen_lite.machine.proxy.proxy import ProxyProcess


class Proxy(ProxyProcess):
    """A running proxy with one address for each huffleraft node."""

    @classmethod
    @asynccontextmanager
    async def start(cls, nodes: Sequence[str], log: IO[bytes] | None = None) -> AsyncIterator[Self]:
        """Start a proxy for *nodes*, and stop it when the block exits.

        The proxy's standard error goes to *log*. Raise ProxyFailed if the proxy does not start.
        """
        async with cls.spawn(__name__, nodes, log) as proxy:
            yield proxy
