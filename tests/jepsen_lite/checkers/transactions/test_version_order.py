"""Violations that depend on the order of the writes to a register, and the limits of the search."""

from dataclasses import replace
from itertools import product
from random import Random

import pytest

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.checkers.transactions import cases, version_order
from jepsen_lite.checkers.transactions.graph import Order
from jepsen_lite.history import History
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.checkers.transactions import reference
from tests.jepsen_lite.checkers.transactions.generated import serial_with_delays
from tests.jepsen_lite.checkers.transactions.notation import check, history_of

MODEL = "rw-register"

# Each pair of writes can be ordered either way, but each of the four combinations has a cycle.
CROSSED = (
    *("a:1 c:1", "a:2 d:1", "b:1 e:1", "b:2 f:1"),
    *("a=1 e=1 f=1", "a=2 e=1 f=1", "b=1 c=1 d=1", "b=2 c=1 d=1"),
)


def after_two_writes(*reads, before=()):
    """Return a history in which the concurrent writes of 1 and 2 are followed by *reads*."""
    writes = history_of("x:1", "x:2", concurrent=True, model=MODEL).events
    later = history_of(*(f"p0 x={value}" for value in reads), model=MODEL).events
    return History.of([*before, *writes, *later], model_named(MODEL))


@pytest.mark.parametrize(
    "level, valid",
    [
        ("strict-serializable", Verdict.FALSE),
        ("strong-session-snapshot-isolation", Verdict.FALSE),
        ("serializable", Verdict.TRUE),
        ("strong-read-committed", Verdict.TRUE),
        ("serializable,strong-read-committed", Verdict.TRUE),
    ],
)
def test_reads_that_flip_violate_only_the_levels_that_order_reads(level, valid):
    assert check_history(after_two_writes(1, 2, 1), MODEL, consistency=level).valid is valid


def test_two_transactions_that_overwrite_each_other_are_a_write_cycle():
    transactions = ("a:1 b=2 b:3", "b:2 a=1 a:4")
    result = check(*transactions, model=MODEL, consistency="read-uncommitted")
    assert [finding.kind for finding in result.findings] == ["G0"]


def test_a_violation_that_needs_guesses_is_false_or_unknown_but_never_true():
    options = {"model": MODEL, "consistency": "serializable"}
    assert check(*CROSSED, **options).valid is Verdict.FALSE
    assert check(*CROSSED, **options, budget=1).valid is Verdict.UNKNOWN


@pytest.mark.long
@pytest.mark.parametrize("lookahead", [1, 24])
def test_a_wrong_guess_is_reversed(monkeypatch, lookahead):
    monkeypatch.setattr(version_order, "_LOOKAHEAD", lookahead)
    rng = Random(1)
    for at, drop in product(range(4, 8), range(3)):
        steps = CROSSED[at].split()
        del steps[drop]  # Without any one of the reads, there is an order.
        for middle, valid in (" ".join(steps), Verdict.TRUE), (CROSSED[at], Verdict.FALSE):
            transactions = [*CROSSED[:at], middle, *CROSSED[at + 1 :], "g:1", "g:2", "g=1"]
            rng.shuffle(transactions)
            history = history_of(*transactions, model=MODEL)
            assert check_history(history, MODEL, consistency="serializable").valid is valid


def test_a_violation_with_too_many_cases_is_still_reported(monkeypatch):
    monkeypatch.setattr(cases, "_EXPLAINED_MAX", 2)
    (finding,) = check_history(after_two_writes(1, 2), MODEL).findings
    assert finding.kind == "G2-item-realtime"
    assert finding.explanation == ("There are too many cases to list.",)


@pytest.mark.parametrize("length", range(0, 24, 3))
def test_a_long_history_is_searched_in_windows_and_a_pass_says_so(monkeypatch, length):
    monkeypatch.setitem(cases.WINDOWS, Order.REALTIME, 8)
    before = history_of(*(f"y:{value}" for value in range(length)), model=MODEL).events

    passed = check_history(after_two_writes(1, 1, before=before), MODEL)

    assert check_history(after_two_writes(1, 2, before=before), MODEL).valid is Verdict.FALSE
    assert passed.valid is Verdict.TRUE
    assert ("Not every order of the writes" in passed.message) == (length + 4 > 8)


def test_a_pass_says_so_if_some_pairs_of_writes_were_left_out(monkeypatch):
    monkeypatch.setattr(version_order, "PAIRS_MAX", 0)
    assert "Not every order of the writes" in check_history(after_two_writes(1, 2), MODEL).message


@pytest.mark.long
def test_a_long_history_passes_and_a_violation_in_it_is_reduced_to_its_proof():
    events = serial_with_delays(Random(1), 300, keys=5, delay=5)
    events = [replace(event, process=f"c{event.process}") for event in events]

    passed = check_history(after_two_writes(2, 2, before=events), MODEL)
    history = after_two_writes(2, 2, 1, before=events)
    (finding,) = check_history(history, MODEL).findings

    assert (
        passed.message
        == "This history of 304 committed transactions satisfies strict-serializable."
    )
    assert len(finding.operations) == 4
    assert not reference.satisfies(
        reference.only(history, finding.operations), "strict-serializable", registers=True
    )


def test_write_skew_on_overwritten_values_violates_serializable_but_not_snapshot_isolation():
    skew = ("a:1 b:1", "a=1 b:2", "b=1 a:2")
    options = {"model": MODEL, "concurrent": True}
    assert check(*skew, **options, consistency="serializable").valid is Verdict.FALSE
    assert check(*skew, **options, consistency="snapshot-isolation").valid is Verdict.TRUE
