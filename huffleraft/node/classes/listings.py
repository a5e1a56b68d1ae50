"""List the keys of a table in order, reading from disk only as far as the caller does."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from huffleraft.node.classes.values.row_format import table_prefix
from huffleraft.node.codec.keys import key_bytes
from huffleraft.node.machine.ranges import Range, RangePage
from huffleraft.node.ports import Row

_PAGE_ROWS_MIN, _PAGE_ROWS_MAX = 16, 1_000
_ROW_BYTES: Final = 8_000
"""A page is cut short if its rows are larger than this on average."""

_LAST_CHARACTER: Final = "\U0010ffff"

_GROWTH: Final = 4
"""Each page and each read is so many times larger than the last, as a query then runs again."""


@dataclass(eq=False)
class Listing:
    """The *keys* of a range that have been read, in order, and the *rest* of that range."""

    rest: Range | None
    keys: list[str] = field(default_factory=list)
    wanted: int = 0
    """How many keys the next read must reach."""
    _page_rows: int = _PAGE_ROWS_MIN

    def want_more(self, most: int) -> None:
        """Ask for at least one more key. Unless that is needed, do not ask for more than *most*."""
        self.wanted = max(len(self.keys) + 1, min(_GROWTH * len(self.keys), most))

    @property
    def unread(self) -> Range | None:
        """The range whose first page is needed next, or None if there are enough keys."""
        return self.rest if len(self.keys) < self.wanted else None

    @property
    def page_size(self) -> tuple[int, int]:
        """The most rows and the most bytes of the next page."""
        return self._page_rows, self._page_rows * _ROW_BYTES

    def add(self, page: RangePage) -> None:
        """Take the next *page*."""
        self.keys += (key for key, _ in page.rows)
        self.rest = page.rest
        self._page_rows = min(_GROWTH * self._page_rows, _PAGE_ROWS_MAX)

    def has_reached(self, key: str) -> bool:
        """Return whether all keys of the range up to *key* have been read."""
        return self.rest is None or key_bytes(key) < self.rest.first


class Heads:
    """For each table, a key below which it has no rows.

    A scan has to step over the rows that were deleted lately. In a queue there are thousands of
    them, all before the first row.
    """

    def __init__(self) -> None:
        self._by_table: dict[str, str] = {}

    def skip_to(self, first: str) -> str:
        """Return where to begin a scan for the keys from *first* on."""
        return max(first, self._by_table.get(table_prefix(first), first))

    def learn(self, first: str, listing: Listing) -> None:
        """Take note of a *listing* from *first* on, which has all the rows that were applied."""
        if first == table_prefix(first) and (listing.keys or listing.rest is None):
            self._by_table[first] = listing.keys[0] if listing.keys else first + _LAST_CHARACTER

    def note_applied(self, rows: Mapping[str, Row | None]) -> None:
        """Take note of changed *rows*."""
        for key, row in rows.items() if self._by_table else ():
            if row is not None and key < self._by_table.get(table := table_prefix(key), key):
                self._by_table[table] = key


class LiveKeys:
    """The keys that one run of a method knows to exist, in all of its tables.

    *newer* has the rows that may have changed since the listings were read. None is a deleted row.
    """

    def __init__(self, newer: Mapping[str, Row | None]) -> None:
        self._keys = sorted(key for key, row in newer.items() if row is not None)
        self._overridden = set(newer)
        """The keys about which a listing has nothing to say."""
        self._merged: dict[Listing, int] = {}
        self._added_at: dict[str, int] = {}
        self.additions = 0
        """How many keys the method has added so far."""

    def add(self, key: str) -> None:
        """Note that the method has stored *key*. A listing may still show that it is not new."""
        if self._insert(key):
            self._added_at[key] = self.additions = self.additions + 1

    def remove(self, key: str) -> None:
        """Note that the method has deleted *key*."""
        self._overridden.add(key)
        at = bisect_left(self._keys, key)
        if self._keys[at : at + 1] == [key]:
            del self._keys[at]

    def merge(self, listing: Listing) -> None:
        """Take the keys of *listing* that are new since the last time."""
        for key in listing.keys[self._merged.get(listing, 0) :]:
            if key not in self._overridden:
                self._added_at.pop(key, None)
                self._insert(key)
        self._merged[listing] = len(listing.keys)

    def first_from(self, first: str, additions: int) -> str | None:
        """Return the first key from *first* on that existed after so many *additions*."""
        for at in range(bisect_left(self._keys, first), len(self._keys)):
            if self._added_at.get(self._keys[at], 0) <= additions:
                return self._keys[at]
        return None

    def _insert(self, key: str) -> bool:
        at = bisect_left(self._keys, key)
        if is_new := self._keys[at : at + 1] != [key]:
            self._keys.insert(at, key)
        return is_new
