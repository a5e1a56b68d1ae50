"""Let a few files stand for many that a program treats alike.

Each unsynced file adds states to a crash point, and makes every state larger. Trying them all
would therefore take quadratic time.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Mapping
from typing import NamedTuple

from jepsen_lite.crashes.name_families import FAMILY_MIN, TREE_MIN, families_of
from jepsen_lite.machine.disks.model.trail import TracedDisk


class Crowd(NamedTuple):
    """The unsynced *inodes* for which the first, the middle and the last similar one stand."""

    inodes: set[int]
    is_tree: bool = False


def crowd_on(disk: TracedDisk, *, knows_trees: bool) -> Crowd:
    """Return the inodes that need no states of their own.

    Files are similar if their names are of one family, and the same kinds of change are unsynced.
    If that leaves too many, they are a tree, in which the names do not matter.
    """
    if len(work := disk.unsynced_work()) < FAMILY_MIN:
        return Crowd(set())
    paths = {inode: disk.path_of(inode).removesuffix("/") for inode in work}
    families = families_of(paths.values())
    inodes = _represented({inode: (families[paths[inode]], work[inode]) for inode in work}, paths)
    if knows_trees and len({paths[inode] for inode in work.keys() - inodes}) >= TREE_MIN:
        return Crowd(_represented(work, paths), is_tree=True)
    return Crowd(inodes)


def _represented(traits: Mapping[int, Hashable], paths: Mapping[int, str]) -> set[int]:
    groups: defaultdict[Hashable, list[int]] = defaultdict(list)
    for inode, trait in traits.items():
        groups[trait].append(inode)
    crowds = [group for group in groups.values() if len(group) >= FAMILY_MIN]
    if all(len({paths[inode] for inode in crowd}) < FAMILY_MIN for crowd in crowds):
        return set()  # These are versions of a few files, whose states are small.
    return {inode for crowd in crowds for inode in crowd[1:-1] if inode != crowd[len(crowd) // 2]}
