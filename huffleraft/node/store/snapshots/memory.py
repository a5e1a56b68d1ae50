"""Snapshot data for the in-memory store.

The data has the format of a snapshot file, so in-memory and SQLite stores can exchange snapshots.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from io import BytesIO

from huffleraft.core.log import Snapshot
from huffleraft.core.types import LogIndex
from huffleraft.errors import SnapshotDamaged, StorageCorrupt
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.store.snapshots.format import CopyWriter, Page, read_pages


def write_copy(pages: Iterable[Page], index: LogIndex) -> tuple[SnapshotCopy, bytes]:
    """Encode *pages* as the snapshot data for *index*. Return its metadata and its bytes."""
    writer = CopyWriter(index)
    parts = [writer.begin(), *map(writer.page, pages)]
    last, copy = writer.end()
    return copy, b"".join((*parts, last))


@dataclass(slots=True)
class MemoryStaged:
    """A snapshot that an in-memory store is receiving or has received."""

    snapshot: Snapshot
    copy: SnapshotCopy
    data: bytearray = field(default_factory=bytearray)
    waits: bool = False
    """Whether the snapshot is complete and verified, and is waiting to be installed."""

    def pages(self) -> Iterator[Page]:
        """Iterate over the received pages.

        The iterator raises SnapshotDamaged if a page is invalid.
        """
        return read_pages(BytesIO(self.data), self.copy)

    def take(self, offset: int, data: bytes) -> None:
        """Append *data* if *offset* is the next one expected, and otherwise ignore it.

        Raise SnapshotDamaged if the data exceeds the size that the sender declared.
        """
        if offset != len(self.data) or self.waits:
            return
        if offset + len(data) > self.copy.size:
            raise SnapshotDamaged(f"it is longer than the expected {self.copy.size} bytes")
        self.data += data

    def finish(self) -> None:
        """Verify the data and mark it ready to install. Raise SnapshotDamaged if it is invalid."""
        if len(self.data) != self.copy.size:
            raise SnapshotDamaged(f"only {len(self.data)} of {self.copy.size} bytes arrived")
        for _ in self.pages():
            pass
        self.waits = True


def waiting_pages(staged: MemoryStaged | None, snapshot: Snapshot) -> list[Page]:
    """Return the pages of *staged*, which must be the intact data of *snapshot*.

    Raise StorageCorrupt if the data is missing, is damaged or belongs to another snapshot.
    """
    name, where = "the disk in memory", f"the snapshot at index {snapshot.last_included_index}"
    if staged is None or not staged.waits or staged.snapshot != snapshot:
        raise StorageCorrupt(name, where, "it is missing and has not been installed yet")
    try:
        return list(staged.pages())
    except SnapshotDamaged as damaged:
        raise StorageCorrupt(name, where, damaged.what) from damaged
