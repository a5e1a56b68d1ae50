"""A page of keys, or a whole range, merged from the rows on the disk and the newer ones in memory.

The disk's rows are as last flushed.  What was changed since, deletions included, is in the
memtable, and wins.  Where the disk has more rows than were read, nothing is known beyond the last
of them, so the page ends there.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.codec.keys import OWN
from huffleraft.core.types import LogIndex
from huffleraft.kv.changes import KeyValue
from huffleraft.kv.key_rows import plain, state_of, without_value
from huffleraft.kv.queries import (
    PAGE_BYTES_MAX,
    SELECTED_BYTES_MAX,
    Listed,
    Page,
    Scan,
)
from huffleraft.machine.ranges import Range
from huffleraft.machine.row_reader import RowReader
from huffleraft.ports import Row, Scanned

SCANNED_ROWS: Final = 1_000
"""Rows that are read of the disk at a time, where all of many are wanted."""

TOO_LARGE: Final = (
    f"the range has more than {SELECTED_BYTES_MAX >> 20} MiB of keys and values; read it in parts"
)

_KEY_BYTES: Final = 100
"""What a key counts for besides its text."""


def first_key(scan: Scan) -> str:
    """The least text that may be a key of the page: next to a text comes itself with a NUL."""
    return max(scan.prefix, scan.after + "\x00")


def is_in_range(scan: Scan, key: str) -> bool:
    """Whether *key* is one of those that the page, or one behind it, holds."""
    return key.startswith(scan.prefix) and key > scan.after and not key.startswith(OWN)


def merged_page(
    scan: Scan, disk: Scanned, changed: Mapping[str, Row | None], applied: LogIndex
) -> Page:
    """The page that *scan* asks for, at index *applied*.

    - *disk*: the rows on the disk from `first_key` on.
    - *changed*: what was changed of the keys asked for and is not on the disk; None was deleted.
    """
    horizon = None if disk.ended else disk.rows[-1][0]
    known = {key: row for key, row in changed.items() if horizon is None or key <= horizon}
    present = [
        (key, Row(*plain(row if scan.values else without_value(row))))
        for key, row in sorted({**dict(disk.rows), **known}.items())
        if row is not None
    ]
    taken = Scanned.of(present, rows_max=scan.limit, bytes_max=PAGE_BYTES_MAX)
    keys = tuple(
        Listed(key, row.version, row.changed_index, row.value if scan.values else None)
        for key, row in taken.rows
    )
    return Page(keys, horizon if taken.ended else keys[-1].key, applied)


async def read_range(
    reader: RowReader, keys: Range, with_value: int | None
) -> dict[str, KeyValue] | None:
    """Read all of *keys*, the first *with_value* with their values; None if they are too large.

    The pages may be of different states, so the caller has to merge the latest changes in.
    """
    found: dict[str, KeyValue] = {}
    size = 0
    rest: Range | None = keys
    while rest is not None:
        rows, rest = await reader.page(rest)
        for key, row in rows:
            has_value = with_value is None or len(found) < with_value
            found[key] = one = KeyValue.of(key, state_of(row), value=has_value)
            size += _size_of(one)
        if size > SELECTED_BYTES_MAX:
            return None
    return found


def _size_of(found: KeyValue) -> int:
    return _KEY_BYTES + len(found.key) + len(found.value or b"")


def merged(
    disk: Mapping[str, KeyValue], changed: Mapping[str, Row | None], *, values: bool
) -> list[KeyValue]:
    """What was on the *disk*, with what was *changed* since, in order."""
    newer = {
        key: None if row is None else KeyValue.of(key, state_of(row), value=values)
        for key, row in changed.items()
    }
    return [one for _, one in sorted({**disk, **newer}.items()) if one is not None]
