"""A snapshot file that is being written, and the checksums of what has gone into it."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from hashlib import sha256
from zlib import crc32

from huffleraft.driver.disk import SnapshotFile

BLOCK_SIZE = 1 << 20
"""How many bytes of a new file each checksum covers. A file is read one block at a time."""


class Draft:
    """The size, the checksums and the hash of the file *name* so far."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.size = 0
        self.is_abandoned = False
        """Set this to make a write that is in flight fail at its next block."""
        self._block_size = BLOCK_SIZE
        self._checksums: list[int] = []
        self._hash = sha256()

    @classmethod
    def describing(cls, name: str, data: bytes) -> SnapshotFile:
        """Return the description that the file *name* has once it holds *data*."""
        draft = cls(name)
        deque(draft.add(data), maxlen=0)
        return draft.finished()

    def add(self, data: bytes) -> Iterator[bytes]:
        """Count *data* as written, and yield it in parts of at most one block."""
        rest = memoryview(data).cast("B")
        while rest:
            if self.is_abandoned:
                raise InterruptedError("the snapshot is no longer needed")
            used = self.size % self._block_size
            part, rest = rest[: self._block_size - used], rest[self._block_size - used :]
            self._checksums.append(crc32(part, self._checksums.pop() if used else 0))
            self._hash.update(part)
            self.size += len(part)
            yield bytes(part)

    def finished(self) -> SnapshotFile:
        """Return the description of the file that goes into the journal."""
        checksums, digest = tuple(self._checksums), self._hash.digest()
        return SnapshotFile(self.name, self.size, self._block_size, checksums, digest)


class Chunks:
    """The data of one write to *draft*. The host iterates over it once, in any thread."""

    def __init__(self, draft: Draft, source: Iterable[bytes]) -> None:
        self._draft = draft
        self._source: Iterable[bytes] | None = source
        self._has_begun = self.is_exhausted = False

    def __iter__(self) -> Iterator[bytes]:
        if (source := self._source) is None or self._has_begun:
            raise ValueError("the chunks of a WriteSnapshot can be read only once")
        self._has_begun = True
        try:
            # Iterating over a file yields its lines, which may be of any length.
            read = getattr(source, "read", None)
            for data in iter(partial(read, BLOCK_SIZE), b"") if read else source:
                yield from self._draft.add(data)
            self.is_exhausted = True
        finally:
            self.close()

    def close(self) -> None:
        """Close the source, unless that has been done. The host must not be iterating."""
        source, self._source = self._source, None
        close(source)


def check_source(data: object) -> None:
    """Raise TypeError unless *data* is bytes, or could be an iterable of bytes."""
    if isinstance(data, str | bytearray | memoryview) or not isinstance(data, Iterable):
        raise TypeError(
            f"a snapshot must be bytes or an iterable of bytes, not {type(data).__name__}"
        )


def close(source: object) -> None:
    """Call the `close` method of *source*, if it has one. Nothing depends on the outcome."""
    if method := getattr(source, "close", None):
        with suppress(Exception):
            method()
