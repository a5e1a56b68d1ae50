"""The bytes of a file, as immutable pages that copies can share."""

from __future__ import annotations

from typing import Final, TypeVar

PAGE: Final = 4096
SECTOR: Final = 512
ZEROS: Final = bytes(PAGE)
PAGE_COST: Final = PAGE + 384
"""The memory that a page takes, with its entries in the tables that refer to it."""

_Value = TypeVar("_Value")


def pages_in(size: int) -> int:
    """Return the number of pages that *size* bytes take."""
    return -(-size // PAGE)


def within(table: dict[int, _Value], first: int, stop: int) -> list[int]:
    """Return the keys from *first* up to *stop*, in time bounded by the range and by the table."""
    if stop - first < len(table):
        return [key for key in range(first, stop) if key in table]
    return [key for key in table if first <= key < stop]


def discard_range(table: dict[int, _Value], first: int, stop: int) -> None:
    """Remove the keys from *first* up to *stop*."""
    before = len(table)
    for key in within(table, first, stop):
        del table[key]
    if len(table) * 2 < before:  # A dict does not give memory back when keys are removed.
        rest = dict(table)
        table.clear()
        table.update(rest)


class Content:
    """A size and the pages that are not all zeros. Every byte past the size is zero."""

    __slots__ = ("pages", "size")

    def __init__(self, pages: dict[int, bytes] | None = None, size: int = 0) -> None:
        self.pages = pages or {}
        self.size = size

    def copy(self) -> Content:
        """Return a copy that shares the pages."""
        return Content(dict(self.pages), self.size)

    def page(self, index: int) -> bytes:
        """Return the page at *index*."""
        return self.pages.get(index, ZEROS)

    def put(self, index: int, page: bytes) -> None:
        """Replace the page at *index*."""
        if page == ZEROS:
            self.pages.pop(index, None)
        else:
            self.pages[index] = page

    def read(self, offset: int, size: int) -> bytes:
        """Return up to *size* bytes from *offset*."""
        end = min(offset + size, self.size)
        if end <= offset:
            return b""
        first, start = divmod(offset, PAGE)
        data = b"".join([self.pages.get(index, ZEROS) for index in range(first, pages_in(end))])
        return data[start : start + end - offset]

    def zero(self, start: int, end: int) -> None:
        """Set the bytes from *start* up to *end* to zero."""
        discard_range(self.pages, pages_in(start), end // PAGE)
        for index in {start // PAGE, end // PAGE}:
            low, high = max(start - index * PAGE, 0), min(end - index * PAGE, PAGE)
            if low < high and (page := self.pages.get(index)):
                self.put(index, page[:low] + ZEROS[low:high] + page[high:])

    def resize(self, size: int) -> None:
        """Cut the content off at *size*, or extend it with zeros."""
        if size < self.size:
            self.zero(size, pages_in(self.size) * PAGE)
        self.size = size

    def share(self, other: Content, index: int) -> None:
        """Use the page of *other* at *index* if it is equal, so that it takes memory only once."""
        if (page := other.pages.get(index)) and page == self.pages.get(index):
            self.pages[index] = page
