"""Ranges of keys, in the order of their bytes: what a command may be judged by, besides keys."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from huffleraft.codec.keys import CLIENTS_END, key_bytes

if TYPE_CHECKING:
    from huffleraft.ports import Row

FIRST: Final = b"\0"
"""The least key; a shorter one is a machine's own."""


class Range(NamedTuple):
    """The keys from *first* on and below *end*, all of which begin with *prefix*."""

    first: bytes
    end: bytes = CLIENTS_END
    prefix: str = ""

    @classmethod
    def of_key(cls, key: str) -> Range:
        """*key* alone."""
        first = key_bytes(key)
        return cls(first, first + b"\0", key)

    @classmethod
    def of_prefix(cls, prefix: str) -> Range:
        """All keys that begin with *prefix*."""
        first = key_bytes(prefix)
        return cls(first or FIRST, first + CLIENTS_END, prefix)

    @classmethod
    def between(cls, first: bytes, end: bytes = b"") -> Range:
        """The clients' keys from *first* on and below *end*; without one, to the last."""
        end = min(end, CLIENTS_END) if end else CLIENTS_END
        return cls(first or FIRST, end, _common_prefix(first, end))

    def holds(self, key: str) -> bool:
        """Whether *key* is one of them."""
        return key.startswith(self.prefix) and self.first <= key_bytes(key) < self.end


class RangePage(NamedTuple):
    """The rows at the start of a range, in order.  It may be empty although more rows follow."""

    rows: list[tuple[str, Row]]
    rest: Range | None
    """The part of the range that this page does not cover, or None if it covers all of it."""


def _common_prefix(first: bytes, end: bytes) -> str:
    """What all keys from *first* on and below *end* begin with, as far as it is text."""
    size = min(len(first), len(end))
    differing = int.from_bytes(first[:size]) ^ int.from_bytes(end[:size])
    size -= (differing.bit_length() + 7) // 8
    if size < len(first) and len(end) == size + 1 and end[size] == first[size] + 1:
        size += 1
    try:
        return first[:size].decode()
    except UnicodeDecodeError as error:
        return first[: error.start].decode()
