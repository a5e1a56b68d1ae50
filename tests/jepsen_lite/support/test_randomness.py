"""Chance that can be told again: one seed, many dice."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from jepsen_lite.support.randomness import derive_rng


@pytest.mark.deep
@given(st.integers(0, 2**64), st.text(max_size=8))
def test_the_same_seed_and_path_throw_the_same(seed: int, path: str) -> None:
    assert derive_rng(seed, path).random() == derive_rng(seed, path).random()


def test_paths_under_one_seed_are_dice_of_their_own() -> None:
    throws = {derive_rng(7, *path).random() for path in [(), ("a",), ("b",), ("a", "b"), ("ab",)]}
    assert len(throws) == 5


def test_dice_are_the_same_on_every_machine() -> None:
    assert derive_rng(7, "network").getrandbits(32) == 622_862_864
