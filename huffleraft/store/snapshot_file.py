"""Any file that holds a snapshot: a backup, or a copy in a data directory, sent or received.

Each kind begins with a line that names it, and the version of its format.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from io import SEEK_END, BufferedReader

from huffleraft.core.types import Term
from huffleraft.errors import ConfigurationInvalid, SchemaNewer
from huffleraft.ports import SnapshotCopy
from huffleraft.store import backup
from huffleraft.store.snapshots import format as copies
from huffleraft.store.snapshots import incoming

_VERSIONS = {
    backup.MAGIC: backup.VERSION,
    copies.MAGIC: copies.VERSION,
    incoming.MAGIC: incoming.VERSION,
}


@dataclass(frozen=True, slots=True)
class SnapshotFile:
    """What a file says that it holds, and how much of that is there."""

    copy: SnapshotCopy
    cluster_id: str | None
    """None where the file does not say it."""
    term: Term | None
    """Of the last entry included, or a later one; None likewise."""
    start: int
    """The offset of the copy's first byte."""
    received: int | None
    """The bytes so far of a copy that a node is still receiving.  Any other file must be whole."""

    def pages(self, file: BufferedReader) -> Iterator[copies.Page]:
        """The pages, each verified, and after the last one the whole; raises SnapshotDamaged."""
        file.seek(self.start)
        return copies.read_pages(file, self.copy)


def read_header(file: BufferedReader) -> SnapshotFile:
    """What *file* is, from its beginning.

    Raises ConfigurationInvalid if it holds no snapshot, SchemaNewer, and SnapshotDamaged.
    """
    magic, version = file.readline(32), int.from_bytes(file.read(4), "big")
    if magic not in _VERSIONS:
        raise ConfigurationInvalid(
            f"{file.name} holds no snapshot; name a backup, or a node's data directory"
        )
    if version > _VERSIONS[magic]:
        raise SchemaNewer(version, _VERSIONS[magic])
    file.seek(0)
    cluster_id, term = None, None
    if magic == backup.MAGIC:
        found, _ = backup.read_backup(file)
        copy, cluster_id, term = found.copy, found.cluster_id, found.term
    elif magic == incoming.MAGIC:
        staged = incoming.read_staged(file)
        copy, term = staged.copy, staged.snapshot.last_included_term
    else:  # it says no more of itself than its index, and its checksums hold it together
        copy = copies.describe(file)
    start = file.tell()
    present = file.seek(0, SEEK_END) - start
    is_arriving = magic == incoming.MAGIC and present < copy.size
    return SnapshotFile(copy, cluster_id, term, start, present if is_arriving else None)
