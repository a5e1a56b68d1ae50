"""The inodes of a copy of a disk."""

from __future__ import annotations

from typing import TypeVar, cast

from jepsen_lite.machine.disks.model.inodes import Directory, Inode

_Inode = TypeVar("_Inode", bound=Inode)


class Twins:
    """Copies each inode once. It does not recurse, so directories can be nested to any depth."""

    def __init__(self) -> None:
        self._twins: dict[Inode, Inode] = {}
        self._directories: list[Directory] = []

    def of(self, inode: _Inode) -> _Inode:
        """Return the copy of *inode*. That of a directory is complete only after `connect`."""
        if inode not in self._twins:
            twin = self._twins[inode] = inode.copy()
            if isinstance(twin, Directory):
                self._directories.append(twin)
        return cast("_Inode", self._twins[inode])

    def connect(self) -> None:
        """Make the copied directories refer to copies."""
        while self._directories:
            twin = self._directories.pop()
            twin.cached = {name: self.of(inode) for name, inode in twin.cached.items()}
            twin.stored = {name: self.of(inode) for name, inode in twin.stored.items()}
            twin.parent = twin.parent and self.of(twin.parent)
