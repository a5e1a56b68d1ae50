"""Check SQLite's write-ahead log (WAL) for damage before SQLite opens it.

A WAL is a 32-byte header followed by frames, each with a 24-byte header and one page
(https://www.sqlite.org/fileformat2.html#the_write_ahead_log). The last frame of a transaction is
called its commit frame. Each frame's checksum continues from the checksum stored in the previous
frame, so a frame can be verified even if the previous frame is bad.

SQLite reads a WAL up to the first frame with a bad checksum and silently drops the rest, on the
assumption that a power failure tore the last write. But a bad frame in the middle of the WAL means
that the disk is damaged, and the dropped frames hold writes that this node has acknowledged. One
flipped bit could roll back half of the WAL, including the node's vote. So the frames are scanned
first, and damage is reported as StorageCorrupt.

Even in an undamaged WAL, the last valid frame may be followed by other frames (section 4.4 of
SQLite's file format):

- Frames from before the last checkpoint. After a checkpoint, SQLite overwrites the WAL from its
  start, and marks the new frames with new random numbers, called salts.
- A torn last transaction. Only the last one can be torn, because `synchronous=FULL` syncs each
  transaction before the next one starts.
- Frames of interrupted or rolled-back transactions, which have the current salts. SQLite does not
  erase them, and a later write may overwrite only the first few.

A valid frame after a bad one therefore does not prove damage, even if it is a commit frame. The
scan reports damage only if both of these conditions hold:

- The first bad frame, or any later frame, is a commit frame.
- The frame directly after that commit frame is valid.

Because checksums are chained, that valid frame was written after the commit was durable. The bad
frame therefore cannot be a torn write.

An invalid frame counts as a commit frame only if its header lies within one disk sector. A header
that spans two sectors cannot be trusted, because a power failure may have updated only one of the
sectors.

The scan cannot detect damage to the last transaction, and may miss damage to the two before it. For
this reason an idle store commits no-ops after its last write (`Database.write_padding`). The scan
also cannot detect a WAL that was truncated, or one that was deleted.
`huffleraft.node.store.checkpoint` handles deletion, and `huffleraft.node.store.pairing` handles a
WAL that is older or newer than its database.
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from huffleraft.errors import StorageCorrupt
from huffleraft.node.store import wal_checksums
from huffleraft.node.store.wal_checksums import Checksum
from huffleraft.system.file_sync import sync_file

_HEADER = struct.Struct(">8I")
_FRAME = struct.Struct(">6I")
_MAGIC = 0x377F0682
_FORMAT = 3007000

HEADER_BYTES = _HEADER.size

_FRAMES_AT_ONCE = 32
"""The number of frames that `count_frames` and `make_durable` read with one system call."""

_SECTOR_BYTES = 512
"""Every disk writes a sector of this size atomically. Some disks have larger sectors."""


@dataclass(frozen=True, slots=True)
class Scan:
    """The result of scanning a write-ahead log, as counts of frames."""

    frames: int
    """The number of frames in the file, valid or not.

    This is 0 if the file is missing or was never written.
    """
    good: int
    """The number of consecutive valid frames at the start of the file.

    SQLite accepts only these.
    """
    torn: int
    """The number of frames that interrupted transactions left behind.

    These frames follow the valid frames. Unlike stale frames from before the last checkpoint, they
    have the same salts as the file's header.
    """
    committed: int = 0
    """The number of valid frames up to the last valid commit frame. SQLite replays these."""


@dataclass(frozen=True, slots=True)
class CommittedFrame:
    """A version of a database page in a write-ahead log."""

    page: int
    offset: int
    """The position of the page's contents in the log."""
    database_pages: int
    """The size of the database after the transaction, or 0 if this is not a commit frame."""


@dataclass(frozen=True, slots=True)
class _Log:
    """The header of a write-ahead log."""

    byte_order: str
    """The byte order that the checksums use, as a `struct` prefix: `<` or `>`."""
    page_size: int
    salts: tuple[int, int]
    checksum: Checksum


@dataclass(frozen=True, slots=True)
class _Frame:
    """The result of checking one frame of a write-ahead log."""

    current: bool
    """Whether the frame's salts match the file header's. Stale frames have different salts."""
    good: bool
    """Whether the frame is valid, meaning that both its salts and its checksum are correct."""
    is_commit: bool
    """Whether the frame is known to end a transaction, even if the frame is damaged.

    This is false for a stale frame, whose salts differ from the file header's.
    """


def wal_path(database: Path) -> Path:
    """Return the path of the WAL. If *database* is a symbolic link, it is beside the target."""
    return Path(f"{os.path.realpath(database) if database.is_symlink() else database}-wal")


def scan(path: Path) -> Scan:
    """Scan the write-ahead log at *path*. Raise StorageCorrupt, naming the frame, on damage."""
    try:
        with path.open("rb") as file:
            log = _header(path, file)
            if log is None:
                return Scan(0, 0, 0)
            return _scan_frames(path, log, file)
    except FileNotFoundError:
        return Scan(0, 0, 0)


def make_durable(path: Path, frames: int) -> None:
    """Write the header and the first *frames* frames of the log at *path* again, and sync them.

    A sync alone is not enough. After a failed sync, Linux may keep the pages readable but treat
    them as written. New commits would then follow frames that a power failure turns into a hole.
    """
    with path.open("r+b", buffering=0) as file:
        frame_bytes = _FRAME.size + _HEADER.unpack(file.read(_HEADER.size))[2]
        at, end = 0, _HEADER.size + frames * frame_bytes
        while data := os.pread(file.fileno(), min(end - at, _FRAMES_AT_ONCE * frame_bytes), at):
            at += os.pwrite(file.fileno(), data, at)
        sync_file(file.fileno())


def count_frames(file: int, header: bytes, known: int, *, may_have_gaps: bool) -> int | None:
    """Return how many frames the open log *file* is now known to have, without verifying them.

    The log had *header* and *known* committed frames before. Return None if it has lost the header
    or the last of those frames, or if there is a gap among the later frames. A failed write can
    leave such a gap, so with *may_have_gaps* the later frames are ignored.
    """
    if os.pread(file, _HEADER.size, 0) != header:
        return None
    frame_bytes, salts = _FRAME.size + _HEADER.unpack(header)[2], header[16:24]
    current: list[bool] = []
    while not current or any(current[-_FRAMES_AT_ONCE:]):
        start = _HEADER.size + (known - 1 + len(current)) * frame_bytes
        data = os.pread(file, _FRAMES_AT_ONCE * frame_bytes, start)
        current += [data.startswith(salts, n * frame_bytes + 8) for n in range(_FRAMES_AT_ONCE)]
        if not current[0]:
            return None
        if may_have_gaps:
            return known
    count = current.index(False)
    return known - 1 + count if count == sum(current) else None


def committed_frames(path: Path, scanned: Scan) -> list[CommittedFrame]:
    """Return the frames that SQLite would replay from the log at *path*, in order."""
    if not scanned.committed:
        return []
    frames = []
    with path.open("rb", buffering=0) as file:
        page_size = _HEADER.unpack(file.read(_HEADER.size))[2]
        for _ in range(scanned.committed):
            page, database_pages = _FRAME.unpack(file.read(_FRAME.size))[:2]
            frames.append(CommittedFrame(page, file.tell(), database_pages))
            file.seek(page_size, os.SEEK_CUR)
    return frames


def _header(path: Path, file: BinaryIO) -> _Log | None:
    """Read the header of a write-ahead log. Return None if nothing was ever written to the file."""
    raw = file.read(_HEADER.size)
    if len(raw) < _HEADER.size:
        return None
    magic, version, page_size, _, salt1, salt2, *stored = _HEADER.unpack(raw)
    byte_order = ">" if magic & 1 else "<"
    valid = (
        magic & ~1 == _MAGIC
        and version == _FORMAT
        and 512 <= page_size <= 65536
        and page_size & (page_size - 1) == 0
        and wal_checksums.checksum_words(byte_order, raw[:24], (0, 0)) == tuple(stored)
    )
    if valid:
        return _Log(byte_order, page_size, (salt1, salt2), (stored[0], stored[1]))
    # SQLite syncs the header before it writes any frame. A file of only zeros therefore never held
    # a commit, but any other invalid header is damage.
    if not any(raw) and not any(any(part) for part in iter(lambda: file.read(1 << 20), b"")):
        return None
    raise StorageCorrupt(
        path.name, "its header", "it is invalid, so SQLite would ignore the whole log"
    )


def _scan_frames(path: Path, log: _Log, file: BinaryIO) -> Scan:
    count = good = torn = committed = 0
    # True if the previous frame is a commit frame at or after the first invalid frame.
    after_commit = False
    for count, frame in enumerate(_frames(log, file), 1):
        if frame.good and good == count - 1:
            good = count
            if frame.is_commit:
                committed = count
            continue
        if frame.good and after_commit:
            raise _damaged(
                path, good + 1, f"it is invalid although the later frame {count} is valid"
            )
        torn += frame.current
        after_commit = frame.is_commit
    return Scan(count, good, torn, committed)


def _damaged(path: Path, frame: int, what: str) -> StorageCorrupt:
    return StorageCorrupt(
        path.name, f"frame {frame}", f"{what}; SQLite would drop all later writes"
    )


def _frames(log: _Log, file: BinaryIO) -> Iterator[_Frame]:
    """Yield the result of checking each complete frame of the write-ahead log.

    Each frame's checksum is computed starting from the checksum stored in the previous frame.
    """
    begin, seed = _HEADER.size, log.checksum
    while len(raw := file.read(_FRAME.size + log.page_size)) == _FRAME.size + log.page_size:
        _, commit, salt1, salt2, *stored = _FRAME.unpack_from(raw)
        current = (salt1, salt2) == log.salts
        good = current and _checksum(log, raw, seed) == tuple(stored)
        in_one_sector = begin % _SECTOR_BYTES + _FRAME.size <= _SECTOR_BYTES
        yield _Frame(current, good, current and commit != 0 and (good or in_one_sector))
        begin, seed = begin + len(raw), (stored[0], stored[1])


def _checksum(log: _Log, frame: bytes, seed: Checksum) -> Checksum:
    beginning = wal_checksums.checksum_words(log.byte_order, frame[:8], seed)
    return wal_checksums.checksum_page(log.byte_order, frame[_FRAME.size :], beginning)
