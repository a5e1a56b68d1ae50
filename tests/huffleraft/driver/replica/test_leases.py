"""A seeded part of the search `leases`. Its planted bugs run with those of the progress check."""

from collections import Counter

import pytest

from tests.huffleraft.driver.replica.leases import REQUIRED, simulate


@pytest.mark.long
def test_leases_are_safe_under_unequal_and_changing_promises():
    counts = sum(map(simulate, range(1, 26)), Counter())

    assert [situation for situation in REQUIRED if not counts[situation]] == []
