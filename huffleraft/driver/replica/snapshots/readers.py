"""Reads a snapshot from memory or from a file, and hashes it a block at a time."""

from __future__ import annotations

from functools import partial
from hashlib import sha256

from huffleraft.driver.disk import SnapshotFile
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.replica.snapshots.file_store import FileStore, Then
from huffleraft.driver.replica.snapshots.snapshot_tasks import ReadSnapshot


class Verifier:
    """Checks the blocks of *file* in order, and with the last one the hash of them all."""

    def __init__(self, file: SnapshotFile) -> None:
        self._file, self._hash = file, sha256()
        self.next_block = 0

    @property
    def is_done(self) -> bool:
        """Whether every block has been checked."""
        return self.next_block == len(self._file.checksums)

    def check(self, block: bytes) -> None:
        """Raise DecodeError unless *block* is the next block."""
        self._file.check_block(self.next_block, block)
        self._hash.update(block)
        self.next_block += 1
        if self.is_done and self._file.digest not in (b"", self._hash.digest()):
            raise DecodeError(f"the snapshot file {self._file.name} does not match its SHA-256")


class MemoryReader:
    """A snapshot in memory. It is hashed as it is read, so that no call takes long."""

    name = failure = None

    def __init__(self, data: bytes) -> None:
        self._data, self.size = data, len(data)
        self._hash, self._hashed = sha256(), 0

    @property
    def digest(self) -> bytes:
        """The SHA-256 of the snapshot, or ``b""`` until its last byte has been read."""
        return self._hash.digest() if self._hashed >= self.size else b""

    def prefetch(self, offset: int, size: int) -> None:
        """Do nothing, because all the data is available."""

    def read(self, offset: int, size: int) -> bytes:
        """Return up to *size* bytes from *offset* on."""
        self._hash.update(memoryview(self._data)[self._hashed : offset + size])
        self._hashed = max(self._hashed, offset + size)
        return self._data[offset : offset + size]


class FileReader:
    """A few blocks of *file*. Each is checked first, so damage never spreads to a peer."""

    def __init__(self, file: SnapshotFile, store: FileStore) -> None:
        self._file, self._store = file, store
        self.name, self.size, self.digest = file.name, file.size, file.digest
        self._verifier = Verifier(file)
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
                self._store.start(_read_block(file, number), partial(self._arrived, number))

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
                # A resumed transfer skips this. If its receiver finds another hash, it starts over.
                while block := self._blocks.get(self._verifier.next_block):
                    self._verifier.check(block)
            except DecodeError as damage:
                error = str(damage)
                self._blocks.clear()
        if error is not None:
            self.failure = self.failure or (now, error)


class FileCheck:
    """Reads all of *file*, and then calls *then*, with an error if it is lost or damaged."""

    def __init__(self, file: SnapshotFile, store: FileStore, then: Then) -> None:
        self._file, self._store, self._then = file, store, then
        self._verifier = Verifier(file)
        self.is_abandoned = False
        """Set this to end the check after the read that is in flight."""
        self._read()

    def _read(self) -> None:
        self._store.start(_read_block(self._file, self._verifier.next_block), self._arrived)

    def _arrived(self, data: bytes, error: str | None, now: float) -> None:
        if error is None and self._file.size:
            try:
                self._verifier.check(data)
            except DecodeError as damage:
                error = str(damage)
        if error is not None or self._verifier.is_done or self.is_abandoned:
            self._then(b"", error, now)
        else:
            self._read()


def _read_block(file: SnapshotFile, number: int) -> ReadSnapshot:
    start = number * file.block_size
    return ReadSnapshot(file.name, start, min(file.block_size, file.size - start))
