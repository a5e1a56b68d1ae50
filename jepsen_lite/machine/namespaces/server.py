"""The server that gives each node a namespace, and connects it to its peers and to clients."""

from __future__ import annotations

import socket
from collections.abc import Iterator, Sequence
from functools import partial
from ipaddress import IPv4Address
from typing import Final

from jepsen_lite.machine.namespaces.namespace import Namespace, gain_privileges
from jepsen_lite.machine.namespaces.packets import Router, UdpRelay
from jepsen_lite.machine.namespaces.segments import Flow, flow_between
from jepsen_lite.machine.proxy.callers import Address, Caller
from jepsen_lite.machine.proxy.commands import Placement
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.ports import claim_ports, reserve
from jepsen_lite.machine.proxy.public_port import PublicPort
from jepsen_lite.machine.proxy.server import ProxyServer
from jepsen_lite.machine.proxy.sock_diag import SocketTable

FIRST_HOST: Final = IPv4Address("127.37.0.1")


class NamespaceServer(ProxyServer):
    """Gives each node its own address, and all nodes the same *port_count* ports.

    Concurrent runs use the same addresses, but different ports. Only clients use the proxy that
    this class inherits, because the nodes cannot reach it.
    """

    def __init__(self, port_count: int) -> None:
        super().__init__(lambda _: Caller(CLIENTS))
        self._nsenter = gain_privileges()
        self._numbers = claim_ports(port_count)
        self._router = Router(self._network.links)
        self._namespaces: dict[str, Namespace] = {}
        self._sockets: dict[str, SocketTable] = {}
        self._relays: dict[str, list[UdpRelay]] = {}

    def _place(self, nodes: Sequence[str]) -> None:
        for node in nodes:
            host = str(FIRST_HOST + len(self._namespaces))
            namespace = self._namespaces[node] = Namespace(host)
            self._router.attach(node, namespace)
            self._sockets[node] = SocketTable(namespace.make_socket)
            self._ports[node] = [
                PublicPort(self._network, node, reserve((host, number)), namespace.make_socket)
                for number in self._numbers
            ]
            prefix = (*self._nsenter, f"--net={namespace.path}", "--")
            self.placements[node] = Placement(host, self._numbers, self._numbers, prefix)

    def _running(self, node: str, sessions: Sequence[int]) -> None:  # noqa: ARG002  # an override
        for port in self._ports[node]:
            port.forward_when_listening(partial(self._listener, node, port.address))
        if node not in self._relays:
            links, namespace = self._network.links, self._namespaces[node]
            self._relays[node] = [UdpRelay(links, node, namespace, n) for n in self._numbers]

    def _withdraw(self, node: str) -> None:
        super()._withdraw(node)
        for relay in self._relays.pop(node, ()):
            relay.close()

    def _vanish(self, nodes: Sequence[str]) -> int:
        flows = list(self._calls_to(nodes))
        for flow in flows:
            self._router.leave_half_open(flow)
        return len(flows)

    def _disconnect(self, node: str) -> int:
        flows = list(self._calls_to([node]))
        for flow in flows:
            self._router.reset(flow)
        return len(flows) + super()._disconnect(node)

    def _calls_to(self, nodes: Sequence[str]) -> Iterator[Flow]:
        """Yield the TCP connections that *nodes* have accepted from other nodes."""
        others = {one.host for name, one in self._namespaces.items() if name not in nodes}
        for node in nodes:
            sockets = self._sockets[node].open_sockets()
            tcp = [one for one in sockets if one.protocol == socket.IPPROTO_TCP]
            ports = {*self._numbers, *(one.local[1] for one in tcp if one.remote is None)}
            for one in tcp:
                if one.remote and one.remote[0] in others and one.local[1] in ports:
                    yield flow_between(one.remote, one.local)

    def _listener(self, node: str, address: Address) -> Address | None:
        return address if self._sockets[node].is_listening(address) else None
