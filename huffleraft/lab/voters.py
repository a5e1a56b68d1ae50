"""The voters that each server uses, which change only in stage 7.

The labs do not know when a change should take effect. Each server reports its voters, and needs
their majority. If it chose the wrong ones, that shows as harm, such as two leaders in a term.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple


class Configuration(NamedTuple):
    """The sorted *voters*, and also the *old* ones if the configuration is joint."""

    voters: tuple[int, ...]
    old: tuple[int, ...] = ()

    @property
    def members(self) -> set[int]:
        """The servers that have a vote."""
        return {*self.voters, *self.old}

    def is_quorum(self, nodes: Collection[int]) -> bool:
        """Return whether *nodes* are a majority of the voters, and of any old ones."""
        return self.reached(dict.fromkeys(nodes, 1)) > 0

    def reached(self, lengths: dict[int, int]) -> int:
        """Return the highest of the servers' *lengths* that a quorum has reached."""
        length = _reached(self.voters, lengths)
        return min(length, _reached(self.old, lengths)) if self.old else length

    def __str__(self) -> str:
        halves = (self.old, self.voters) if self.old else (self.voters,)
        return "+".join(f"{{{' '.join(map(str, half))}}}" for half in halves)


def _reached(voters: Sequence[int], lengths: dict[int, int]) -> int:
    return sorted([lengths.get(one, 0) for one in voters])[(len(voters) - 1) // 2] if voters else 0


class Voters:
    """The configurations of *nodes*, which begin with the *initial* voters."""

    def __init__(self, nodes: Iterable[int], initial: tuple[int, ...]) -> None:
        self.initial = Configuration(initial)
        self.recent: dict[int, tuple[Configuration, ...]] = dict.fromkeys(nodes, (self.initial,))
        """Those on which a server's calls may rest: all since its last save, which may be late."""
        self.retired: set[int] = set()
        """The servers that a leader has agreed to remove. Libraries do not let an id return."""

    def of(self, node: int) -> Configuration:
        """Return the configuration that *node* uses now."""
        return self.recent[node][-1]

    def is_quorum(self, node: int, nodes: Collection[int]) -> bool:
        """Return whether *node* may take *nodes* for a quorum."""
        return any(one.is_quorum(nodes) for one in self.recent[node])

    def lone(self) -> list[int]:
        """Return the servers that are their own only voter, and so may lead without a message."""
        return [node for node in self.recent if self.of(node).members == {node}]

    def spare(self, node: int) -> list[int]:
        """Return the servers that *node* may be asked to add."""
        return sorted(self.recent.keys() - self.of(node).members - self.retired)

    def permitted(self, node: int, wanted: Iterable[int]) -> tuple[int, ...]:
        """Return *wanted* without the retired servers that *node* would have to add again."""
        current = self.of(node).voters
        return tuple(sorted(set(wanted) - self.retired.difference(current))) or current


def names_of(nodes: Iterable[int]) -> str:
    """List *nodes* for a sentence."""
    return ", ".join(f"n{one}" for one in sorted(nodes))
