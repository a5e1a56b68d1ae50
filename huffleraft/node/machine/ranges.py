"""Ranges of keys, ordered by their bytes, for commands that read many keys at once."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from huffleraft.node.codec.keys import CLIENTS_END, key_bytes

if TYPE_CHECKING:
    from huffleraft.node.ports import Row

FIRST: Final = b"\0"
"""The smallest key that a client can use. The empty key is reserved for the state machine."""


class Range(NamedTuple):
    """The keys that start with *prefix*, from *first* (inclusive) to *end* (exclusive)."""

    first: bytes
    end: bytes = CLIENTS_END
    prefix: str = ""

    @classmethod
    def of_key(cls, key: str) -> Range:
        """Return the range that contains only *key*."""
        first = key_bytes(key)
        return cls(first, first + b"\0", key)

    @classmethod
    def of_prefix(cls, prefix: str) -> Range:
        """Return the range of all keys that start with *prefix*."""
        first = key_bytes(prefix)
        return cls(first or FIRST, first + CLIENTS_END, prefix)

    @classmethod
    def between(cls, first: bytes, end: bytes = b"") -> Range:
        """Return the range of client keys from *first* up to but excluding *end*.

        If *end* is empty, the range includes all client keys from *first* on.
        """
        end = min(end, CLIENTS_END) if end else CLIENTS_END
        return cls(first or FIRST, end, _common_prefix(first, end))

    def holds(self, key: str) -> bool:
        """Return whether *key* is in this range."""
        return key.startswith(self.prefix) and self.first <= key_bytes(key) < self.end


class RangePage(NamedTuple):
    """The first rows of a range, in key order. A page can be empty even if more rows follow."""

    rows: list[tuple[str, Row]]
    rest: Range | None
    """The part of the range that this page does not cover, or None if it covers all of it."""


def _common_prefix(first: bytes, end: bytes) -> str:
    """Return the text prefix that all keys from *first* up to *end* have in common."""
    size = min(len(first), len(end))
    differing = int.from_bytes(first[:size]) ^ int.from_bytes(end[:size])
    size -= (differing.bit_length() + 7) // 8
    if size < len(first) and len(end) == size + 1 and end[size] == first[size] + 1:
        size += 1
    try:
        return first[:size].decode()
    except UnicodeDecodeError as error:
        return first[: error.start].decode()
