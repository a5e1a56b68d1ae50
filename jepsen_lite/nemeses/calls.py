"""`Calls`: which nodes depend on which, judging by the connections that they have opened."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Self

from jepsen_lite.machine.proxy.links import Link

if TYPE_CHECKING:
    from jepsen_lite.machine.cluster.interface import BaseCluster


@dataclass(frozen=True, slots=True)
class Calls:
    """The source of each of *links* has connected to its target. Both are nodes of *cluster*."""

    cluster: BaseCluster
    links: tuple[Link, ...]

    @classmethod
    async def of(cls, cluster: BaseCluster) -> Self:
        """Return the calls so far."""
        nodes, report = set(cluster.targets()), await cluster.proxy.report()
        used = (one.link for one in report.links if one.connections)
        return cls(cluster, tuple(link for link in used if {link.source, link.target} <= nodes))

    def by_role(self, nodes: Iterable[str]) -> list[tuple[str, ...]]:
        """Group *nodes* by their roles. Without roles, each one may run a different program."""
        roles = {node: self.cluster.roles.get(node, node) for node in nodes}
        return [
            tuple(node for node in roles if roles[node] == role)
            for role in dict.fromkeys(roles.values())
        ]

    def callers(self, nodes: Collection[str]) -> list[str]:
        """Return the other nodes that call *nodes*, and are not their peers."""
        links = (link for link in self.links if link.target in nodes and not self._are_peers(link))
        return sorted({link.source for link in links}.difference(nodes))

    def dependents(self, nodes: Collection[str]) -> set[str]:
        """Return the `callers` of *nodes*, the callers of those, and so on."""
        found = set(nodes)
        while more := self.callers(found):
            found.update(more)
        return found.difference(nodes)

    def users_of(self, links: Collection[Link]) -> set[str]:
        """Return the nodes that call over *links* in either direction, and their `dependents`."""
        used = (one for one in self.links if one in links or Link(one.target, one.source) in links)
        callers = {link.source for link in used if not self._are_peers(link)}
        return callers | self.dependents(callers)

    def most_called(self, nodes: Iterable[str]) -> str:
        """Return the leader if it is among *nodes* and is called, or else the most called one."""
        calls, leader = Counter(link.target for link in self.links), self.cluster.leader()
        return max(filter(calls.get, nodes), key=lambda node: (node == leader, calls[node]))

    def _are_peers(self, link: Link) -> bool:
        if roles := self.cluster.roles:
            return roles[link.source] == roles[link.target]
        return self.cluster.names_leader or Link(link.target, link.source) in self.links
