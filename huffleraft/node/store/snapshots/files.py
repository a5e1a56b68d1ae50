"""The folder of snapshot files in a data directory.

The node creates at most four files there, and leaves all others alone:

- ``outgoing`` is a snapshot of this node's rows, for sending to peers.
- ``backup`` is a snapshot that a client is downloading as a backup.
- ``incoming.part`` is a snapshot that is being received.
- ``incoming`` is a snapshot that has been received and verified, and is waiting to be installed.

The first two are deleted when the node restarts. If a full disk leaves a file half written, the
code that was writing the file removes it. Everything in this module runs in the writer thread.
"""

from __future__ import annotations

import errno
import logging
import secrets
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, TypeVar

from huffleraft.node.store.database import Database
from huffleraft.node.store.os_errors import file_errors
from huffleraft.node.store.snapshots.format import MAGIC, STAGED_MAGIC
from huffleraft.system.file_sync import sync, sync_file
from huffleraft.system.private_files import open_private

logger = logging.getLogger("huffleraft.store")

T = TypeVar("T")

FOLDER = "snapshots"
OUTGOING = "outgoing"
BACKUP = "backup"
INCOMING = "incoming"
PART = "incoming.part"
NAMES = (BACKUP, INCOMING, PART, OUTGOING)

SYNC_BYTES = 1 << 20
"""Sync a snapshot file each time it grows by this many bytes.

A larger backlog of unsynced data would slow down the syncs of the Raft log.
"""


class SnapshotFiles:
    """The snapshot folder of one data directory. Its files count against the database's quota."""

    def __init__(self, data_dir: Path, database: Database) -> None:
        self._folder = data_dir / FOLDER
        self._database = database

    def path(self, name: str) -> Path:
        """Return the path of the file *name*, which need not exist."""
        return self._folder / name

    def size(self, name: str) -> int:
        """Return the size of the file *name* in bytes, or 0 if it does not exist."""
        try:
            return self._at(name, Path.stat).st_size
        except (FileNotFoundError, NotADirectoryError):
            return 0

    def exists(self, name: str) -> bool:
        """Return whether the file *name* exists."""
        try:
            self._at(name, Path.stat)
        except OSError as error:
            if error.errno not in {errno.ENOENT, errno.ENOTDIR, errno.ELOOP}:
                raise
            return False
        return True

    @contextmanager
    def reading(self, name: str) -> Iterator[BinaryIO]:
        """Open the existing file *name* for reading."""
        with file_errors(self.path(name)), self._at(name, lambda at: at.open("rb")) as file:
            yield file

    def create(self, name: str) -> None:
        """Create the empty file *name*, or empty it if it exists, and sync the folder."""
        with file_errors(self._folder):
            if self._at(".", _make_folder):
                self._at(".", lambda folder: sync(folder.parent))
            self.move_foreign_aside(name)
            self._at(name, lambda at: open(at, "wb", opener=open_private).close())
            self._at(".", sync)

    def append(self, name: str, data: bytes, *, durable: bool = False) -> None:
        """Append *data* to the file *name*, and sync the file if *durable* is true.

        The file must not be open elsewhere. Raise StorageFull if there is no space, in which case
        part of *data* may have been written.
        """
        self._database.require_room(lambda: self._used() + len(data))
        with file_errors(self.path(name)), self._at(name, lambda at: at.open("ab", 0)) as file:
            rest = memoryview(data)
            while rest:
                rest = rest[file.write(rest) :]
            if durable or file.tell() % SYNC_BYTES < len(data):
                sync_file(file.fileno())

    def overwrite_start(self, name: str, data: bytes) -> None:
        """Replace the first bytes of the existing file *name* with *data*, without a sync."""
        with file_errors(self.path(name)), self._at(name, lambda at: at.open("r+b")) as file:
            file.write(data)

    def rename(self, name: str, to: str) -> None:
        """Sync the file *name*, rename it to *to*, and make the rename durable."""
        with file_errors(self.path(name)):
            self._at(name, sync)
            self.move_foreign_aside(to)
            self._at(name, lambda at: at.replace(self.path(to)))
            self._at(".", sync)

    def remove(self, name: str) -> None:
        """Remove the file *name* if it exists."""
        with file_errors(self.path(name)):
            self.move_foreign_aside(name)
            try:
                self._at(name, Path.unlink)
            except (FileNotFoundError, NotADirectoryError):
                return
            self._at(".", sync)

    def remove_sent(self) -> None:
        """Remove the snapshots that an earlier process made for its peers and for backups."""
        for name in filter(self.exists, (OUTGOING, BACKUP)):
            self.remove(name)

    def move_foreign_aside(self, name: str) -> None:
        """Rename whatever has the name *name*, unless a node wrote it there."""
        magic = STAGED_MAGIC if name in (INCOMING, PART) else MAGIC
        with file_errors(self.path(name)), suppress(FileNotFoundError, NotADirectoryError):
            self._at(name, lambda at: _move_aside(at) if _is_foreign(at, magic) else None)

    def _at(self, name: str, call: Callable[[Path], T]) -> T:
        """Apply *call* to the path of *name*, and wait while the directory cannot be reached."""
        return self._database.retrying(lambda: call(self.path(name)))

    def _used(self) -> int:
        return sum(map(self.size, NAMES))


def _make_folder(folder: Path) -> bool:
    """Create *folder* unless it exists, and return whether it is new."""
    if folder.is_file():
        _move_aside(folder)
    if folder.is_dir():
        return False
    folder.mkdir(exist_ok=True)
    return True


def _move_aside(path: Path) -> None:
    moved = path.rename(f"{path}.found-{secrets.token_hex(4)}")
    logger.warning("renamed %s to %s, because the node needs that name", path, moved.name)


def _is_foreign(path: Path, magic: bytes) -> bool:
    """Return whether *path* is not a regular file that starts with *magic*.

    A crash can cut the node's own file short, or leave zeros in place of its contents.
    """
    if not stat.S_ISREG(path.lstat().st_mode):
        return True
    try:
        with path.open("rb") as file:
            start = file.read(len(magic))
            if start == magic or not magic.startswith(start.rstrip(b"\0")):
                return start != magic
            return any(file.read(SYNC_BYTES))
    except PermissionError:
        return True
