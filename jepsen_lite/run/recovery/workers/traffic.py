"""Use the network to see whether a node has started, and whether others call it."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from itertools import product
from typing import Final, Self

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.open_ports import open_ports
from jepsen_lite.machine.proxy.links import CLIENTS, ProxyReport
from jepsen_lite.machine.proxy.network import BypassableNetwork

POOL_MAX: Final = 100
"""The most connections that are taken to be open, if the network does not see them close."""

LINKS_PER_CONNECTION: Final = 2
"""An open connection is counted on the link in each direction."""


@dataclass(frozen=True, slots=True)
class Traffic:
    """The traffic of *cluster* up to the moment of *report*."""

    cluster: BaseCluster
    report: ProxyReport

    @classmethod
    async def of(cls, cluster: BaseCluster) -> Self:
        """Return the traffic so far."""
        return cls(cluster, await cluster.proxy.report())

    def sent(self, node: str) -> int:
        """Return how many bytes *node* has sent."""
        return sum(one.bytes_passed for one in self.report.links if one.link.source == node)

    def dialed(self, node: str) -> int:
        """Return how many connections *node* has opened."""
        return sum(one.connections for one in self.report.links if one.link.source == node)

    def errors_in_a_row(self, node: str) -> int:
        """Return how many errors *node* has sent to its callers since it last served each."""
        return sum(one.errors_in_a_row for one in self.report.links if one.link.source == node)

    def is_visible(self, node: str) -> bool:
        """Return whether *node* has ever used the network. Some nodes only share files."""
        return bool(self.sent(node) or self.dialed(node))

    def is_server(self, node: str) -> bool:
        """Return whether the role of *node* responds to others, instead of fetching its work."""
        roles = self.cluster.roles
        if not roles or roles[node].clients:
            return True
        is_called = any(
            one.connections
            and roles.get(one.link.target) == roles[node] != roles.get(one.link.source)
            for one in self.report.links
        )
        # Its callers may use datagrams, or get around the proxy.
        is_passive = not self.dialed(node) and (self.sent(node) > 0 or self._listens(node))
        return is_called or is_passive

    def callers(self) -> tuple[str, ...]:
        """Return the nodes that are no servers."""
        return tuple(node for node in self.cluster.nodes if not self.is_server(node))

    def is_hidden(self, node: str) -> bool:
        """Return whether clients may get all their responses although *node* does not work."""
        role = self.cluster.roles.get(node)
        return bool(role and not role.clients and (role.failover or not self.is_server(node)))

    def has_started(self, node: str) -> bool:
        """Return whether *node* has shown a sign of life since its latest start."""
        if (report := self.cluster.traffic_at_start.get(node)) is None:
            return True
        before = Traffic(self.cluster, report)
        if self.dialed(node) > before.dialed(node):
            return True
        return self.is_server(node) and (self.sent(node) > before.sent(node) or self._listens(node))

    def connections_behind(self) -> Counter[str]:
        """Count the connections between nodes that the requests to each node may use."""
        counts, fronts = Counter[str](), self.cluster.with_clients()
        sees_closes = isinstance(self.cluster.proxy, BypassableNetwork)
        for node, one in product(fronts, self.report.links):
            ends = {one.link.source, one.link.target}
            if CLIENTS not in ends and (node in ends or ends.isdisjoint(fronts)):
                counts[node] += one.open_streams if sees_closes else one.connections
        if sees_closes:
            return Counter({node: n // LINKS_PER_CONNECTION for node, n in counts.items()})
        return Counter({node: min(n, POOL_MAX) for node, n in counts.items()})

    def _listens(self, node: str) -> bool:
        return bool(open_ports([self.cluster.members[node]]))
