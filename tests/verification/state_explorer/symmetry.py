"""Symmetry reduction: states that differ only in the names of their nodes count as one.

Raft uses names only to distinguish nodes, so such states have the same successors, up to renaming.
The explored model must also treat all nodes equally: any node may campaign, no membership change
singles out a node, and either all disks are slow or none is.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import is_dataclass
from itertools import permutations
from typing import Any

from huffleraft.core import Configuration, Leader, Log
from huffleraft.core.queue import Queue
from huffleraft.core.types import replace
from huffleraft.scripts.cluster import addressed
from tests.verification.state_explorer.ghost import Ghost
from tests.verification.state_explorer.node import Envelope
from tests.verification.state_explorer.world import State, World, tidy

Names = Mapping[str, str]


class Alike:
    """Maps all states that differ only in node names to one representative state.

    If symmetry reduction is off, each state is its own representative.
    """

    def __init__(self, world: World) -> None:
        """Prepare every permutation of the node names in *world*."""
        bounds, slow = world.bounds, world.physics.slow
        self._changes: list[_Renaming] = []
        if bounds.symmetric:
            even = not bounds.candidates and not bounds.wanted and len(slow) in {0, len(world.ids)}
            assert even, "a world that names nodes is not symmetric"
            others = list(permutations(range(len(world.ids))))[1:]
            self._changes = [_Renaming(world, places) for places in others]

    def __call__(self, state: State) -> State:
        """Return the state that represents *state* and all its renamings."""
        if not self._changes:
            return state
        ks = best = state[:-3]
        tied: list[_Renaming | None] = [None]
        for change in self._changes:
            other = change.nodes(ks)
            if other < best:
                best, tied = other, [change]
            elif other == best:
                tied.append(change)
        letters, left, past = state[-3:]
        rest = min(
            (letters, past) if change is None else (change.letters(letters), change.past(past))
            for change in tied
        )
        return (*best, rest[0], left, rest[1])


class _Renaming:
    """One permutation of the node names, with its cached effect on node states and messages."""

    def __init__(self, world: World, places: tuple[int, ...]) -> None:
        self._world = world
        self._places = places
        moved = {name: world.ids[place] for name, place in zip(world.ids, places, strict=True)}
        address = dict(addressed(world.ids))
        self._names = {**moved, **{address[name]: address[to] for name, to in moved.items()}}
        self._nodes: dict[int, int] = {}
        self._letters: dict[int, int] = {}
        self._pasts: dict[int, int] = {}

    def nodes(self, ks: State) -> State:
        """Return the renamed states of all nodes, in their new positions."""
        moved = [0] * len(ks)
        for k, place in zip(ks, self._places, strict=True):
            other = self._nodes.get(k)
            if other is None:
                node = tidy(renamed(self._world.nodes[k], self._names))
                other = self._nodes[k] = self._world.nodes.number(node)
            moved[place] = other
        return tuple(moved)

    def letters(self, letters: int) -> int:
        """Return the bit mask of messages that *letters* becomes when the nodes are renamed."""
        moved = 0
        while letters:
            bit = letters & -letters
            letters ^= bit
            other = self._letters.get(bit)
            if other is None:
                letter: Envelope = self._world.post.letters[bit.bit_length() - 1]
                other = self._world.post.posted([renamed(letter, self._names)])
                self._letters[bit] = other
            moved |= other
        return moved

    def past(self, past: int) -> int:
        """Return the id of the ghost state after the nodes are renamed."""
        other = self._pasts.get(past)
        if other is None:
            ghost: Ghost = renamed(self._world.past[past], self._names)
            ghost = ghost._replace(
                leaders=tuple(sorted(ghost.leaders)), asked=tuple(sorted(ghost.asked))
            )
            other = self._pasts[past] = self._world.past.number(ghost)
        return other


def renamed(value: Any, names: Names) -> Any:
    """Return a copy of *value* with its node names replaced according to the mapping *names*.

    Collections that are ordered by node name are sorted again.
    """
    if isinstance(value, str):
        return names.get(value, value)
    if isinstance(value, Configuration):
        sides = (value.voters, value.addresses, value.learners, value.old_voters)
        return Configuration(*(tuple(sorted(renamed(side, names))) for side in sides))
    if isinstance(value, Log):
        entries = value.between(value.first_index, value.last_index)
        return Log(value.base, renamed(entries, names))
    if isinstance(value, frozenset):
        return frozenset(renamed(one, names) for one in value)
    if isinstance(value, Queue):
        return Queue(renamed(one, names) for one in value)
    if isinstance(value, tuple):
        parts = [renamed(one, names) for one in value]
        return type(value)(*parts) if hasattr(value, "_fields") else tuple(parts)
    if not is_dataclass(value) or isinstance(value, type):
        return value
    changes = {name: renamed(getattr(value, name), names) for name in value.__dataclass_fields__}
    if isinstance(value, Leader):
        changes["progress"] = tuple(sorted(changes["progress"], key=lambda one: one[0]))
    return replace(value, **changes)
