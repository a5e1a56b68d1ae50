"""Insert a snapshot's rows into the staging tables while the rest of its file is still arriving.

This only saves time. The file is what the node relies on: nothing reads the staging tables, and
every start drops them. So if anything gets in the way, such as a restart, a damaged page or a full
disk, the early rows are abandoned and the transfer goes on without them. `restore` then inserts all
rows from the file. Everything in this module runs in the writer thread, except for `has_batch`.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from huffleraft.errors import SnapshotDamaged, StorageFull
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.store.database import Database
from huffleraft.node.store.snapshots import restore
from huffleraft.node.store.snapshots.files import PART, SnapshotFiles
from huffleraft.node.store.snapshots.format import PAGE_BYTES, CopyReader


class EarlyRows:
    """Follows the file of an incoming snapshot, and inserts its pages in small batches."""

    def __init__(self, database: Database, files: SnapshotFiles) -> None:
        self._database = database
        self._files = files
        self._reader: CopyReader | None = None
        self._start = 0  # The offset in the file at which the snapshot data starts.
        self._has_tables = False
        self.lacks_space = False
        """Whether the disk has been full since the last installation, so no rows are inserted.

        An installation frees the space of the log before it inserts rows. A snapshot may therefore
        fit only if its rows wait until then.
        """
        self.on_leftovers: Callable[[], None] = lambda: None
        """Called when there are tables for `restore.remove_replaced` to delete."""

    def follow(self, copy: SnapshotCopy, start: int) -> None:
        """Follow a new file, in which the data of *copy* will begin at offset *start*."""
        self._reader, self._start = None if self.lacks_space else CopyReader(copy), start

    def has_batch(self, received: int) -> bool:
        """Return whether the first *received* bytes of the data have enough for a transaction."""
        reader = self._reader
        return reader is not None and received - reader.offset >= restore.BATCH_PAGES * PAGE_BYTES

    def insert_batch(self) -> bool:
        """Insert the next few pages that have arrived, and return whether there were any."""
        try:
            return self._reader is not None and self._insert_batch(self._reader)
        except SnapshotDamaged:
            pass  # The verification of the whole file will report it.
        except StorageFull:
            self.lacks_space = True
        self.abandon()
        return False

    def _insert_batch(self, reader: CopyReader) -> bool:
        if not self._has_tables:
            # Deleting an earlier snapshot's rows first could take long enough to end the transfer.
            if restore.has_leftovers(self._database):
                self._reader = None
                return False
            restore.create_staging(self._database)
            self._has_tables = True
        received = self._files.size(PART) - self._start
        if received <= reader.offset:
            return False
        with self._files.reading(PART) as file:
            file.seek(self._start + reader.offset)
            return restore.insert_batch(self._database, reader.arrived_pages(file, received))

    def are_all_of(self, copy: SnapshotCopy) -> bool:
        """Return whether the staging tables hold exactly the data with the hash of *copy*."""
        return self._reader is not None and self._reader.whole == copy

    def abandon(self) -> None:
        """Stop following the file, and have the staging tables deleted in the background."""
        self._reader, self._has_tables = None, False
        with suppress(StorageFull):  # The next call tries again.
            restore.set_staging_aside(self._database)
        if restore.has_leftovers(self._database):
            self.on_leftovers()
