"""The checksum of any page equals the result of SQLite's word-by-word loop."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.node.store.wal_checksums import WORD, Checksum, checksum_page, checksum_words

WORDS = st.integers(0, WORD)
CHECKSUMS = st.tuples(WORDS, WORDS)


@pytest.mark.long
@given(st.sampled_from("<>"), st.sampled_from([16, 512, 4096]), st.binary(max_size=4096), CHECKSUMS)
def test_a_page_has_the_same_checksum_as_with_the_plain_loop(
    words: str, size: int, content: bytes, seed: Checksum
) -> None:
    page = (content * (size // max(len(content), 1) + 1))[:size].ljust(size, b"\xff")

    assert checksum_page(words, page, seed) == checksum_words(words, page, seed)


@pytest.mark.parametrize("size", [512, 65536])
def test_the_largest_words_do_not_overflow_into_neighboring_lanes(size: int) -> None:
    page = b"\xff" * size

    assert checksum_page("<", page, (WORD, WORD)) == checksum_words("<", page, (WORD, WORD))
