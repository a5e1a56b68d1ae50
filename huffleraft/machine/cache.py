"""Rows known to be as the disk has them, so many and no more; those that came first go first.

It knows missing keys too: most first writes and many reads are of keys that are not there, and
asking the disk that again and again costs as much as asking for a row.

A read does not keep a row for longer: noting each use costs more than fetching a popular row again
once in tens of thousands.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from itertools import islice
from typing import Final, Literal, TypeAlias

from huffleraft.ports import Row


class _Unknown(Enum):
    UNKNOWN = "unknown"


UNKNOWN: Final = _Unknown.UNKNOWN
"""Not known here; None would say that the key is known to be missing."""

Known: TypeAlias = Row | Literal[_Unknown.UNKNOWN] | None


def size_of(rows: Mapping[str, Row | None]) -> int:
    """Bytes that *rows* count for: the keys' characters and the values' bytes."""
    return sum(map(len, rows)) + sum([len(row[0]) for row in rows.values() if row is not None])


class Cache:
    """The clean rows that came last, at most *rows_max* and about *bytes_max*."""

    __slots__ = ("_bytes_max", "_rows", "_rows_max", "_size")

    def __init__(self, rows_max: int, bytes_max: int) -> None:
        self._rows: dict[str, Row | None] = {}
        self._rows_max, self._bytes_max = rows_max, bytes_max
        self._size = 0

    def get(self, key: str) -> Known:
        """The row of *key*, None if it is missing, UNKNOWN if it is not held."""
        return self._rows.get(key, UNKNOWN)

    def admit(self, rows: Mapping[str, Row | None]) -> None:
        """Hold *rows*, and let go of the oldest beyond the bounds."""
        held = self._rows
        self._size += size_of(rows) - size_of({key: held.pop(key) for key in rows if key in held})
        held.update(rows)
        while len(held) > self._rows_max or self._size > self._bytes_max:
            # Many at once: a dict finds its first key by passing over all that went before it.
            oldest = list(islice(held, 1 + len(held) // 64))
            self._size -= size_of({key: held.pop(key) for key in oldest})

    def __len__(self) -> int:
        return len(self._rows)
