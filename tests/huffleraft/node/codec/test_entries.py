"""Batches of entries as bytes."""

from __future__ import annotations

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.core.log import Entry
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.entries import ENTRIES_MAX, pack_entries, unpack_batch
from huffleraft.node.codec.fields import NUMBER_MAX
from tests.huffleraft.node.codec.strategies import batches


@given(batches(7, 1, NUMBER_MAX), st.integers(0, NUMBER_MAX))
def test_a_batch_survives_packing(entries: tuple[Entry, ...], committed: int) -> None:
    assert unpack_batch(7, pack_entries(entries, committed)) == (entries, committed)


def test_a_stored_batch_of_version_9_keeps_its_commit_index() -> None:
    stored, entries = bytes.fromhex("82a16306a165919204c40178"), (Entry(4, 7, b"x"),)
    assert (unpack_batch(7, stored), pack_entries(entries, 6)) == ((entries, 6), stored)


@given(st.binary(max_size=100))
def test_random_bytes_raise_frame_invalid_or_are_a_batch(blob: bytes) -> None:
    with suppress(FrameInvalid):
        batch = unpack_batch(1, blob)
        assert unpack_batch(1, pack_entries(*batch)) == batch


@pytest.mark.long
def test_a_batch_may_hold_so_many_entries_and_no_more() -> None:
    entries = tuple(Entry(1, 1 + i, b"") for i in range(ENTRIES_MAX))
    assert unpack_batch(1, pack_entries(entries)) == (entries, 0)
    more = (*entries, Entry(1, ENTRIES_MAX + 1, b""))
    with pytest.raises(FrameInvalid, match="of length <= 65536"):
        unpack_batch(1, pack_entries(more))


def test_an_entry_of_term_zero_cannot_be() -> None:
    with pytest.raises(FrameInvalid, match="entry 5 has term 0"):
        unpack_batch(5, pack_entries((Entry(0, 5, None),)))
