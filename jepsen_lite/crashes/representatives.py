"""Let a few files stand for many that a program treats alike.

Each unsynced file adds states to a crash point, and makes every state larger. Trying them all
would therefore take quadratic time.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable

from jepsen_lite.crashes.name_families import FAMILY_MIN, families_of
from jepsen_lite.machine.disks.model.trail import TracedDisk


def represented(disk: TracedDisk) -> set[int]:
    """Return the unsynced inodes for which the first, the middle and the last similar one stand.

    Files are similar if their names are of one family, and the same kinds of change are unsynced.
    """
    if len(work := disk.unsynced_work()) < FAMILY_MIN:
        return set()
    paths = {inode: disk.path_of(inode).removesuffix("/") for inode in work}
    families = families_of(paths.values())
    groups: defaultdict[Hashable, list[int]] = defaultdict(list)
    for inode, kinds in work.items():
        groups[families[paths[inode]], kinds].append(inode)
    crowds = [group for group in groups.values() if len(group) >= FAMILY_MIN]
    if all(len({paths[inode] for inode in crowd}) < FAMILY_MIN for crowd in crowds):
        return set()  # These are versions of a few files, whose states are small.
    return {inode for crowd in crowds for inode in crowd[1:-1] if inode != crowd[len(crowd) // 2]}
