"""The state that all operations of a disk share: inodes, time, memory and writeback."""

from __future__ import annotations

import copy
import errno
import stat
from collections import OrderedDict
from typing import Final, NamedTuple, Self

from jepsen_lite.machine.disks.model.changes import Change, Flush, Resize
from jepsen_lite.machine.disks.model.content import pages_in
from jepsen_lite.machine.disks.model.flips import Flips
from jepsen_lite.machine.disks.model.inodes import INODE_COST, ROOT, Directory, File, Inode, error
from jepsen_lite.machine.disks.model.journal import Journal
from jepsen_lite.machine.disks.model.snapshots import Snapshot
from jepsen_lite.machine.disks.model.twins import Twins
from jepsen_lite.machine.disks.values import DiskCounts, Trouble
from jepsen_lite.plan import CrashModel

CAPACITY: Final = 1 << 30
COMMIT_AFTER: Final = 5 * 10**9
WRITE_BACK_AFTER: Final = 30 * 10**9
WRITEBACK_TAKES: Final = 10**9
MAX_PENDING: Final = 4096
"""The most changes that wait in the journal. Beyond that, the oldest become durable."""

_MIN_PENDING: Final = 16
_MAX_UNMODELLED: Final = 10


class Usage(NamedTuple):
    """The result of `statfs`, in bytes and inodes."""

    capacity: int
    free: int
    inodes: int
    free_inodes: int


class Volume:
    """The base of `Disk`. *mode*, *uid* and *gid* are those of the root directory."""

    tracks_times = True
    """Whether the time of a write belongs to the state, and is ordered with the journal."""

    def __init__(
        self,
        model: CrashModel,
        *,
        now: int,
        capacity: int = CAPACITY,
        mode: int = 0o755,
        uid: int = 0,
        gid: int = 0,
    ) -> None:
        self.model = model
        self.capacity = capacity
        self.trouble: Trouble | None = None
        self._ext4 = model == CrashModel.EXT4
        self._now = now
        self._root = Directory(ROOT, stat.S_IFDIR | stat.S_IMODE(mode), uid, gid, now)
        self._root.links = 2
        self._inodes: dict[int, Inode] = {ROOT: self._root}
        self._last_number = ROOT
        self._journal = Journal(self._settle)
        self._dirty_since: OrderedDict[File, int] = OrderedDict()
        self._writing_since: OrderedDict[File, int] = OrderedDict()
        self._last_sync = 0
        self._begun: dict[int, tuple[int, int]] = {}
        """For each unfinished sync, when it began, and up to where it commits the journal."""
        self._flips = Flips()
        self._snapshots: list[Snapshot] = []
        self._snapshot_cost = self._inode_cost = 0
        self._writes = self._syncs = self._failed_syncs = self._refused_writes = 0
        self._unmodelled: list[str] = []
        self._settle(self._root)

    def copy(self) -> Self:
        """Return an independent disk in the same state, without the snapshots. Pages are shared."""
        twin: Self = copy.copy(self)
        twins = Twins()
        twin._root = twins.of(self._root)
        twin._inodes = {number: twins.of(inode) for number, inode in self._inodes.items()}
        twin._journal = self._journal.copy(twins, twin._settle)
        twin._dirty_since = OrderedDict((twins.of(f), at) for f, at in self._dirty_since.items())
        twin._writing_since = OrderedDict(
            (twins.of(f), at) for f, at in self._writing_since.items()
        )
        twin._begun = dict(self._begun)
        twin._flips = self._flips.copy(twins)
        twin._snapshots, twin._snapshot_cost = [], 0
        twin._unmodelled = list(self._unmodelled)
        twins.connect()
        return twin

    def advance(self, now: int) -> None:
        """Set the time, in nanoseconds. On ext4, old changes become durable by themselves."""
        self._now = now
        if not self._ext4:
            return
        while self._writing_since:
            file, since = next(iter(self._writing_since.items()))
            if now - since < WRITEBACK_TAKES:
                break
            self._flush(file, since)
        while self._dirty_since:
            file, since = next(iter(self._dirty_since.items()))
            if now - since < WRITE_BACK_AFTER:
                break
            self._flush(file, since + WRITE_BACK_AFTER)
        journal = self._journal
        while journal.pending and now - journal.oldest().time >= COMMIT_AFTER:
            journal.commit([journal.oldest().position])

    def write_back(self, *, asked: bool = False, ticket: int | None = None) -> None:
        """Make everything durable, except the pages of failed syncs, as `sync` does.

        *asked* means that the program itself called for it, so that it counts as a sync.
        With a *ticket*, this covers only what preceded that `begin_sync`.
        """
        if asked:
            self._syncs += 1
            for inode in self._inodes.values():
                if isinstance(inode, File):
                    inode.ever_synced = True
        if ticket is None:
            self._journal.commit_all()
            for file in list(self._dirty_since):
                self._store(file)
            return
        began, _ = self._begun.pop(ticket)
        self._journal.commit_before(began)
        for file in {flush.file for flush in self._journal.underway}:
            self._journal.finish_writes(file, began)

    def hold(self, inode: int) -> None:
        """Count a reference of the kernel, which keeps an inode without names alive."""
        found = self._inode(inode)
        found.held += 1
        if found.unnamed:
            self._settle(found)

    def forget(self, inode: int, count: int) -> None:
        """Drop *count* references of the kernel."""
        if found := self._inodes.get(inode):
            found.held = max(found.held - count, 0)
            self._settle(found)

    def forget_all(self) -> None:
        """Drop all references of the kernel."""
        for inode in list(self._inodes.values()):
            self.forget(inode.number, inode.held)

    @property
    def memory(self) -> int:
        """An upper bound of the bytes of memory that the disk takes."""
        return self._inode_cost + self._journal.cost + self._snapshot_cost

    def usage(self) -> Usage:
        """Return the size and the free space. Snapshots count as free, because they give way."""
        free = max(self.capacity - self.memory + self._snapshot_cost, 0)
        if self.trouble is Trouble.FULL:
            free = 0
        free_inodes = free // INODE_COST
        return Usage(self.capacity, free, len(self._inodes) + free_inodes, free_inodes)

    def snapshot(self) -> Snapshot:
        """Return what programs see now. It counts against the capacity until it is released."""
        snapshot = Snapshot(self._root)
        self._snapshots.append(snapshot)
        self._snapshot_cost += snapshot.cost
        self._drop_snapshots(0)
        return snapshot

    def release(self, snapshot: Snapshot) -> None:
        """Stop counting *snapshot*."""
        if snapshot in self._snapshots:
            self._snapshots.remove(snapshot)
            self._snapshot_cost -= snapshot.cost

    def counts(self) -> DiskCounts:
        """Return what was asked of the disk."""
        return DiskCounts(
            writes=self._writes,
            syncs=self._syncs,
            failed_syncs=self._failed_syncs,
            refused_writes=self._refused_writes,
            unmodelled=tuple(self._unmodelled),
        )

    def reset_counts(self) -> None:
        """Start counting calls from zero. What could not be modelled stays on record."""
        self._writes = self._syncs = self._failed_syncs = self._refused_writes = 0
        for inode in self._inodes.values():
            inode.revision = 0
            if isinstance(inode, File):
                inode.written = False

    def note_unmodelled(self, what: str) -> None:
        """Record that the node did *what*, which the disk cannot model."""
        if what not in self._unmodelled and len(self._unmodelled) < _MAX_UNMODELLED:
            self._unmodelled.append(what)

    def _inode(self, number: int) -> Inode:
        try:
            return self._inodes[number]
        except KeyError:
            raise error(errno.ESTALE) from None

    def _touch(self, inode: Inode) -> None:
        inode.ctime = self._now
        inode.changed_at = self._journal.position

    def _stamp(self, inode: Inode) -> None:
        """Set the time of modification. On ext4, it cannot outlive an earlier change."""
        if self.tracks_times:
            if self._ext4:
                self._journal.save_metadata(inode)
            inode.revision += isinstance(inode, File)
        inode.mtime = self._now

    def _settle(self, inode: Inode) -> None:
        """Count the memory of *inode* again, and free what nothing refers to any more."""
        alive = inode.links or inode.held
        if not alive:
            self._inodes.pop(inode.number, None)
        cost = inode.cost() if alive or inode.pins else 0
        if not cost and isinstance(inode, File):
            inode.drop_cache()
            self._cancel_writeback(inode)
            self._flips.files.pop(inode, None)
        self._inode_cost += cost - inode.charged
        inode.charged = cost

    def _refuse_if_full(self) -> None:
        if self.trouble is Trouble.FULL:
            self._refused_writes += 1
            raise error(errno.ENOSPC)

    def _reserve(self, cost: int) -> None:
        """Make room for *cost* more bytes, or raise ENOSPC."""
        if not self._make_room(cost):
            size = f"{self.capacity / (1 << 20):g} MiB"
            self.note_unmodelled(f"needed more than the {size} that its disk can hold")
            raise error(errno.ENOSPC)

    def _make_room(self, cost: int) -> bool:
        self._drop_snapshots(cost)
        if self.memory + cost > self.capacity:
            for file in [file for file in self._dirty_since if file.earlier]:
                file.earlier.clear()
                self._settle(file)
        while self._journal.pending and self.memory + cost > self.capacity:
            self._journal.commit([self._journal.oldest().position])
        return self.memory + cost <= self.capacity

    def _drop_snapshots(self, cost: int) -> None:
        while self._snapshots and self.memory + cost > self.capacity:
            oldest = self._snapshots[0]
            self.release(oldest)
            oldest.entries, oldest.dropped = [], True

    def _record(self, change: Change, time: int | None = None) -> None:
        self._journal.record(change, self._now if time is None else time)

    def _trim_journal(self) -> None:
        """Commit the oldest changes if there are too many, or if they keep too much in memory."""
        journal = self._journal
        while len(journal.pending) > MAX_PENDING or (
            len(journal.pending) > _MIN_PENDING and journal.weight > self.capacity // 8
        ):
            journal.commit([journal.oldest().position])
        self._make_room(0)

    def _start_writeback(self, file: File) -> None:
        """Do what ext4's `auto_da_alloc` does for a file that needs new blocks.

        The size is durable before any later change, but nothing waits for the data.
        """
        if file not in self._dirty_since or not file.growths:
            return
        self._writing_since.setdefault(file, self._now)
        if pages_in(file.cached.size) > pages_in(file.preallocated):
            self._record(Resize(file, file.cached.size))
            self._trim_journal()

    def _cancel_writeback(self, file: File) -> None:
        self._dirty_since.pop(file, None)
        self._writing_since.pop(file, None)

    def _flush(self, file: File, time: int) -> None:
        """Finish the writeback of *file*, so that its data is durable before any later change."""
        self._cancel_writeback(file)
        if file.dirty or file.growths:
            self._record(Flush(file), time)
            self._trim_journal()

    def _store(self, file: File) -> None:
        """Make the dirty pages of *file* durable. None of its changes may be in the journal."""
        self._cancel_writeback(file)
        self._journal.finish_writes(file, self._journal.position)
        if file.dirty or file.growths:
            file.store()
            self._flips.note_sync(file)
            self._settle(file)
