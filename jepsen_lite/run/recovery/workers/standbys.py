"""How many nodes of each role are expected to work, and how many may be standbys."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

Group: TypeAlias = tuple[str, ...]
"""Nodes that can do each other's work. Usually, they are those of one role."""

Working: TypeAlias = Mapping[Group, set[str]]
"""Each group whose work can be seen, with its nodes that have worked during a wait."""


def lacks_nodes(working: Working, spare: Collection[str] = ()) -> bool:
    """Return whether some group has more idle nodes than it has *spare* ones."""
    return any(len(nodes) < len(set(group).difference(spare)) for group, nodes in working.items())


@dataclass
class Standbys:
    """Only their number in a group matters, because a failover changes which nodes they are."""

    spare: set[str] = field(default_factory=set)
    """As many nodes of each group as may be idle."""
    are_counted: bool = False
    """Whether the first gate has found out how many there are."""
    _work_at_count: dict[str, int] = field(default_factory=dict)
    """How much each of the first standbys had done. It may only have been slow to begin."""

    def lower(self, working: Working) -> None:
        """Expect no more nodes to work than are *working*."""
        for group, nodes in working.items():
            if lacks_nodes({group: nodes}, self.spare):
                self.expect(group, nodes)

    def expect(self, group: Group, nodes: Collection[str]) -> None:
        """Expect as many of *group* to work as there are *nodes*."""
        self.spare = self.spare.union(group).difference(nodes)

    def grown(self, working: Working) -> Working:
        """Return the groups in which more nodes are *working* than expected."""
        return {
            one: nodes for one, nodes in working.items() if len(nodes) > len({*one} - self.spare)
        }

    def finish_count(self, unseen: Collection[str], work: Mapping[str, int]) -> None:
        """End the first gate, at which the roles of the *unseen* nodes did no work."""
        self.spare.update(unseen)
        self._work_at_count = {node: work.get(node, 0) for node in self.spare}
        self.are_counted = True

    def woken(self, work: Mapping[str, int]) -> list[str]:
        """Return the first standbys that have worked since, and have not been counted again."""
        return [node for node, done in self._work_at_count.items() if work.get(node, 0) > done]

    def finish_recount(self, nodes: Collection[str]) -> None:
        """Note that the woken *nodes* have been counted again."""
        for node in nodes:
            del self._work_at_count[node]
