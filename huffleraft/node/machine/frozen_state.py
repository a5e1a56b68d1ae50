"""Hash a node's state as of one log index, so that nodes can compare their states.

The state is first frozen, and then hashed one slice of keys at a time. Freezing copies only the
changes that are not on disk yet. It needs no flush, and the node keeps applying entries while a
slice is read. The disk is read in small pages, so that a log write waits for one page at most.

The state consists of named parts, each with its own hash. Two nodes compare only the parts that
both have. If you change how a part is stored or hashed, you must therefore give it a new name.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from hashlib import sha256
from typing import Final, NamedTuple

from anyio.lowlevel import checkpoint
from msgspec.msgpack import encode

from huffleraft.core.types import LogIndex
from huffleraft.node.codec.keys import CLIENTS_END, OWN, key_bytes, key_text
from huffleraft.node.machine.removed_members import MEMBERS_KEY
from huffleraft.node.ports import Row, Rows, SessionRow

SLICE_ROWS: Final = 512
SLICE_BYTES: Final = 512 << 10
"""A slice of keys ends at SLICE_ROWS stored rows or at SLICE_BYTES bytes of values.

All nodes hash a slice at the same time and at full speed, so a large slice would delay clients.
"""

_SKIPPED_SLICES_MAX: Final = 64
"""A slice that holds only new rows is not hashed, and can be this many times as large."""

PAGE_ROWS: Final = 128
PAGE_BYTES: Final = 256 << 10
"""Other tasks get to run each time PAGE_ROWS rows or PAGE_BYTES bytes are read or hashed."""

_MEMBERS: Final = "members"
_SESSIONS: Final = "sessions"


class Slice(NamedTuple):
    """The next range of keys in a comparison of the whole state."""

    end: bytes | None
    """The first key after the slice, or None if this is the last slice."""
    is_skipped: bool
    """Whether the slice is left to the next comparison, because it is full of new rows."""


async def find_slice(rows: Rows, first: bytes, is_new: Callable[[Row], bool]) -> Slice:
    """Return the slice that starts at *first*.

    *is_new* returns whether a row was created after the comparison began. Long runs of such rows
    are skipped. Otherwise, a comparison would never get past keys that are appended faster than it
    reads them, such as those of the history.
    """
    full_slices = count = size = 0
    all_new = True
    async with aclosing(_read_pages(rows, first, None)) as pages:
        async for page in pages:
            for key, row in page:
                if count >= SLICE_ROWS or size >= SLICE_BYTES:
                    full_slices, count, size = full_slices + 1, 0, 0
                still_new = all_new and is_new(row)
                if full_slices >= (_SKIPPED_SLICES_MAX if still_new else 1):
                    return Slice(key, all_new)
                count, size, all_new = count + 1, size + len(row.value), still_new
    return Slice(None, all_new and full_slices > 0)


async def _read_pages(
    rows: Rows, first: bytes, end: bytes | None
) -> AsyncGenerator[list[tuple[bytes, Row]]]:
    """Yield pages of the stored rows from *first* up to *end*, including internal rows."""
    for prefix in ("", OWN) if first < CLIENTS_END else (OWN,):
        ended = False
        while not ended:
            found = await rows.scan(
                prefix, key_text(first), rows_max=PAGE_ROWS, bytes_max=PAGE_BYTES
            )
            page = [(key_bytes(key), row) for key, row in found.rows]
            if page:
                if end is not None and page[-1][0] >= end:
                    yield [(key, row) for key, row in page if key < end]
                    return
                yield page
                first = page[-1][0] + b"\0"
            ended = found.ended


@dataclass(frozen=True, slots=True, kw_only=True)
class FrozenState:
    """A view of the state at one log index. It stays valid until a flush or a restore begins."""

    stored: Rows
    unflushed: Mapping[str, Row | None]
    is_valid: Callable[[], bool]
    """Returns False once the disk may contain changes that are newer than this view."""
    row_parts: Mapping[str, str]
    """Maps a key prefix to the name of the state part that the rows with that prefix belong to.

    The first matching prefix wins. A row that matches no prefix is not hashed.
    """
    comparable_row: Callable[[str, Row], Row]
    """Given a key and its row, returns the row to hash."""
    sessions: Sequence[tuple[LogIndex, SessionRow]]
    compares_answers: bool
    memory_parts: Mapping[str, bytes]

    async def hash_rows(self, first: bytes, end: bytes | None) -> dict[str, bytes] | None:
        """Hash the rows from *first* up to *end*, and return one hash for each part.

        Return None if the view is no longer valid. A part's hash is the sum of the hashes of its
        rows, so it does not depend on which rows have been flushed.
        """
        sums = dict.fromkeys((_MEMBERS, *self.row_parts.values()), 0)

        def add(key: str, stored_key: bytes, row: Row) -> None:
            if (part := self._find_part(key)) is not None:
                data = encode((stored_key, *self.comparable_row(key, row)))
                sums[part] += int.from_bytes(sha256(data).digest())

        async for page in _read_pages(self.stored, first, end):
            for stored_key, row in page:
                if (key := key_text(stored_key)) not in self.unflushed:
                    add(key, stored_key, row)
        if not self.is_valid():
            return None
        pacer = _Pacer()
        for key, changed in self.unflushed.items():
            stored_key, size = key_bytes(key), 0
            if changed is not None and first <= stored_key and (end is None or stored_key < end):
                add(key, stored_key, changed)
                size = len(changed.value)
            await pacer.count(size)
        return {part: (total % 2**256).to_bytes(32) for part, total in sums.items()}

    def _find_part(self, key: str) -> str | None:
        if key == MEMBERS_KEY:
            return _MEMBERS
        for prefix, part in self.row_parts.items():
            if key.startswith(prefix):
                return part
        return None

    async def hash_memory(self) -> dict[str, bytes]:
        """Return the hashes of the sessions and of each of `memory_parts`, by part name."""
        pacer, sessions = _Pacer(), sha256()
        for session, row in self.sessions:
            answer = row.result if self.compares_answers else b""
            sessions.update(encode((session, row.sequence, row.used_index, answer)))
            await pacer.count(len(answer))
        hashes = {_SESSIONS: sessions.digest()}
        for part, data in self.memory_parts.items():
            hashes[part] = sha256(data).digest()
            await pacer.count(len(data))
        return hashes


class _Pacer:
    """Lets other tasks run after each page of work."""

    def __init__(self) -> None:
        self._rows = self._bytes = 0

    async def count(self, size: int) -> None:
        """Count one row of *size* bytes, and yield to the event loop if that completes a page."""
        self._rows += 1
        self._bytes += size
        if self._rows >= PAGE_ROWS or self._bytes >= PAGE_BYTES:
            self._rows = self._bytes = 0
            await checkpoint()
