"""The operations on the data of files, syncs, and the power loss."""

from __future__ import annotations

import errno
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Sequence
from random import Random
from typing import Final, Self

from jepsen_lite.machine.disks.model.changes import (
    CHANGE_COST,
    Change,
    Flush,
    NameChange,
    Punch,
    Resize,
)
from jepsen_lite.machine.disks.model.content import PAGE, PAGE_COST, SECTOR, pages_in
from jepsen_lite.machine.disks.model.inodes import MAX_SIZE, NOW, Directory, File, Inode, error
from jepsen_lite.machine.disks.model.losses import Before
from jepsen_lite.machine.disks.model.names import Names, add_name
from jepsen_lite.machine.disks.model.outcomes import list_outcomes
from jepsen_lite.machine.disks.model.snapshots import SnapshotEntry, entries_below
from jepsen_lite.machine.disks.model.survival import Outcome, Span, Unsynced
from jepsen_lite.machine.disks.model.tearing import commit_some, tear
from jepsen_lite.machine.disks.values import LOSE_ALL, FlippedBit, Losses, Trouble

KEEP_SIZE: Final = 0x01
PUNCH_HOLE: Final = 0x02
ZERO_RANGE: Final = 0x10

_FALLOCATE_MODES: Final = {0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE}


class Disk(Names):
    """A file system that is addressed by inode numbers, which are never used twice.

    Operations raise OSError with the error number that Linux would return.
    """

    tears_alone = True
    """Whether `outcomes` also tears each file while all other unsynced changes are lost."""
    punches_past_the_end = False
    """Whether a hole past the end of a file is journaled. Older recordings assume that it is."""

    def read(self, inode: int, offset: int, size: int) -> bytes:
        """Return up to *size* bytes from *offset*."""
        if offset < 0 or size < 0:
            raise error(errno.EINVAL)
        return self._file(inode).cached.read(offset, size)

    def write(self, inode: int, offset: int, data: bytes | memoryview) -> int:
        """Write all of *data* or nothing, and return its length."""
        file, size = self._file(inode), len(data)
        end = offset + size
        _check_range(offset, end)
        if not size:
            return 0
        if self.trouble and (
            not file.allocated.covers(offset // PAGE, pages_in(end))
            # A small append would not need a new block for a long time. We pretend that it does.
            or end > max(file.cached.size, file.preallocated)
        ):
            self._refuse_if_full()
        if is_tight := self.memory + (size // PAGE + 3) * PAGE_COST > self.capacity:
            self._reserve(file.cost_of_write(offset, data))
        file.write(offset, data, self._journal.position)
        self._journal.position += 1
        if is_tight:
            file.earlier.clear()
        if file not in self._dirty_since:
            self._dirty_since[file] = self._now
        if self._flips.files:
            self._flips.note_rewrite(file, offset, end)
        self._modified(file)
        return size

    def truncate(self, inode: int, size: int) -> None:
        """Set the size of a file."""
        file = self._file(inode)
        _check_range(size, size)
        if size <= file.cached.size:
            file.allocated.remove(pages_in(size), pages_in(MAX_SIZE))
            file.preallocated = 0
        self._resize(file, size)
        file.flush_on_close |= size == 0
        self._modified(file)
        self._trim_journal()

    def fallocate(self, inode: int, mode: int, offset: int, length: int) -> None:
        """Set space aside, or zero a range. *mode* is that of Linux's `fallocate`."""
        file, end = self._file(inode), offset + length
        if length <= 0:
            raise error(errno.EINVAL)
        _check_range(offset, end)
        if mode not in _FALLOCATE_MODES:
            raise error(errno.EOPNOTSUPP)
        if mode & PUNCH_HOLE and offset >= file.cached.size and not self.punches_past_the_end:
            self._modified(file)  # ext4 changes only the time.
            return
        if not mode & PUNCH_HOLE and not file.allocated.covers(offset // PAGE, pages_in(end)):
            self._refuse_if_full()
        self._reserve(CHANGE_COST)
        file.allow_size(end)
        if mode & PUNCH_HOLE:
            file.allocated.remove(pages_in(offset), end // PAGE)
        else:
            file.allocated.add(offset // PAGE, pages_in(end))
            file.preallocated = max(file.preallocated, end)
        if mode & (PUNCH_HOLE | ZERO_RANGE):
            self._zero(file, offset, end)
            self._flips.note_rewrite(file, offset, end)
            self._record(Punch(file, offset, end, frees=bool(mode & PUNCH_HOLE)))
            file.reshaped_at = self._journal.position
        if not mode & KEEP_SIZE and end > file.cached.size:
            self._resize(file, end)
        self._modified(file)
        self._trim_journal()

    def close(self, inode: int) -> None:
        """Note that a file was closed. ext4 then writes back one that was truncated to nothing."""
        file = self._inodes.get(inode)
        if self._ext4 and isinstance(file, File) and file.flush_on_close:
            file.flush_on_close = False
            self._start_writeback(file)

    def write_out(self, inode: int, start: int, end: int) -> None:
        """Send a range to the device and wait for it, as `O_DIRECT` and `sync_file_range` do.

        That makes nothing durable yet. On ext4, the data survives if any later change does.
        """
        file = self._file(inode)
        if self._ext4 and self.trouble is not Trouble.FAILING_SYNC:
            self._flush_range(file, start, end)

    def begin_sync(
        self,
        inode: int | None = None,
        data_only: bool = False,
        *,
        ticket: int,
        span: tuple[int, int] | None = None,
    ) -> None:
        """Note what a slow sync covers. That makes nothing durable yet.

        Finish it by passing the same *ticket* to `sync`, or to `write_back` if there is no *inode*.
        """
        journal = self._journal
        found = self._root if inode is None else self._inode(inode)
        awaited = min(self._awaited(found, data_only, span), journal.position)
        for file in self._dirty_since if inode is None else [found]:
            if isinstance(file, File) and (file.dirty or file.growths):
                flush = Flush(file, *span or ())
                flush.position = journal.position
                journal.underway.append(flush)
        journal.position += 1
        self._begun[ticket] = journal.position, awaited

    def sync(
        self,
        inode: int,
        data_only: bool = False,
        *,
        is_retry: bool = False,
        span: tuple[int, int] | None = None,
        ticket: int | None = None,
    ) -> None:
        """Do what `fsync` does to a file or a directory, or `fdatasync` if *data_only*.

        *is_retry* means that the last failure has been reported. Even on a failing disk, the sync
        of a file then succeeds, unless there are new pages to write. *span* limits the sync to the
        pages between two offsets, as for a write with `O_DSYNC`. With a *ticket*, it covers only
        what preceded that `begin_sync`.
        """
        found = self._inode(inode)
        self._syncs += 1
        is_spared = is_retry and isinstance(found, File) and not found.dirty
        if self.trouble is Trouble.FAILING_SYNC and not is_spared:
            self._fail_sync(found)
        attributes = () if data_only else self._journal.attribute_changes(found)
        if ticket is not None:
            began, awaited = self._begun.pop(ticket)
            self._finish_sync(found, began, awaited)
            self._journal.commit(position for position in attributes if position < began)
            return
        if self._ext4 and self._journal.pending:
            self._journal.commit_overwrites(NOW)
            self._journal.commit_before(self._awaited(found, data_only, span))
        if span and isinstance(found, File):
            self._flush_range(found, *span)
        self._journal.commit([*self._journal.owned_by(found), *attributes])
        self._last_sync = self._journal.position
        if isinstance(found, File):
            found.ever_synced = True
            if not span:
                self._store(found)

    @property
    def position(self) -> int:
        """The position in the journal that the next change will have."""
        return self._journal.position

    def is_pending(self, position: int) -> bool:
        """Return whether a change in the journal is at *position*, and not durable yet."""
        return position in self._journal.pending

    def unsynced_pages(self, inode: int) -> int:
        """Return how many pages of a file are not durable. Appended zeros count as one."""
        file = self._inodes.get(inode)
        return (len(file.dirty) or min(len(file.growths), 1)) if isinstance(file, File) else 0

    def holes(self, inode: int, offset: int, size: int) -> list[range]:
        """Return the runs of pages that a write of *size* bytes would have to allocate."""
        first, stop = offset // PAGE, pages_in(offset + size)
        runs = self._file(inode).allocated.within(first, stop)
        edges = [first, *(edge for run in runs for edge in run), stop]
        return [hole for hole in map(range, edges[::2], edges[1::2]) if hole and size]

    def used_pages(self, open_inodes: Collection[int]) -> int:
        """Return the pages that are allocated to the inodes with a name, and to *open_inodes*."""
        alive = (one for one in self._inodes.values() if one.links or one.number in open_inodes)
        return sum(inode.attributes().blocks for inode in alive) * SECTOR // PAGE

    def unsynced_work(self) -> dict[int, Hashable]:
        """Return a summary of what each inode can lose, in the order of their last changes."""
        work: defaultdict[Inode, list[Hashable]] = defaultdict(list)
        for change in self._journal.pending.values():
            kind = change.loss.change if isinstance(change, NameChange) else type(change)
            for inode in change.subjects:
                work[inode].append(kind)
        for file in self._unsynced_files():
            parts = file.dirty, file.growths, file.earlier, file.stored.pages
            work[file] += (min(len(part), 2) for part in parts)
        inodes = sorted(work, key=lambda inode: (inode.changed_at, inode.number))
        return {inode.number: tuple(work[inode]) for inode in inodes}

    def represented(self) -> Collection[int]:
        """Return the inodes that get no `outcomes` of their own, because others stand for them."""
        return ()

    def outcomes(self, seed: int) -> Sequence[Outcome]:
        """List the ways to lose power now that are worth trying, the most revealing first.

        The first loses all that is unsynced, and the second keeps it all. A clean disk has one.
        The list assumes that the outcomes just before each earlier sync are tried too.
        """
        files = self._unsynced_files()
        return list_outcomes(
            self._journal,
            files,
            seed,
            last_sync=self._last_sync,
            ext4=self._ext4,
            tears_alone=self.tears_alone,
            represented=self.represented(),
        )

    def crash(self, seed: int | Outcome) -> Losses:
        """Lose power. A seed, or one of the `outcomes`, decides which unsynced changes survive."""
        before = Before(self._root)
        undone = self._lose_power(seed)
        return before.losses(set(self._inodes.values()), undone)

    def after(self, outcome: int | Outcome) -> Self:
        """Return a copy that has lost power. Unlike `crash`, this does not find the losses."""
        twin: Self = self.copy()
        twin._lose_power(outcome)
        return twin

    def flip_bit(self, seed: int) -> FlippedBit | None:
        """Flip one bit of durable data, or return None if there is none."""
        self._commit_changes_of(self._journal.files())
        flipped = self._flips.flip(self._root, Random(seed))
        for file in list(self._flips.files):
            self._settle(file)
        return flipped

    def repair(self) -> None:
        """Undo the damage that a node may rightly refuse.

        This restores flipped bits, except in bytes that were written since. It also restores the
        pages that a failed sync and a later power loss took, except in files that have changed
        since, where old pages could contradict new ones.
        """
        self._commit_changes_of(self._journal.files() & self._flips.files.keys())
        for file in list(self._flips.files):
            self._flips.repair(file)
            self._settle(file)
        for inode in self._inodes.values():
            if isinstance(inode, File) and inode.dropped:
                inode.restore_dropped()
                self._settle(inode)

    def walk(self) -> Iterator[SnapshotEntry]:
        """Yield the entries of a snapshot without taking one. The disk must not change."""
        return entries_below(self._root)

    def _file(self, number: int) -> File:
        found = self._inodes.get(number)
        if isinstance(found, File):
            return found
        raise error(errno.EISDIR if isinstance(self._inode(number), Directory) else errno.EINVAL)

    def _unsynced_files(self) -> list[File]:
        """Return the files whose unsynced data can survive a power loss."""
        # A disk that fails to write pages for a sync also fails to write them in the background.
        if self.trouble is Trouble.FAILING_SYNC:
            return []
        files = sorted({*self._dirty_since, *self._journal.files()}, key=lambda file: file.number)
        named = (file for file in files if file.links or file.pins)
        return [file for file in named if file.dirty or file.growths or file.earlier]

    def _unsynced(self) -> list[Unsynced]:
        """Return what the files can keep if no further change of the journal survives."""
        journal, files = self._journal, self._unsynced_files()
        if not self._ext4 or not journal.pending:
            return [Unsynced(file) for file in files]
        reached = journal.oldest().position
        return [Unsynced(file, reached, journal.changes_of(file)) for file in files]

    def _lose_power(self, choice: int | Outcome) -> list[Change]:
        """Store what survives, mount the disk again, and return the changes that were undone."""
        self._begun.clear()
        self._journal.underway.clear()
        if choice == LOSE_ALL:
            choice = Outcome()
        if isinstance(choice, int):
            random = Random(choice)
            commit_some(self._journal, random, ext4=self._ext4)
            for each in self._unsynced():
                tear(each, random, ext4=self._ext4)
        else:
            self._journal.commit_before(choice.changes, None if self._ext4 else choice.exception)
            special = {inode: (size, spans) for inode, size, spans in choice.files}
            for each in self._unsynced():
                usual = each.size(choice.sizes), (Span(0, MAX_SIZE, choice.data),)
                each.store(*special.get(each.file.number, usual))
        behind = self._journal.files()
        for inode in self._inodes.values():
            if isinstance(inode, File) and inode not in behind:
                inode.set_failed_aside()
        lost = self._journal.lost_metadata(ext4=self._ext4)
        undone = self._journal.abandon()
        self._load()
        for number in lost.keys() & self._inodes.keys():
            self._inodes[number].reset(lost[number])
        return undone

    def _commit_changes_of(self, files: set[File]) -> None:
        """Commit the pending changes of *files*, which could hide a flipped bit or copy it."""
        if files and self._ext4:
            self._journal.commit_all()
        for file in files:
            self._journal.commit(self._journal.owned_by(file))

    def _modified(self, file: File) -> None:
        """Do what `_touch` and `_settle` do for a live file, in one call for the sake of writes."""
        if file.dropped:
            file.dropped.clear()
        self._stamp(file)
        file.ctime = self._now
        file.changed_at = self._journal.position
        cost = file.cost()
        self._inode_cost += cost - file.charged
        file.charged = cost
        self._writes += 1

    def _resize(self, file: File, size: int) -> None:
        if size == file.cached.size:
            return
        if size < file.cached.size:
            self._zero(file, size, pages_in(file.cached.size) * PAGE)
            self._flips.note_rewrite(file, size, MAX_SIZE)
        self._record(Resize(file, size))
        file.cached.size = size
        file.reshaped_at = self._journal.position

    def _zero(self, file: File, start: int, end: int) -> None:
        file.zero(start, end, self._journal.position)
        if file.dirty:
            self._dirty_since.setdefault(file, self._now)

    def _flush_range(self, file: File, start: int, end: int) -> None:
        _check_range(start, start)
        if start < min(end, file.cached.size) and (file.dirty or file.growths):
            self._record(Flush(file, start, end))
            self._trim_journal()

    def _awaited(self, inode: Inode, data_only: bool, span: tuple[int, int] | None) -> int:
        """Return the position up to which a sync on ext4 surely commits the journal.

        The sync of a file waits only for the transaction with that file's last change. Later
        changes are usually in it too, but the kernel can start a new one at any time.
        """
        if not isinstance(inode, File):
            return NOW
        if not data_only:
            return inode.changed_at
        size = inode.stored.size
        changes = [
            min(each.position + 1, inode.reshaped_at)
            for each in self._journal.changes_of(inode)
            if not (isinstance(each, Resize) and each.size == size)
        ]
        if span:
            start, end = span[0] // PAGE * PAGE, pages_in(span[1]) * PAGE
            changes += [
                one.position for one in inode.growths if one.start < end and start < one.end
            ]
        elif inode.cached.size != size or inode.filled.total != inode.mapped.total:
            changes.append(inode.reshaped_at)
        return max([inode.created_at, *changes])

    def _finish_sync(self, inode: Inode, began: int, awaited: int) -> None:
        journal = self._journal
        if self._ext4:
            journal.commit_overwrites(began)
            journal.commit_before(awaited)
        journal.commit(position for position in journal.owned_by(inode) if position < began)
        self._last_sync = max(self._last_sync, began)
        if isinstance(inode, File):
            inode.ever_synced = True
            journal.finish_writes(inode, began)

    def _fail_sync(self, inode: Inode) -> None:
        self._failed_syncs += 1
        if isinstance(inode, File):
            inode.failed |= inode.dirty
            inode.mark_clean()
            self._cancel_writeback(inode)
            self._settle(inode)
        raise error(errno.EIO)

    def _load(self) -> None:
        """Replace the cached state with the stored one, as a mount does."""
        self._dirty_since.clear()
        self._writing_since.clear()
        self._root.links = 2
        self._inodes = {self._root.number: self._root}
        directories = [self._root]
        for directory in directories:
            directory.cached = {}
            for name, inode in directory.stored.items():
                if inode.number not in self._inodes:
                    self._inodes[inode.number] = inode
                    inode.links = 0
                add_name(directory, name, inode)
                if isinstance(inode, Directory):
                    directories.append(inode)
        files = {inode for inode in self._inodes.values() if isinstance(inode, File)}
        for file in files:
            _reload(file)
        self._flips.note_crash(files)
        self._inode_cost = 0
        for inode in self._inodes.values():
            inode.held = inode.charged = 0
            self._settle(inode)


def _reload(file: File) -> None:
    size_before, size = file.cached.size, file.stored.size
    if size < size_before:
        file.allocated.remove(pages_in(size), pages_in(size_before))
    elif size > size_before:
        file.allocated.add(size_before // PAGE, pages_in(size))
    for run in file.mapped.within(0, pages_in(size)):
        file.allocated.add(*run)
    file.filled = file.mapped.copy()
    file.drop_cache()
    file.cached = file.stored.copy()


def _check_range(start: int, end: int) -> None:
    if start < 0:
        raise error(errno.EINVAL)
    if end > MAX_SIZE:
        raise error(errno.EFBIG)
