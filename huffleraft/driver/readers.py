"""Reads a snapshot for an upload, from memory or from a file."""

from __future__ import annotations

from functools import partial

from huffleraft.driver.disk import SnapshotFile
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.file_store import FileStore
from huffleraft.driver.snapshot_tasks import ReadSnapshot


class MemoryReader:
    """A snapshot in memory."""

    name = failure = None

    def __init__(self, data: bytes) -> None:
        self._data, self.size = data, len(data)

    def prefetch(self, offset: int, size: int) -> None:
        """Do nothing, because all the data is available."""

    def read(self, offset: int, size: int) -> bytes:
        """Return up to *size* bytes from *offset* on."""
        return self._data[offset : offset + size]


class FileReader:
    """A few blocks of *file*. Each is checked first, so damage never spreads to a peer."""

    def __init__(self, file: SnapshotFile, store: FileStore) -> None:
        self._file, self._store = file, store
        self.name, self.size = file.name, file.size
        self.failure: tuple[float, str] | None = None
        """When and why a read first failed."""
        self._blocks: dict[int, bytes] = {}
        self._requested: set[int] = set()

    def prefetch(self, offset: int, size: int) -> None:
        """Request the blocks of a range and the one after it, and forget all others."""
        file = self._file
        end = min((offset + size) // file.block_size + 2, len(file.checksums))
        wanted = range(offset // file.block_size, end)
        self._blocks = {number: data for number, data in self._blocks.items() if number in wanted}
        for number in wanted:
            if not (number in self._blocks or number in self._requested or self.failure):
                self._requested.add(number)
                start = number * file.block_size
                task = ReadSnapshot(file.name, start, min(file.block_size, file.size - start))
                self._store.start(task, partial(self._arrived, number))

    def read(self, offset: int, size: int) -> bytes:
        """Return up to *size* bytes from *offset* on, or none if their block has not arrived."""
        number, start = divmod(offset, self._file.block_size)
        return self._blocks.get(number, b"")[start : start + size]

    def _arrived(self, number: int, data: bytes, error: str | None, now: float) -> None:
        self._requested.remove(number)
        if error is None:
            try:
                self._file.check_block(number, data)
                self._blocks[number] = data
            except DecodeError as damage:
                error = str(damage)
        if error is not None:
            self.failure = self.failure or (now, error)
