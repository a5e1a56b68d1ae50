"""The proxy's server for nodes that are arbitrary processes with several ports each."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from jepsen_lite.machine.proxy.bypass import BypassWatch
from jepsen_lite.machine.proxy.callers import Arrival, Caller
from jepsen_lite.machine.proxy.commands import Bypass, Placement
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.listeners import find_listener
from jepsen_lite.machine.proxy.owners import Owners
from jepsen_lite.machine.proxy.ports import LOOPBACK, claim_ports, reserve_ports
from jepsen_lite.machine.proxy.public_port import PublicPort
from jepsen_lite.machine.proxy.server import ProxyServer
from jepsen_lite.machine.proxy.sock_diag import SocketTable


class NodeServer(ProxyServer):
    """Gives each node *port_count* pairs of ports, and identifies callers by their process.

    On a system without sock_diag, every caller counts as a client.
    """

    def __init__(self, port_count: int) -> None:
        super().__init__(self._identify)
        self._network.may_identify_later = True
        self._port_count = port_count
        self._sockets: SocketTable | None = None
        self._owners: Owners | None = None
        self._bypasses: BypassWatch | None = None
        try:
            self._sockets = SocketTable()
            self._owners = Owners(self._sockets)
        except OSError as error:
            self.cannot_cut = (
                "the proxy needs Linux's sock_diag to identify the node that opened a connection "
                f"({error.strerror})"
            )

    def close(self) -> None:
        """Stop looking for bypasses, release all addresses and reset all connections."""
        if self._bypasses is not None:
            self._bypasses.close()
        super().close()

    def _watch(self) -> tuple[Bypass, ...]:
        if self._sockets is None or self._owners is None:
            return ()
        self._bypasses = self._bypasses or BypassWatch(self._sockets, self._owners)
        return tuple(sorted(self._bypasses.found, key=repr))

    def _place(self, nodes: Sequence[str]) -> None:
        for node in nodes:
            ports = [PublicPort(self._network, node, s) for s in reserve_ports(self._port_count)]
            self._ports[node] = ports
            public = tuple(port.address[1] for port in ports)
            self.placements[node] = Placement(LOOPBACK, public, claim_ports(self._port_count))

    def _starting(self, node: str) -> None:
        if self._owners is not None:
            self._owners.starting(node)

    def _running(self, node: str, sessions: Sequence[int]) -> None:
        for port, listen in zip(self._ports[node], self.placements[node].listen, strict=True):
            # MongoDB finds itself among the members by dialing them, once, as soon as it listens.
            # That would often be just before the proxy notices that it does.
            if port.is_dialed_by_node:
                port.hold()
            port.forward_when_listening(partial(find_listener, listen, self._sockets))
        self._set_sessions(node, sessions)

    def _withdraw(self, node: str) -> None:
        super()._withdraw(node)
        self._set_sessions(node, ())

    def _set_sessions(self, node: str, sessions: Sequence[int]) -> None:
        if self._owners is not None:
            self._owners.started(node, sessions)
            for connection in tuple(self._network.connections):
                connection.identify()

    def _identify(self, arrival: Arrival) -> Caller | None:
        caller = Caller(CLIENTS) if self._owners is None else self._owners.identify(arrival)
        for port in () if caller is None else self._ports.get(caller.source, ()):
            port.is_dialed_by_node |= port.address == arrival.destination
        return caller
