"""The work that a store does between calls: checkpoints, merging rows and releasing disk space.

Log writes share the writer thread with this work, so it is divided into short steps.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from math import ceil
from typing import Final, TypeAlias

from huffleraft.errors import StorageFull
from huffleraft.node.store import raft_log
from huffleraft.node.store.checkpoint import checkpoint
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.file_guard import FileGuard
from huffleraft.node.store.recovery import Opened
from huffleraft.node.store.snapshots import restore
from huffleraft.node.store.snapshots.frozen import FrozenRows
from huffleraft.node.store.vacuum import KEPT_PAGES, KEPT_PAGES_UNDER_LOAD, Vacuum
from huffleraft.node.store.writer import Writer

_DELETED_PER_APPENDED: Final = 4
"""A busy store deletes this many compacted entries for each entry that it appends."""

Attempt: TypeAlias = Callable[[Callable[[], bool], str], bool]
"""Runs a step and returns its result. If the step fails, it logs the warning and returns False."""


class Maintenance:
    """The background work on one database. All methods but `appended` run in the writer thread."""

    def __init__(
        self,
        writer: Writer,
        directory: DataDirectory,
        opened: Opened,
        guard: FileGuard,
        attempt: Attempt,
        frozen: FrozenRows,
    ) -> None:
        self._writer = writer
        self._directory = directory
        self._database = opened.database
        self._rows = opened.rows
        self._boot = opened.recovered.boot
        self._guard = guard
        self._attempt = attempt
        self._frozen = frozen
        self._vacuum = Vacuum(opened.database)
        self._vacuumed = False  # Whether free pages have been released since the last checkpoint.
        self._lacks_space = False  # Whether the last checkpoint was postponed.
        self._appended = 0  # The number of entries appended since some were last due for deletion.
        self._is_removing = False  # Whether a job that deletes a snapshot's leftovers is queued.
        self.has_compacted = True
        """Whether compacted log entries may still be on disk."""

    def when_idle(self, *, may_pad: bool = True) -> bool:
        """Do one step of the work that can wait, and return whether more remains.

        Padding costs three syncs, which are wasted if another write follows soon.
        """
        return (
            self.delete_compacted()
            or self._attempt(self._frozen.remove_leftovers, "could not delete the saved rows")
            or self._attempt(self._rows.merge_some, "could not merge deferred rows")
            or self._attempt(self.vacuum, "could not release free pages")
            or (may_pad and self._attempt(self._write_padding, "could not commit a no-op"))
        )

    def _write_padding(self) -> bool:
        # Ignore a full disk here. The next real write will report it and wait for space.
        with suppress(StorageFull):
            while self._database.write_padding() and not self._writer.has_jobs:
                pass
        return False

    # Checkpoints and free pages.

    def checkpoint_if_due(self) -> None:
        """Run a checkpoint if one is still due.

        A full disk only postpones the checkpoint. Any other error marks the store as failed.
        """
        if self._database.checkpoint_due:
            self._attempt(self._checkpoint_and_vacuum, "checkpoint failed")

    def _checkpoint_and_vacuum(self) -> bool:
        self._guard.check_thoroughly()
        self._guard.forget_contents()
        self._lacks_space = not checkpoint(self._directory, self._database, self._boot)
        if self._lacks_space:
            self._frozen.give_way(StorageFull(str(self._database.path)))
        else:
            self._guard.remember_contents()
        self._vacuumed = self._vacuum.step(KEPT_PAGES_UNDER_LOAD)
        return self._vacuumed

    def vacuum(self) -> bool:
        """Return some free pages to the file system, and return whether more steps are needed."""
        if self._vacuum.step(KEPT_PAGES):
            self._vacuumed = True
        elif self._vacuumed:
            self._checkpoint_and_vacuum()
        return self._vacuumed

    def checkpoint_all(self) -> bool:
        """Copy the entire write-ahead log into the database file. Return whether that succeeded.

        This takes two checkpoints. The first copies the data, and the second copies the "file is
        complete" flag, so the flag never reaches the file before the data does.
        """
        done = checkpoint(self._directory, self._database, self._boot)
        return done and self._database.checkpoint("TRUNCATE")

    # Deleting old data.

    def appended(self, entries: int) -> None:
        """Count *entries* new log entries, and queue the deletion of compacted ones in return."""
        every = ceil(raft_log.DELETED_AT_ONCE / _DELETED_PER_APPENDED)
        steps, self._appended = divmod(self._appended + entries, every)
        for _ in range(steps if self.has_compacted else 0):
            self._writer.submit(self.delete_compacted)

    def delete_compacted(self) -> bool:
        """Delete some compacted log entries, and return whether there were any."""
        self.has_compacted = self.has_compacted and self._attempt(
            lambda: raft_log.delete_compacted(self._database),
            "could not delete compacted log entries",
        )
        return self.has_compacted

    def remove_leftovers(self) -> None:
        """Queue the deletion of the rows that were replaced, abandoned, or saved for a copy.

        If the store is closed first, the next startup deletes the remaining rows.
        """
        if not self._is_removing:
            self._is_removing = True
            self._writer.submit(self._remove_some_leftovers)

    def _remove_some_leftovers(self) -> None:
        self._is_removing = False
        if self._attempt(self._remove_some, "could not delete rows that are no longer needed"):
            self.remove_leftovers()

    def _remove_some(self) -> bool:
        # No checkpoint can succeed until the freed pages that lie beyond the file are cut off.
        return (
            self._frozen.remove_leftovers()
            or restore.remove_replaced(self._database)
            or (self._lacks_space and self._database.must_grow and self._vacuum.step(0))
        )
