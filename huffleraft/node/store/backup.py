r"""The backup file format, which stores a cluster's state at one log index.

A backup file has these parts, in order. All integers are unsigned and big-endian.

- The magic line ``b"huffleraft backup\n"``.
- The format version (4 bytes) and the length of the metadata (4 bytes).
- The metadata, as a MessagePack array. It holds the cluster id, the term, the index, and the size
  and SHA-256 of the snapshot data.
- The checksum of the metadata (16 bytes).
- The snapshot data, in the format that nodes send to each other
  (`huffleraft.node.store.snapshots.format`).
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from struct import Struct
from typing import Annotated, BinaryIO, Final

import msgspec

from huffleraft.errors import SnapshotDamaged
from huffleraft.node.codec.checksums import CHECKSUM_BYTES, checksum
from huffleraft.node.codec.digest import SnapshotCopy
from huffleraft.node.codec.fields import Number
from huffleraft.node.store.snapshots.format import BACKUP_MAGIC, Page, read_pages

MAGIC: Final = BACKUP_MAGIC
VERSION: Final = 1
_HEADER: Final = Struct(">18sII")
_METADATA_BYTES_MAX: Final = 4096

_Digest = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
_decoder = msgspec.msgpack.Decoder(tuple[str, Number, Number, Number, _Digest])


@dataclass(frozen=True, slots=True)
class Backup:
    """The metadata of a backup: its cluster, its term, and a description of its snapshot data."""

    cluster_id: str
    term: int
    """An upper bound on the terms of the log entries that the backup covers."""
    copy: SnapshotCopy


def header_of(backup: Backup) -> bytes:
    """Return the bytes that precede the snapshot data in the file for *backup*."""
    copy = backup.copy
    metadata = msgspec.msgpack.encode(
        (backup.cluster_id, backup.term, copy.index, copy.size, copy.digest)
    )
    return _HEADER.pack(MAGIC, VERSION, len(metadata)) + metadata + checksum("backup", metadata)


def read_backup(file: BinaryIO) -> tuple[Backup, Iterator[Page]]:
    """Return the metadata of the backup in *file*, and an iterator over its pages.

    Raise SnapshotDamaged if the header is invalid. The iterator verifies each page as it reads it,
    and raises SnapshotDamaged for a damaged page.
    """
    header = file.read(_HEADER.size)
    if not header.startswith(MAGIC) or len(header) < _HEADER.size:
        raise SnapshotDamaged("it does not start with a backup header")
    _, version, size = _HEADER.unpack(header)
    if version != VERSION:
        raise SnapshotDamaged(
            f"its format version is {version}, but only {VERSION} is supported; upgrade huffleraft"
        )
    metadata = file.read(min(size, _METADATA_BYTES_MAX))
    if file.read(CHECKSUM_BYTES) != checksum("backup", metadata):
        raise SnapshotDamaged("its header is damaged or truncated")
    try:
        cluster_id, term, index, copy_size, digest = _decoder.decode(metadata)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise SnapshotDamaged(f"its header is invalid: {error}") from error
    copy = SnapshotCopy(index, copy_size, digest)
    return Backup(cluster_id, term, copy), read_pages(file, copy)
