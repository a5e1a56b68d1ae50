"""A snapshot file is accepted only if it has exactly the bytes that were written."""

from __future__ import annotations

import tracemalloc
from collections.abc import Sequence
from hashlib import sha256
from io import BytesIO

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.errors import SnapshotDamaged
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.store.snapshots.format import (
    PAGE_BYTES,
    CopyWriter,
    Page,
    RowsPage,
    SessionsPage,
    page_of_rows,
    read_pages,
)
from huffleraft.node.store.snapshots.memory import write_copy

ROWS = RowsPage([(b"a", b"1", 1, 7), (b"b", b"", 2, 9)])
MORE_ROWS = RowsPage([(b"c", b"3", 1, 8)])
SESSIONS = SessionsPage([(2, 1, 9, b"answer"), (4, 0, 4, b"")])
PAGES = (ROWS, MORE_ROWS, SESSIONS)

keys = st.binary(min_size=1, max_size=4).filter(lambda key: key.isascii())
numbers = st.integers(0, 50)
rows = st.dictionaries(keys, st.tuples(st.binary(max_size=9), numbers, numbers), max_size=9)
sessions = st.dictionaries(st.integers(1, 50), st.tuples(numbers, numbers, st.binary(max_size=9)))


def read(copy: SnapshotCopy, data: bytes) -> list[Page]:
    return list(read_pages(BytesIO(data), copy))


def announced(copy: SnapshotCopy, data: bytes) -> SnapshotCopy:
    """Return the size and digest that a sender would announce for *data*."""
    return SnapshotCopy(copy.index, len(data), sha256(data).digest())


@given(rows, sessions)
def test_written_pages_are_read_back_unchanged(
    rows: dict[bytes, tuple[bytes, int, int]], sessions: dict[int, tuple[int, int, bytes]]
) -> None:
    rows_page = RowsPage(sorted((key, *rest) for key, rest in rows.items()))
    sessions_page = SessionsPage(sorted((id_, *rest) for id_, rest in sessions.items()))
    copy, data = write_copy((rows_page, sessions_page), 50)
    assert (copy.size, copy.digest) == (len(data), sha256(data).digest())
    pages: list[Page] = [page for page in (rows_page, sessions_page) if page.records]
    assert read(copy, data) == pages


def test_every_flipped_bit_is_refused() -> None:
    copy, data = write_copy(PAGES, 9)
    for offset in range(len(data)):
        for bit in range(8):
            wrong = bytearray(data)
            wrong[offset] ^= 1 << bit
            with pytest.raises(SnapshotDamaged):
                read(copy, bytes(wrong))
            # All but the header has a checksum, so even a digest of the damaged bytes is refused.
            with pytest.raises(SnapshotDamaged):
                read(announced(copy, bytes(wrong)), bytes(wrong))


def test_a_truncated_or_extended_snapshot_is_refused() -> None:
    copy, data = write_copy(PAGES, 9)
    for size in range(len(data)):
        with pytest.raises(SnapshotDamaged):
            read(copy, data[:size])
        with pytest.raises(SnapshotDamaged):
            read(announced(copy, data[:size]), data[:size])
    with pytest.raises(SnapshotDamaged, match="it has extra data"):
        read(copy, data + b"\0")
    with pytest.raises(SnapshotDamaged, match="it ends at byte"):
        read(announced(copy, data + b"\0"), data + b"\0")


def test_a_snapshot_of_another_index_is_refused() -> None:
    copy, data = write_copy(PAGES, 9)
    with pytest.raises(SnapshotDamaged, match="its index is 9, but 10 was expected"):
        read(SnapshotCopy(10, copy.size, copy.digest), data)


def test_another_snapshot_of_the_same_size_is_refused() -> None:
    copy, _ = write_copy(PAGES, 9)
    other, data = write_copy((RowsPage([(b"a", b"2", 1, 7), (b"b", b"", 2, 9)]), *PAGES[1:]), 9)
    assert other.size == copy.size
    with pytest.raises(SnapshotDamaged, match="its hash does not match"):
        read(copy, data)


@pytest.mark.parametrize(
    "pages, message",
    [
        ((MORE_ROWS, ROWS), "keys are not in ascending order"),
        ((ROWS, ROWS), "keys are not in ascending order"),
        ((SESSIONS, ROWS), "rows after sessions"),
        ((SESSIONS, SESSIONS), "ids are not in ascending order"),
        ((RowsPage([(b"", b"", 1, 1), (b"", b"", 1, 1)]),), "keys are not in ascending order"),
        ((RowsPage([(b"\xfe", b"", 1, 1)]),), "can't decode"),
        ((RowsPage([(b"a\xc3", b"", 1, 1), (b"\xa9", b"", 1, 1)]),), "can't decode"),
        ((RowsPage([(b"a", b"", 1, 10)]),), "has index 10, after the snapshot's 9"),
        ((SessionsPage([(1, 1, 10, b"")]),), "has index 10, after the snapshot's 9"),
        ((SessionsPage([(-1, 1, 1, b"")]),), "Expected `int` >= 0"),
    ],
)
def test_pages_with_valid_checksums_but_invalid_contents_are_refused(
    pages: Sequence[Page], message: str
) -> None:
    copy, data = write_copy(pages, 9)
    with pytest.raises(SnapshotDamaged, match=message):
        read(copy, data)


def test_pages_that_were_lost_moved_or_repeated_are_refused() -> None:
    writer = CopyWriter(9)
    head = writer.begin()
    first, second, third = writer.page(ROWS), writer.page(MORE_ROWS), writer.page(SESSIONS)
    end, copy = writer.end()
    for parts in (
        (head, second, third, end),
        (head, first, third, end),
        (head, first, second, end),
        (head, first, first, second, third, end),
        (head, second, first, third, end),
        (head, end),
    ):
        data = b"".join(parts)
        with pytest.raises(SnapshotDamaged, match="does not match its checksum"):
            read(announced(copy, data), data)


def test_a_length_is_checked_before_memory_is_allocated_for_it() -> None:
    copy, data = write_copy(PAGES, 9)
    wrong = bytearray(data)
    wrong[29:33] = b"\xff\xff\xff\xf0"
    for size in (len(data), 1 << 40):
        tracemalloc.start()
        with pytest.raises(SnapshotDamaged, match="claims 4294967280 bytes"):
            read(SnapshotCopy(9, size, copy.digest), bytes(wrong))
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        assert peak < 1 << 20


def test_pages_are_filled_and_hold_at_least_one_record() -> None:
    rows = [(b"%04d" % i, bytes(size), 1, 1) for i, size in enumerate((10, PAGE_BYTES, 9, 9))]
    left = iter(rows)
    assert [len(page_of_rows(left).records) for _ in range(3)] == [2, 2, 0]


def test_a_row_may_be_far_larger_than_a_value() -> None:
    """One row of the history has all the changes of a transaction."""
    pages = [RowsPage([(b"\xffh", bytes(9 << 20), 1, 1)])]
    copy, data = write_copy(pages, 1)
    assert list(read_pages(BytesIO(data), copy)) == pages
