"""A bounded cache of rows that are already on disk. Rows are evicted in first-in, first-out order.

The cache also remembers which keys do not exist. Many reads look up a missing key, and so do most
writes that create a key. On disk, such a lookup costs as much as reading a row.

Unlike in an LRU cache, reading a row does not delay its eviction. A popular row is therefore
evicted and has to be fetched again, but only once in tens of thousands of reads. That is cheaper
than tracking every read.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from itertools import islice
from typing import Final, Literal, TypeAlias

from huffleraft.node.ports import Row


class _Unknown(Enum):
    UNKNOWN = "unknown"


UNKNOWN: Final = _Unknown.UNKNOWN
"""Marks a key that is not in memory. In contrast, None marks a key known not to exist."""

Known: TypeAlias = Row | Literal[_Unknown.UNKNOWN] | None


def size_of(rows: Mapping[str, Row | None]) -> int:
    """Return the total length of the keys and values in *rows*. Memory limits use this size."""
    return sum(map(len, rows)) + sum([len(row[0]) for row in rows.values() if row is not None])


class Cache:
    """Holds the most recently added rows, up to *rows_max* rows and about *bytes_max* bytes."""

    __slots__ = ("_bytes_max", "_rows", "_rows_max", "_size")

    def __init__(self, rows_max: int, bytes_max: int) -> None:
        self._rows: dict[str, Row | None] = {}
        self._rows_max, self._bytes_max = rows_max, bytes_max
        self._size = 0

    def get(self, key: str) -> Known:
        """Return the row of *key*, None if the key does not exist, or UNKNOWN if not cached."""
        return self._rows.get(key, UNKNOWN)

    def admit(self, rows: Mapping[str, Row | None]) -> None:
        """Add *rows* to the cache, and evict the oldest rows if it is then too large."""
        held = self._rows
        self._size += size_of(rows) - size_of({key: held.pop(key) for key in rows if key in held})
        held.update(rows)
        while len(held) > self._rows_max or self._size > self._bytes_max:
            # Evict many rows at once. Evicting them one by one would be slow, because a dict has to
            # skip all of its deleted slots each time it looks for its first key.
            oldest = list(islice(held, 1 + len(held) // 64))
            self._size -= size_of({key: held.pop(key) for key in oldest})

    def __len__(self) -> int:
        return len(self._rows)
