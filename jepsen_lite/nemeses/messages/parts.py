"""Name the ends of a message by their parts, because leaders move and any worker may get a job."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import product
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.messages.keys import MessageKey

ENTRY: Final = "entry"
"""The node whose client sends the operation, whatever its part."""

LEADER: Final = "leader"
FOLLOWER: Final = "follower"
NODE: Final = "node"


def parts_of(roles: Mapping[str, str], leader: str | None) -> dict[str, str]:
    """Return the part of each node. *roles* maps each one to its role, or to ""."""

    def part(node: str) -> str:
        role = roles[node]
        if leader is not None and role == roles[leader]:
            return LEADER if node == leader else FOLLOWER
        return f"{role}-role" if role in {ENTRY, CLIENTS} else role or NODE

    return {node: part(node) for node in roles}


def ends_of(key: MessageKey) -> tuple[str, ...]:
    """Return the distinct names in *key*, in order, except that of the clients."""
    ends = (end for step in key.steps for end in (step.link.source, step.link.target))
    return tuple(dict.fromkeys(end for end in ends if end != CLIENTS))


@dataclass(frozen=True, slots=True)
class Cast:
    """The *parts* of the nodes during an operation of a client of the node *entry*."""

    parts: Mapping[str, str]
    entry: str

    def part(self, node: str) -> str:
        """Return the name that a key has for *node*."""
        return ENTRY if node == self.entry else self.parts[node]

    def general(self, key: MessageKey) -> MessageKey:
        """Return *key* with parts in place of nodes. A second node of one part gets a number."""
        counts, names = Counter[str](), {}
        for node in ends_of(key):
            part = self.part(node)
            counts[part] += 1
            names[node] = part if counts[part] == 1 else f"{part}.{counts[part]}"
        return key.renamed(names)

    def concrete(self, key: MessageKey) -> list[MessageKey]:
        """Return every key between nodes for which `general` returns *key*."""
        names = ends_of(key)
        choices = (
            [node for node in self.parts if self.part(node) in {name, name.rpartition(".")[0]}]
            for name in names
        )
        return [
            key.renamed(dict(zip(names, nodes, strict=True)))
            for nodes in product(*choices)
            if len(set(nodes)) == len(nodes)
        ]

    def counterparts(self, other: Cast, known: Mapping[str, str]) -> dict[str, str]:
        """Map each node to one that has its part in *other*, starting from the *known* pairs."""
        pairs = dict(known)
        for must_fit in (True, False):
            for old, new in product(self.parts, other.parts):
                is_free = old not in pairs and new not in pairs.values()
                if is_free and (self.part(old) == other.part(new) or not must_fit):
                    pairs[old] = new
        return pairs
