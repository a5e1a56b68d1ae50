"""The changes to names, sizes and attributes that are not durable yet, and their order."""

from __future__ import annotations

import copy
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from itertools import takewhile
from weakref import WeakMethod

from jepsen_lite.machine.disks.model.changes import (
    AttributeChange,
    Change,
    FileChange,
    Flush,
    Key,
    NameChange,
)
from jepsen_lite.machine.disks.model.inodes import Directory, File, Inode, Metadata
from jepsen_lite.machine.disks.model.twins import Twins


class Journal:
    """Pending changes, oldest first.

    On ext4, only a prefix of them can be durable. Under the strict model, any subset can be
    that includes what its members need. *settle* is called for the inodes of a committed change.
    """

    def __init__(self, settle: Callable[[Inode], None]) -> None:
        self.pending: OrderedDict[int, Change] = OrderedDict()
        self.position = 0
        """How many changes and writes there have been. It puts them all in one order."""
        self.underway: list[Flush] = []
        """What unfinished syncs are writing, oldest first. A power loss can ignore it."""
        self.cost = 0
        self.weight = 0
        self._weak_settle = WeakMethod(settle)  # A cycle would keep a discarded disk in memory.
        self._latest: dict[Key, int] = {}
        self._owned: dict[Inode, set[int]] = {}
        self._newest = 0
        self._metadata: OrderedDict[tuple[int, int], Metadata] = OrderedDict()
        """What an inode had when a change was recorded, by that position and the inode's number."""

    def copy(self, twins: Twins, settle: Callable[[Inode], None]) -> Journal:
        """Return the same journal for a copy of the disk."""
        twin: Journal = copy.copy(self)
        twin.pending = OrderedDict((at, each.copy(twins)) for at, each in self.pending.items())
        twin.underway = [flush.copy(twins) for flush in self.underway]
        twin._weak_settle, twin._latest = WeakMethod(settle), dict(self._latest)
        twin._owned = {twins.of(inode): set(owned) for inode, owned in self._owned.items()}
        twin._metadata = self._metadata.copy()
        return twin

    def record(self, change: Change, now: int) -> None:
        """Add *change*, before the cached names are changed."""
        change.position, change.time = self.position, now
        self._newest = self.position
        self.position += 1
        if isinstance(change, NameChange):
            self._order_names(change)
        for key in change.keys:
            if key in self._latest:
                change.needs.append(self._latest[key])
            self._latest[key] = change.position
        for owner in change.owners:
            self._owned.setdefault(owner, set()).add(change.position)
        for inode in change.inodes:
            inode.pins += 1
        self.pending[change.position] = change
        self.cost += change.cost
        self.weight += change.weight

    def _order_names(self, change: NameChange) -> None:
        """Add the needs that keep what was moved reachable, which also rules out cycles.

        A move needs the whole path of its destination, and the removal of a directory needs the
        moves out of it.
        """
        for inode in change.removed:
            if isinstance(inode, Directory):
                change.needs += self.owned_by(inode)
        if len(change.owners) == 1:
            return
        for directory, _, moved in change.bindings:
            if moved:
                keys = [(up.parent.number, up.name) for up in directory.ancestry() if up.parent]
                change.needs += [self._latest[key] for key in keys if key in self._latest]

    def save_metadata(self, inode: Inode) -> None:
        """Note that the next change to the attributes of *inode* depends on the newest change."""
        if self.pending and (key := (self._newest, inode.number)) not in self._metadata:
            self._metadata[key] = inode.metadata()

    def lost_metadata(self, *, ext4: bool) -> dict[int, Metadata]:
        """Return what inodes go back to if all pending changes are lost, by their numbers."""
        return {
            number: metadata
            for (position, number), metadata in reversed(self._metadata.items())
            if ext4 or position in self.pending
        }

    def attribute_changes(self, inode: Inode) -> Iterator[int]:
        """Yield the positions of the pending changes to the attributes of *inode*."""
        position = self._latest.get(AttributeChange.key_of(inode), -1)
        while position in self.pending:
            yield position
            position = max(self.pending[position].needs, default=-1)

    def owned_by(self, inode: Inode) -> Iterable[int]:
        """Return the positions of the changes that a sync of *inode* must commit."""
        return self._owned.get(inode, ())

    def files(self) -> set[File]:
        """Return the files with a pending change to their size or their blocks."""
        return {inode for inode in self._owned if isinstance(inode, File)}

    def changes_of(self, file: File) -> list[FileChange]:
        """Return the pending changes to the size or the blocks of *file*, oldest first."""
        changes = (self.pending[position] for position in sorted(self.owned_by(file)))
        return [change for change in changes if isinstance(change, FileChange)]

    def oldest(self) -> Change:
        """Return the first pending change."""
        return next(iter(self.pending.values()))

    def commit(self, positions: Iterable[int]) -> None:
        """Make the changes at *positions* durable, with all that they need."""
        chosen: set[int] = set()
        stack = list(positions)
        while stack:
            position = stack.pop()
            if position in self.pending and position not in chosen:
                chosen.add(position)
                stack += self.pending[position].needs
        for position in sorted(chosen):
            change = self.pending[position]
            if self.underway and isinstance(change, FileChange):
                self.finish_writes(change.file, position)
            change.store()
            self._remove(change)
            self._settle(change.inodes)

    def finish_writes(self, file: File, moment: int) -> None:
        """Store what syncs began to write to *file* before *moment*.

        Its earlier changes must be durable, and its later ones must not be.
        """
        for flush in tuple(self.underway):
            if flush.file is file and flush.position < moment:
                self.underway.remove(flush)
                flush.store()
                self._settle([file])

    def commit_all(self) -> None:
        """Make every change durable."""
        if self.pending:
            self.commit(self.pending)

    def commit_before(self, moment: int, exception: int | None = None) -> None:
        """Make the changes before the position *moment* durable.

        The change at *exception* is left out, with all that need it, or added if it is later.
        """
        chosen, left_out = [], {exception}
        for position in takewhile(lambda at: at < moment, self.pending):
            if position == exception or not left_out.isdisjoint(self.pending[position].needs):
                left_out.add(position)
            else:
                chosen.append(position)
        if exception is not None and exception >= moment:
            chosen.append(exception)
        self.commit(chosen)

    def commit_overwrites(self, moment: int) -> None:
        """Commit the changes before *moment* that only wait for the device to empty its cache."""
        for file in self.files():
            overwrites = takewhile(lambda change: change.in_place, self.changes_of(file))
            self.commit(change.position for change in overwrites if change.position < moment)

    def abandon(self) -> list[Change]:
        """Remove all changes without storing them, and return them."""
        changes = list(self.pending.values())
        for change in changes:
            self._remove(change)
        return changes

    def _settle(self, inodes: Iterable[Inode]) -> None:
        settle = self._weak_settle()
        assert settle is not None, "only its disk uses a journal"
        for inode in inodes:
            settle(inode)

    def _remove(self, change: Change) -> None:
        del self.pending[change.position]
        self.cost -= change.cost
        self.weight -= change.weight
        for key in change.keys:
            if self._latest[key] == change.position:
                del self._latest[key]
        for owner in change.owners:
            self._owned[owner].remove(change.position)
            if not self._owned[owner]:
                del self._owned[owner]
        for inode in change.inodes:
            inode.pins -= 1
        oldest = next(iter(self.pending), self.position)
        while self._metadata and next(iter(self._metadata))[0] < oldest:
            self._metadata.popitem(last=False)
