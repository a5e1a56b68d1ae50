"""Copies of a whole disk that share its pages."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from jepsen_lite.machine.disks.model.content import PAGE, PAGE_COST, Content
from jepsen_lite.machine.disks.model.inodes import INODE_COST, Attributes, Directory, File


class SnapshotEntry(NamedTuple):
    """One name. Entries with the same inode number are hard links."""

    path: bytes
    attributes: Attributes
    target: bytes
    content: Content

    def chunks(self) -> Iterator[tuple[int, bytes]]:
        """Yield the offsets and the data of a file in order, without the pages of zeros."""
        for index in sorted(self.content.pages):
            yield index * PAGE, self.content.pages[index][: self.content.size - index * PAGE]


def entries_below(root: Directory) -> Iterator[SnapshotEntry]:
    """Yield what programs see, parents first. The entries change with the disk."""
    for path, inode in root.walk():
        content = inode.cached if isinstance(inode, File) else Content()
        yield SnapshotEntry(path, inode.attributes(), inode.target, content)


class Snapshot:
    """The files as programs saw them at one moment. It is empty once the disk has `dropped` it."""

    def __init__(self, root: Directory) -> None:
        self.entries = [each._replace(content=each.content.copy()) for each in entries_below(root)]
        self.dropped = False
        self.cost = sum(
            INODE_COST + len(each.path) + len(each.target) + PAGE_COST * len(each.content.pages)
            for each in self.entries
        )
        """The memory that the snapshot takes once the disk has replaced every page."""
