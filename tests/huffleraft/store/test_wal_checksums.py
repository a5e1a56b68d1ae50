"""A page's checksum is what SQLite's own loop says, whatever is in the page."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.store.wal_checksums import WORD, Checksum, checksum_page, checksum_words

WORDS = st.integers(0, WORD)
CHECKSUMS = st.tuples(WORDS, WORDS)


@pytest.mark.long
@given(st.sampled_from("<>"), st.sampled_from([16, 512, 4096]), st.binary(max_size=4096), CHECKSUMS)
def test_a_page_is_summed_as_by_the_loop(
    words: str, size: int, content: bytes, seed: Checksum
) -> None:
    page = (content * (size // max(len(content), 1) + 1))[:size].ljust(size, b"\xff")

    assert checksum_page(words, page, seed) == checksum_words(words, page, seed)


@pytest.mark.parametrize("size", [512, 65536])
def test_the_greatest_words_leave_their_lanes_alone(size: int) -> None:
    page = b"\xff" * size

    assert checksum_page("<", page, (WORD, WORD)) == checksum_words("<", page, (WORD, WORD))
