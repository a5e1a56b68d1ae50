"""Read any file that contains a snapshot: a backup, or a node's outgoing or incoming snapshot.

Each kind of file starts with a magic line that identifies it, followed by its format version.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from io import SEEK_END, BufferedReader

from huffleraft.core.types import Term
from huffleraft.errors import ConfigurationInvalid, SchemaNewer
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.store import backup
from huffleraft.node.store.snapshots import format as copies
from huffleraft.node.store.snapshots import incoming

_VERSIONS = {
    backup.MAGIC: backup.VERSION,
    copies.MAGIC: copies.VERSION,
    incoming.MAGIC: incoming.VERSION,
}


@dataclass(frozen=True, slots=True)
class SnapshotFile:
    """A snapshot file's metadata, and how much of the snapshot data is present."""

    copy: SnapshotCopy
    cluster_id: str | None
    """The id of the cluster, or None if this kind of file does not record it."""
    term: Term | None
    """An upper bound on the snapshot's last included term, or None if the file records no term."""
    start: int
    """The offset in the file at which the snapshot data starts."""
    received: int | None
    """For a partly received snapshot, the number of bytes received. For any other file, None."""

    def pages(self, file: BufferedReader) -> Iterator[copies.Page]:
        """Iterate over the snapshot's pages, verifying each page and finally the overall hash.

        The iterator raises SnapshotDamaged if a check fails.
        """
        file.seek(self.start)
        return copies.read_pages(file, self.copy)


def read_header(file: BufferedReader) -> SnapshotFile:
    """Identify the snapshot in *file* from its header, and return its metadata.

    Raise ConfigurationInvalid if the file is not a snapshot, SchemaNewer if its format is too new,
    and SnapshotDamaged if its header is damaged.
    """
    magic, version = file.readline(32), int.from_bytes(file.read(4), "big")
    if magic not in _VERSIONS:
        raise ConfigurationInvalid(
            f"{file.name} is not a snapshot; specify a backup or a node's data directory"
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
    # The header of an outgoing snapshot holds only the index, so compute the size and hash from the
    # data. Damage is still detected, because each page has its own checksum.
    else:
        copy = copies.describe(file)
    start = file.tell()
    present = file.seek(0, SEEK_END) - start
    is_arriving = magic == incoming.MAGIC and present < copy.size
    return SnapshotFile(copy, cluster_id, term, start, present if is_arriving else None)
