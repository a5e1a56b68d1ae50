"""Find traffic between nodes that does not go through the proxy, and that no cut can affect.

The proxy samples the kernel's sockets. A node bypasses the proxy if one of its sockets is connected
to a port that another node has bound. A closed socket has no owner, so a sample can miss a short
connection.
"""

from __future__ import annotations

import asyncio
import random
import socket
import time
from collections.abc import Collection, Iterable, Mapping
from ipaddress import ip_address
from typing import Final

from jepsen_lite.machine.proxy.commands import Bypass
from jepsen_lite.machine.proxy.owners import Owners
from jepsen_lite.machine.proxy.sock_diag import OpenSocket, SocketTable

GAP_SECONDS: Final = 0.05
"""The shortest mean gap between two samples."""

CPU_SHARE: Final = 0.02
"""The share of one core that sampling may use."""


class BypassWatch:
    """Samples the sockets of the nodes until it is closed, and keeps what it has `found`."""

    def __init__(self, sockets: SocketTable, owners: Owners) -> None:
        self.found: set[Bypass] = set()
        self._sockets, self._owners = sockets, owners
        self._timer: asyncio.TimerHandle
        self._repeat()

    def close(self) -> None:
        """Stop sampling."""
        self._timer.cancel()

    def _sample(self) -> None:
        sockets = self._sockets.open_sockets()
        owners = self._owners.socket_owners()
        self.found.update(find_bypasses([one for one in sockets if one.inode in owners], owners))

    def _repeat(self) -> None:
        before = time.process_time()
        self._sample()
        gap = max(GAP_SECONDS, (time.process_time() - before) / CPU_SHARE)
        # With equal gaps, every sample could fall between two heartbeats.
        gap *= random.uniform(0.5, 1.5)
        self._timer = asyncio.get_running_loop().call_later(gap, self._repeat)


def find_bypasses(sockets: Collection[OpenSocket], owners: Mapping[int, str]) -> Iterable[Bypass]:
    """Yield the bypasses among the nodes' *sockets*. *owners* maps each inode to its node."""
    servers: dict[tuple[int, int], list[OpenSocket]] = {}
    for one in sockets:
        if one.remote is None:
            servers.setdefault((one.protocol, one.local[1]), []).append(one)
            if one.protocol == socket.IPPROTO_UDP:
                yield Bypass(None, owners[one.inode], one.local[1], is_udp=True)
    for caller in sockets:
        if caller.remote is None:
            continue
        (host, port), source = caller.remote, owners[caller.inode]
        is_local = host == caller.local[0] or ip_address(host).is_loopback
        targets = {
            owners[server.inode]
            for server in servers.get((caller.protocol, port), ())
            if server.local[0] == host or (is_local and ip_address(server.local[0]).is_unspecified)
        }
        if targets and source not in targets:
            yield Bypass(source, min(targets), port, is_udp=caller.protocol == socket.IPPROTO_UDP)
