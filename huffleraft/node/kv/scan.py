"""Read a page or a range of keys by merging the rows on disk with newer rows in memory.

The disk has the rows as of the last flush. Later changes, including deletions, are in the memtable
and take precedence. If a read from disk stops before the end of the range, the page must end at the
last row that was read. Otherwise the page could skip keys on disk that have not been read yet.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.core.types import LogIndex
from huffleraft.node.codec.keys import OWN
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.key_rows import decode_row, plain, without_value
from huffleraft.node.kv.queries import (
    PAGE_BYTES_MAX,
    SELECTED_BYTES_MAX,
    Listed,
    Page,
    Scan,
)
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.row_reader import RowReader
from huffleraft.node.ports import Row, Scanned

SCANNED_ROWS: Final = 1_000
"""How many rows to read from disk at a time during a long scan."""

TOO_LARGE: Final = (
    f"the range has over {SELECTED_BYTES_MAX >> 20} MiB of keys and values; use smaller ranges"
)

_KEY_BYTES: Final = 100
"""The estimated overhead in bytes of each key in a range, in addition to its name and value."""


def first_key(scan: Scan) -> str:
    """Return the smallest key that can be in the page.

    The smallest string that sorts after `scan.after` is that string followed by a NUL.
    """
    return max(scan.prefix, scan.after + "\x00")


def is_in_range(scan: Scan, key: str) -> bool:
    """Return whether *key* belongs in the requested page or in a later page of the same scan."""
    return key.startswith(scan.prefix) and key > scan.after and not key.startswith(OWN)


def merged_page(
    scan: Scan, disk: Scanned, changed: Mapping[str, Row | None], applied: LogIndex
) -> Page:
    """Build the page of keys that *scan* requests.

    - *disk*: the rows read from disk, starting at `first_key`.
    - *changed*: the unflushed changes to the scanned keys. None marks a deleted key.
    - *applied*: the index of the last applied log entry.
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
    """Read every key in the range *keys*. Return None if the data exceeds SELECTED_BYTES_MAX.

    *with_value* says how many keys, counted from the start, are returned with their values. None
    means all keys.

    The range is read page by page, and the state may change between pages. The caller must
    therefore merge the latest changes into the result.
    """
    found: dict[str, KeyValue] = {}
    size = 0
    rest: Range | None = keys
    while rest is not None:
        rows, rest = await reader.page(rest)
        for key, row in rows:
            has_value = with_value is None or len(found) < with_value
            found[key] = one = KeyValue.of(key, decode_row(row), value=has_value)
            size += _estimate_size(one)
        if size > SELECTED_BYTES_MAX:
            return None
    return found


def _estimate_size(found: KeyValue) -> int:
    return _KEY_BYTES + len(found.key) + len(found.value or b"")


def merge_changes(
    disk: Mapping[str, KeyValue], changed: Mapping[str, Row | None], *, values: bool
) -> list[KeyValue]:
    """Apply the unflushed rows in *changed* to the keys read from *disk*, and sort the result."""
    newer = {
        key: None if row is None else KeyValue.of(key, decode_row(row), value=values)
        for key, row in changed.items()
    }
    return [one for _, one in sorted({**disk, **newer}.items()) if one is not None]
