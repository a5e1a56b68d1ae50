"""Copies of a disk without some of its files, which are cheaper to copy again."""

# ruff: noqa: SLF001

from __future__ import annotations

from collections.abc import Set as AbstractSet
from typing import TypeVar

from jepsen_lite.machine.disks.model.inodes import Directory, Inode
from jepsen_lite.machine.disks.model.trail import TracedDisk

_Disk = TypeVar("_Disk", bound=TracedDisk)


def without(disk: _Disk, inodes: AbstractSet[int]) -> _Disk:
    """Return a copy of *disk* that lacks *inodes*, which must have no unsynced changes.

    Unlike deleting them, this changes no time, no position in the journal and no count of memory.
    Calls on the other files therefore have the same outcomes.
    """

    def others(names: dict[bytes, Inode]) -> dict[bytes, Inode]:
        return {name: inode for name, inode in names.items() if inode.number not in inodes}

    twin = disk.copy()
    twin._inodes = {number: each for number, each in twin._inodes.items() if number not in inodes}
    twin._places = {number: each for number, each in twin._places.items() if number not in inodes}
    for inode in twin._inodes.values():
        if isinstance(inode, Directory):
            inode.cached, inode.stored = others(inode.cached), others(inode.stored)
            inode.charged = inode.cost()
    return twin
