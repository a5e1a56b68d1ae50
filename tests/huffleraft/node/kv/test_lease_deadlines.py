"""A lease lasts its full term from the last moment at which its owner was heard of."""

from itertools import product

import pytest

from huffleraft.node.kv.lease_deadlines import TICK, LeaseDeadlines


@pytest.mark.parametrize("heard_by", ["a renewal", "a new leader"])
def test_none_ends_early_however_late_the_time_is_looked_at(heard_by: str) -> None:
    for before, *pauses in product((0.0, 0.25, 0.75, 5.0), repeat=5):
        terms, now, term = LeaseDeadlines({7: 1}), 100.0, 1
        terms.tick(now, term)
        now += before
        if heard_by == "a renewal":
            assert terms.renew(7) == 1
        else:
            term = 2
        promised = now + 1
        for pause in (0.0, *pauses):
            now += pause
            promised = max(promised, now + (terms.left(7) or 0))
            if terms.tick(now, term):
                assert now >= promised, (before, *pauses)
                break


def test_a_long_pause_ends_none_and_soon_after_its_term_it_is_over() -> None:
    terms = LeaseDeadlines({7: 3})
    assert terms.tick(0.0, 1) == terms.tick(1000.0, 1) == []
    assert terms.renew(7) == 3
    times = [1000.0 + tick * TICK for tick in range(1, 20)]
    over = next(now for now in times if terms.tick(now, 1))
    assert over <= 1003 + 2 * TICK
    assert terms.renew(7) is terms.left(7) is None
