"""Some of a node's counters may decrease after a crash, and others never may."""

from __future__ import annotations

from typing import Any

import pytest

from jepsen_lite.targets.huffleraft.cluster.status import StatusSample
from jepsen_lite.targets.huffleraft.run_checks.leaders import decreases
from tests.jepsen_lite.targets.huffleraft.polls import polled


def poll(
    at: int, term: int, *, until: int = 0, commit: int = 0, applied: int = 0, **status: Any
) -> StatusSample:
    """Return a poll of n1 that lasts from *at* to *until*, or for one tick by default."""
    return polled("n1", at, until, term=term, commit_index=commit, last_applied=applied, **status)


def test_the_term_of_a_follower_may_be_lost_in_a_crash() -> None:
    assert decreases("n1", [poll(1, 7), poll(5, 6, boot=2), poll(7, 6, boot=2)]) == []


def test_the_term_of_a_leader_may_not_be_lost_in_a_crash() -> None:
    later = poll(5, 6, boot=2)

    assert decreases("n1", [poll(1, 7, role="leader"), later]) == [
        "n1 led term 7 but was later in term 6"
    ]


def test_the_term_of_a_leader_is_remembered_over_several_boots() -> None:
    samples = [poll(1, 7, role="leader"), poll(3, 7, boot=2), poll(5, 6, boot=3)]

    assert decreases("n1", samples) == ["n1 led term 7 but was later in term 6"]


@pytest.mark.parametrize(
    "before,after,what",
    [
        ({"term": 7}, {"term": 6}, "term 7 to 6"),
        ({"term": 7, "commit": 9}, {"term": 7, "commit": 8}, "commit 9 to 8"),
        ({"term": 7, "applied": 9}, {"term": 8, "applied": 8}, "applied 9 to 8"),
    ],
)
def test_no_counter_decreases_within_a_boot(
    before: dict[str, int], after: dict[str, int], what: str
) -> None:
    assert decreases("n1", [poll(1, **before), poll(3, **after)]) == [
        f"n1 went back from {what} within boot 1"
    ]


def test_the_commit_and_applied_indexes_may_restart_from_zero_after_a_crash() -> None:
    again = [poll(at, 7, boot=2) for at in (3, 5)]

    assert decreases("n1", [poll(1, 7, commit=9, applied=9), *again]) == []


def test_the_boot_number_never_decreases() -> None:
    assert decreases("n1", [poll(1, 7, boot=3), poll(3, 7, boot=2)]) == [
        "n1 was in boot 3 but later in boot 2"
    ]


def test_polls_that_overlap_are_not_compared() -> None:
    assert decreases("n1", [poll(3, 7), poll(1, 6, until=9)]) == []
    assert decreases("n1", [poll(3, 6), poll(1, 7, until=9)]) == []
    assert decreases("n1", [poll(3, 6, until=3), poll(3, 7, until=3)]) == []
