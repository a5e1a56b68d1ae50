"""The changes that wait in the journal. Each one becomes durable as a whole or not at all."""

from __future__ import annotations

import copy
from abc import ABC, abstractmethod
from typing import Final, Literal, NamedTuple, Self, TypeAlias

from jepsen_lite.machine.disks.model.content import PAGE, PAGE_COST, discard_range, pages_in, within
from jepsen_lite.machine.disks.model.inodes import MAX_SIZE, Directory, File, Inode, readable
from jepsen_lite.machine.disks.model.twins import Twins
from jepsen_lite.machine.disks.values import NameLoss

CHANGE_COST: Final = 3072

Key: TypeAlias = tuple[int, bytes]
"""An inode's number, and a name in it or nothing. Changes with a common key keep their order."""

NameChangeKind: TypeAlias = Literal["create", "link", "remove", "rename"]


class Change(ABC):
    """A change that programs can see already."""

    def __init__(self, owners: set[Inode], inodes: set[Inode], keys: list[Key], cost: int) -> None:
        self.owners = owners
        """The inodes whose sync must make the change durable."""
        self.inodes = inodes
        """All inodes that the change keeps in memory."""
        self.subjects = inodes
        """The inodes that the change is about, without the directories that hold their names."""
        self.keys = keys
        self.cost = CHANGE_COST + cost
        self.weight = self.cost
        """The memory that may become free once the change is durable."""
        self.needs: list[int] = []
        """The positions of the changes without which this one cannot be durable."""
        self.position = 0
        self.time = 0

    def copy(self, twins: Twins) -> Self:
        """Return the same change for a copy of the disk."""
        twin = copy.copy(self)
        twin.owners, twin.inodes = set(map(twins.of, self.owners)), set(map(twins.of, self.inodes))
        twin.subjects = set(map(twins.of, self.subjects))
        return twin

    @abstractmethod
    def store(self) -> None:
        """Apply the change to the stored state."""


class Binding(NamedTuple):
    """A name in a directory, and what it refers to from now on."""

    directory: Directory
    name: bytes
    inode: Inode | None


class NameChange(Change):
    """A change to one name, or to two for a rename. Create it before the cache is changed."""

    def __init__(self, kind: NameChangeKind, *bindings: Binding) -> None:
        paths = [readable(each.directory.path_of(each.name)) for each in bindings]
        directories: set[Inode] = {each.directory for each in bindings}
        old = {inode for each in bindings if (inode := each.directory.cached.get(each.name))}
        new = {each.inode for each in bindings if each.inode}
        keys = [(each.directory.number, each.name) for each in bindings]
        super().__init__(directories, directories | old | new, keys, 4 * sum(map(len, paths)))
        self.bindings = bindings
        self.subjects = old | new
        self.removed = old - new
        self.weight += sum(inode.charged for inode in self.removed)
        self.loss = NameLoss(kind, *paths)

    def copy(self, twins: Twins) -> Self:
        """Return the same change for a copy of the disk."""
        twin = super().copy(twins)
        twin.bindings = tuple(
            Binding(twins.of(directory), name, inode and twins.of(inode))
            for directory, name, inode in self.bindings
        )
        twin.removed = set(map(twins.of, self.removed))
        return twin

    def store(self) -> None:
        """Change the stored directories."""
        for directory, name, inode in self.bindings:
            if inode:
                directory.stored[name] = inode
            else:
                del directory.stored[name]


class AttributeChange(Change):
    """A call of `chmod`, `chown` or `utime`. It has no owner, because `fdatasync` ignores it."""

    def __init__(self, inode: Inode) -> None:
        super().__init__(set(), {inode}, [self.key_of(inode)], 0)

    @staticmethod
    def key_of(inode: Inode) -> Key:
        """Return the key of all such changes to *inode*. No name contains a slash."""
        return inode.number, b"/"

    def store(self) -> None:
        """Do nothing. Attributes have no stored state, and the journal resets those it loses."""


class FileChange(Change):
    """A change to the size or the blocks of a file."""

    def __init__(self, file: File, pages: int) -> None:
        super().__init__({file}, {file}, [(file.number, b"")], PAGE_COST * pages)
        self.file = file
        self.freed = range(0)
        """The pages that lose their blocks."""
        self.in_place = False
        """Whether it only overwrites data, which ext4 does without its journal."""

    def copy(self, twins: Twins) -> Self:
        """Return the same change for a copy of the disk."""
        twin = super().copy(twins)
        twin.file = twins.of(self.file)
        return twin


class Resize(FileChange):
    """A truncation or an extension. Create it before the cached size is changed."""

    def __init__(self, file: File, size: int) -> None:
        super().__init__(file, pages=1)
        self.size = size
        self.shrinks = size < file.cached.size
        if self.shrinks:
            self.freed = range(pages_in(size), pages_in(MAX_SIZE))

    def store(self) -> None:
        """Resize the stored file."""
        file, size = self.file, self.size
        file.stored.resize(size)
        file.stored.share(file.cached, size // PAGE)
        if self.shrinks:
            file.mapped.remove(self.freed.start, self.freed.stop)
            file.forget_versions(size // PAGE, self.freed.stop, self.position)
            file.growths = [
                each if each.position > self.position else each._replace(end=min(each.end, size))
                for each in file.growths
                if each.position > self.position or each.start < size
            ]


class Punch(FileChange):
    """The zeroing of the whole pages in a range. The rest of the range is written like data."""

    def __init__(self, file: File, start: int, end: int, *, frees: bool) -> None:
        super().__init__(file, pages=0)
        self.first, self.stop = pages_in(start), end // PAGE
        if frees:
            self.freed = range(self.first, self.stop)

    def store(self) -> None:
        """Zero the pages in the stored file."""
        file, first, stop = self.file, self.first, self.stop
        discard_range(file.stored.pages, first, stop)
        file.mapped.remove(first, stop)
        file.forget_versions(first, stop, self.position)
        file.punched_at = self.position


class Flush(FileChange):
    """The finished writeback of a range. Its pages count as dirty until this change is durable."""

    def __init__(self, file: File, start: int = 0, end: int = MAX_SIZE) -> None:
        self.first, self.stop = first, stop = start // PAGE, pages_in(end)
        self.pages = {index: file.cached.page(index) for index in within(file.dirty, first, stop)}
        self.runs = file.filled.within(first, stop)
        super().__init__(file, pages=len(self.pages) + len(self.runs) // 16)
        self.size = file.cached.size
        if end < MAX_SIZE:
            self._limit_size(self.runs[-1][1] * PAGE if self.runs else 0)
        self.in_place = self.size <= file.stored.size and all(
            file.mapped.covers(*run) for run in self.runs
        )

    def _limit_size(self, end: int) -> None:
        """Let the stored size grow only to *end*, where the last written page of the range ends.

        After a write that skipped the rest of that page, ext4 takes a write into the gap for an
        overwrite. It stores no size for it, so it can lose even a write with `O_DSYNC`.
        """
        file, last = self.file, end // PAGE - 1
        self.size = min(self.size, end)
        for each in file.growths:
            if file.stored.size < self.size and end - PAGE < each.size < end <= each.start:
                self.size = min(self.size, max(each.size, file.stored.size))
                if page := self.pages.get(last):
                    self.pages[last] = page[: self.size % PAGE].ljust(PAGE, b"\0")

    def store(self) -> None:
        """Store the pages and the size."""
        file = self.file
        file.stored.size = max(file.stored.size, self.size)
        for run in self.runs:
            file.mapped.add(*run)
        for index, page in self.pages.items():
            file.stored.put(index, page)
            if file.dirty.get(index, self.position) < self.position:
                file.dirty[index] = self.position
                if file.cached.page(index) is page:  # Nothing was appended to it since.
                    del file.dirty[index]
        file.forget_versions(self.first, self.stop, self.position)
        file.growths = [
            each
            for each in file.growths
            if each.position > self.position
            or each.start < self.first * PAGE
            or each.end > self.size
        ]
