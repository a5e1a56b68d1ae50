"""Measure the disk space that a data directory uses, by kind of file."""

from __future__ import annotations

import os
from collections.abc import Mapping
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from time import monotonic

import anyio

from huffleraft.node.store.database import PAGE_BYTES, Database
from huffleraft.node.store.directory import DATABASE, DataDirectory
from huffleraft.node.store.snapshots.files import (
    BACKUP,
    FOLDER,
    INCOMING,
    OUTGOING,
    PART,
    SnapshotFiles,
)
from huffleraft.node.store.wal import wal_path
from huffleraft.system.off_loop import result_of
from huffleraft.system.threads import WORKERS


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskUse:
    """The disk space that one data directory uses, in bytes."""

    database: int
    free: int
    """The size of the database's free pages, which SQLite reuses before it grows the file.

    These bytes are included in `database`.
    """
    write_ahead_log: int
    outgoing: int
    """The size of the snapshot files that this node has created for its peers and for backups."""
    incoming: int
    """The size of the snapshot file that is being received or is waiting to be installed."""

    @property
    def total(self) -> int:
        """The combined size of the database, its write-ahead log and the snapshot files."""
        return self.database + self.write_ahead_log + self.outgoing + self.incoming


def disk_use(directory: DataDirectory, database: Database, files: SnapshotFiles) -> DiskUse:
    """Measure the disk space that *directory* uses. Call this in the writer thread."""
    with database.errors():
        pages, free = database.pragma("page_count"), database.pragma("freelist_count")
    return DiskUse(
        database=pages * PAGE_BYTES,
        free=free * PAGE_BYTES,
        write_ahead_log=database.retrying(directory.wal.stat).st_size,
        outgoing=files.size(OUTGOING) + files.size(BACKUP),
        incoming=files.size(INCOMING) + files.size(PART),
    )


class FileSizes:
    """The sizes of the files in *data_dir*. The constructor measures them, so it blocks."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir
        self.latest: Mapping[str, int] = {}
        """The last known bytes of the database, its write-ahead log, and all other files."""
        self._measuring: Future[None] | None = None
        self._deadline = 0.0
        self._measure()

    async def refresh(self, seconds: float) -> None:
        """Measure again, but wait only until the measurement has run for *seconds*.

        Callers share a measurement, so a disk that hangs holds one thread. That is not the writer
        thread, because monitoring must neither delay a write nor wait for one.
        """
        if self._measuring is None or self._measuring.done():
            self._measuring, self._deadline = WORKERS.submit(self._measure), monotonic() + seconds
        if (left := self._deadline - monotonic()) > 0:
            with anyio.move_on_after(left):
                await result_of(self._measuring)

    def _measure(self) -> None:
        data_dir = Path(os.path.realpath(self._data_dir))
        database = Path(os.path.realpath(data_dir / DATABASE))
        wal, sizes = wal_path(database), dict(self.latest)
        with suppress(OSError):  # without a file descriptor, only the listing fails
            sizes.update(database=_size(database), write_ahead_log=_size(wal))
            others = {*data_dir.iterdir()} - {database, wal}
            for folder, _, names in os.walk(data_dir / FOLDER):
                others.update(Path(folder, name) for name in names)
            sizes["other"] = sum(map(_size, others))
        self.latest = sizes


def _size(path: Path) -> int:
    # A temporary file may be gone by now, and a folder may belong to another user.
    with suppress(FileNotFoundError, PermissionError):
        return path.lstat().st_size
    return 0
