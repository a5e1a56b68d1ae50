"""Tells the files that a crash left beside a journal from those that are newer than the journal.

A folder that was copied while it changed, or a backup that was unpacked over it, mixes files from
different moments. A file that the journal does not name may then be the only copy of some writes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from huffleraft.core import EntryId, LogIndex
from huffleraft.driver.disk import DiskImage
from huffleraft.driver.replica.snapshots.file_names import FileName, abbreviate, parse_name

ADVICE: Final = (
    "keep all of these files, and if they were copied or restored, use the member's latest folder "
    "as a whole; otherwise, if the cluster works without this member, remove it and add one with "
    "a new id"
)


def explain_newer_file(disk: DiskImage, names: Iterable[str]) -> str | None:
    """Return a sentence if no crash can have left one of the snapshot files beside *disk*."""
    for name in sorted(names):
        is_named = disk.snapshot_file is not None and name == disk.snapshot_file.name
        if not is_named and (file := parse_name(name)) and not _could_follow(disk, file):
            return f"the snapshot file {name} is newer than the journal, or belongs to another one"
    return None


def _could_follow(disk: DiskImage, file: FileName) -> bool:
    """Return whether *file* could have been created beside *disk* or an earlier state of it."""
    stamp = file.stamp
    if stamp and not _includes(disk, EntryId(stamp.applied_term, stamp.applied_index)):
        return False
    if stamp and stamp.storage:
        return file.boot <= disk.boot and stamp.storage == abbreviate(disk.storage)
    return file.boot <= disk.boot + 1


def explain_missing_file(disk: DiskImage, sizes: Mapping[str, int]) -> str | None:
    """Return a sentence unless the file that *disk* names has its full size in *sizes*."""
    file = disk.snapshot_file
    if file is None or sizes.get(file.name, -1) >= file.size:
        return None
    return f"the snapshot file {file.name} is {'incomplete' if file.name in sizes else 'missing'}"


def may_have_been_installed(disk: DiskImage, file: FileName, size: int) -> bool:
    """Return whether a leftover of *size* bytes may be a whole snapshot that is ahead of *disk*.

    A crash between a download and its installation leaves one. So does a journal that was copied
    at that moment, and the two cannot be told apart.
    """
    if file.stamp is None:
        return file.snapshot_index > disk.log.last_index
    return file.snapshot_index > snapshot_index(disk) and 0 < file.stamp.download_size <= size


def supersedes(new: DiskImage, old: DiskImage) -> bool:
    """Return whether *new* is a later state than *old*, with a new vote, entry or mark."""
    if (new.node_id, new.cluster) != (old.node_id, old.cluster):
        return False
    if old.storage not in (0, new.storage) or new.vote.current_term < old.vote.current_term:
        return False
    is_same_term = new.vote.current_term == old.vote.current_term
    if is_same_term and old.vote.voted_for not in (None, new.vote.voted_for):
        return False
    if new.vote == old.vote and new.mark in (None, old.mark) and _includes(old, new.log.last_id):
        return False
    # These never decrease, but the end of a log can.
    new_age, old_age = (
        (disk.boot, snapshot_index(disk), disk.vote.current_term) for disk in (new, old)
    )
    if _includes(new, old.log.last_id):
        return new_age >= old_age
    # Only a later leader removes entries. A copy that was merely started more often must not win.
    return new_age > old_age and new.log.last_id.term > old.log.last_id.term


def _includes(disk: DiskImage, entry: EntryId) -> bool:
    return entry.index < disk.log.base.index or disk.log.agrees_with(entry)


def snapshot_index(disk: DiskImage) -> LogIndex:
    """Return the index of the snapshot in *disk*, or 0 if it has none."""
    return disk.snapshot.last_included_index if disk.snapshot else 0
