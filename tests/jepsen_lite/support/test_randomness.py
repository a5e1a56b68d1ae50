"""Independent, reproducible random generators are derived from one seed."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from jepsen_lite.support.randomness import derive_rng


@pytest.mark.long
@given(st.integers(0, 2**64), st.text(max_size=8))
def test_the_same_seed_and_path_give_the_same_numbers(seed: int, path: str) -> None:
    assert derive_rng(seed, path).random() == derive_rng(seed, path).random()


def test_different_paths_give_different_numbers() -> None:
    numbers = {derive_rng(7, *path).random() for path in [(), ("a",), ("b",), ("a", "b"), ("ab",)]}
    assert len(numbers) == 5


def test_the_numbers_are_the_same_on_every_machine() -> None:
    assert derive_rng(7, "network").getrandbits(32) == 622_862_864
