"""The network of a cluster of arbitrary processes: a `proxy`, or `namespaces`.

    async with open_network("proxy", ["n1", "n2"], ["peer", "client"], folder) as network:
        await network.starting("n1")
        process = subprocess.Popen(network.wrap("n1", command), start_new_session=True)
        await network.started("n1", [process.pid])
        await network.cut([Link("n1", "n2")])

With either kind, peers and clients reach a node at `host(node)` and `public(node)`. The node binds
`host(node)` and `listen(node)`. docs/jepsen-lite/networks.md compares the two kinds.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from jepsen_lite.machine.proxy.commands import Bypass, Lose, Running, Starting, Watch
from jepsen_lite.machine.proxy.links import Link, ProxyReport
from jepsen_lite.machine.proxy.proxy import ProxyFailed, ProxyProcess

NETWORKS: Final = {
    "proxy": "jepsen_lite.machine.proxy",
    "namespaces": "jepsen_lite.machine.namespaces",
}
"""The module that runs each kind of network."""

NETWORK_LOG: Final = "proxy.log"


class NetworkUnavailable(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """The network is unknown, or this machine does not allow it. The message explains why."""


class NodeNetwork(ProxyProcess):
    """A running network, in which every node has the same named ports."""

    port_names: tuple[str, ...] = ()

    def host(self, node: str) -> str:
        """Return the IP address of *node*."""
        return self._placements[node].host

    def listen(self, node: str) -> dict[str, int]:
        """Return the ports that *node* must bind, by name."""
        return dict(zip(self.port_names, self._placements[node].listen, strict=True))

    def public(self, node: str) -> dict[str, int]:
        """Return the ports at which peers and clients reach *node*, by name."""
        return dict(zip(self.port_names, self._placements[node].public, strict=True))

    def wrap(self, node: str, command: Sequence[str]) -> list[str]:
        """Return a command that runs *command* in the network of *node*, in the same process."""
        return [*self._placements[node].prefix, *command]

    async def starting(self, node: str) -> None:
        """Announce that the processes of *node* are about to start.

        Unknown callers then wait until `started` or `withdraw` is called. Otherwise, a node that
        dials a peer at once would count as a client, and no cut would affect that connection.
        """
        await self._command(lambda number: Starting(number, node))

    async def started(self, node: str, session_ids: Iterable[int]) -> None:
        """Record the process sessions of *node*. Each public port opens once the node listens."""
        sessions = tuple(session_ids)
        await self._command(lambda number: Running(number, node, sessions))

    async def bypasses(self) -> tuple[Bypass, ...]:
        """Return the ways around the proxy that the nodes have used since the first call."""
        return (await self._command(Watch)).bypasses


class PacketNetwork(NodeNetwork):
    """A network that carries packets instead of streams, and can therefore lose some of them."""

    async def lose(self, rates: Mapping[Link, float]) -> ProxyReport:
        """Drop packets at random. *rates* maps each link to a fraction, or to 0 for no loss."""
        pairs = tuple(rates.items())
        return await self._command_with_report(lambda number: Lose(number, pairs))


@asynccontextmanager
async def open_network(
    kind: str, names: Sequence[str], port_names: Sequence[str], folder: Path
) -> AsyncIterator[NodeNetwork]:
    """Start a network for the nodes *names*, and stop it when the block exits.

    The network writes its log into *folder*. Raise NetworkUnavailable if it does not start.
    """
    if kind not in NETWORKS:
        raise NetworkUnavailable(f"unknown network {kind!r}; choose {' or '.join(NETWORKS)}")
    if isinstance(port_names, str) or not 0 < len(port_names) == len(set(port_names)):
        raise NetworkUnavailable(
            f"the ports must be distinct names, such as ('peer', 'client'), not {port_names!r}"
        )
    network_type = PacketNetwork if kind == "namespaces" else NodeNetwork
    network = None
    with (folder / NETWORK_LOG).open("ab") as log:
        try:
            arguments = [str(len(port_names)), *names]
            async with network_type.spawn(NETWORKS[kind], arguments, log) as network:
                network.port_names = tuple(port_names)
                yield network
        except ProxyFailed as error:
            if network is not None:
                raise
            raise NetworkUnavailable(f"the network {kind!r} did not start: {error}") from error
