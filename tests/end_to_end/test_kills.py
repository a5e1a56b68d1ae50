"""The totals of the kill test count every lost, repeated or wrong write."""

from __future__ import annotations

import pytest

from tests.end_to_end.kills import Tally, Totals


def tally(acknowledged: int, indefinite: int, version: int | None, value: bytes | None) -> Tally:
    return Tally(
        "k", acknowledged=acknowledged, indefinite=indefinite, version=version, value=value
    )


@pytest.mark.parametrize(
    "one",
    [
        tally(3, 0, 3, b"3"),
        tally(3, 1, 3, b"3"),
        tally(3, 1, 4, b"4"),
        tally(0, 1, 0, None),
        tally(0, 1, 1, b"1"),
    ],
)
def test_all_acknowledged_sets_and_optionally_the_indefinite_one_may_be_present(one: Tally) -> None:
    assert (one.lost, one.repeated, one.has_wrong_value) == (0, 0, False)
    assert Totals([one]).passed


@pytest.mark.parametrize(
    "one,expected",
    [
        (tally(3, 1, 2, b"2"), "1 lost, 0 applied twice, 1 key with a wrong value"),
        (tally(3, 0, 4, b"3"), "0 lost, 1 applied twice, 0 keys with a wrong value"),
        (tally(3, 1, 5, b"4"), "0 lost, 1 applied twice, 0 keys with a wrong value"),
        (tally(3, 0, 3, b"2"), "0 lost, 0 applied twice, 1 key with a wrong value"),
        (tally(3, 0, 0, None), "3 lost, 0 applied twice, 1 key with a wrong value"),
    ],
)
def test_lost_sets_repeated_sets_and_wrong_values_are_counted(one: Tally, expected: str) -> None:
    totals = Totals([tally(1, 0, 1, b"1"), one])

    assert str(totals).endswith(expected)
    assert not totals.passed


def test_an_unread_key_is_not_counted_as_lost_and_does_not_pass() -> None:
    totals = Totals([tally(3, 0, None, None)], stalled="k could not be read")

    assert "0 lost, 0 applied twice, 0 keys" in str(totals)
    assert not totals.passed


def test_kills_without_load_do_not_pass() -> None:
    assert not Totals([tally(3, 0, 3, b"3")], cycles=4).passed
