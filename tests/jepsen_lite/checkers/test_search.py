"""Tests of the exact search against brute force, on counterexamples, and on long histories."""

from random import Random

import pytest

from jepsen_lite.checkers.linearizability import one_key
from jepsen_lite.checkers.linearizability.brute import is_linearizable
from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.one_key import check_key
from jepsen_lite.checkers.linearizability.replay import replay
from jepsen_lite.checkers.linearizability.search import Exhausted, Found, Refuted, search
from jepsen_lite.history.models import Mismatch, Read, Write
from jepsen_lite.support.values import Observed
from tests.jepsen_lite.checkers import exhaustive
from tests.jepsen_lite.checkers.agreement import compare, disagreement
from tests.jepsen_lite.checkers.closed_loop import Load, closed_loop, with_stale_read
from tests.jepsen_lite.checkers.small_histories import (
    random_history,
)
from tests.jepsen_lite.checkers.traps import TRAPS
from tests.jepsen_lite.checkers.wrong_rules import WRONG_RULES, wrong_search

SEED = 20_260_101


@pytest.mark.long
def test_the_search_agrees_with_brute_force_on_random_histories() -> None:
    rng = Random(SEED)

    tally = compare(random_history(rng) for _ in range(12_000))

    assert tally.disagreements == 0, tally.examples
    assert tally.histories > tally.impossible > 0


def test_the_comparison_reports_a_disagreement(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("tests.jepsen_lite.checkers.agreement.is_linearizable", lambda _: True)
    monkeypatch.setattr("sys.argv", ["exhaustive", "--length", "1", "--random", "10"])

    assert exhaustive.main() == 1
    assert "disagreement: brute force says True, the search Refuted" in capsys.readouterr().out


def test_each_wrong_rule_has_exactly_one_counterexample() -> None:
    assert TRAPS.keys() == WRONG_RULES.keys()
    assert {rule[0] for rule in TRAPS} == set("1234567")


@pytest.mark.parametrize("rule", TRAPS)
def test_the_search_is_correct_on_the_counterexample_to_each_wrong_rule(rule: str) -> None:
    trap = TRAPS[rule]

    assert is_linearizable(trap.calls) is trap.possible
    assert disagreement(trap.calls) is None


@pytest.mark.parametrize("rule", TRAPS)
def test_each_wrong_rule_fails_on_its_counterexample(rule: str) -> None:
    trap = TRAPS[rule]

    order = wrong_search(rule)(trap.calls)

    if order is None:
        assert trap.possible
    else:
        assert not trap.possible
        assert replay(trap.calls, order) is not None


@pytest.mark.parametrize(
    "load",
    [
        Load(calls=5_000, clients=10),
        Load(calls=5_000, clients=50),
        Load(calls=5_000, clients=10, indefinite=0.01),
        Load(calls=3_000, clients=10, kinds="rrrwwccd", indefinite=0.05),
    ],
    ids=str,
)
@pytest.mark.long
def test_a_long_linearizable_history_takes_about_one_node_per_write(load: Load) -> None:
    calls = closed_loop(load, SEED)

    outcome = search(calls)

    assert isinstance(outcome, Found)
    assert outcome.nodes < load.calls
    assert replay(calls, outcome.order) is None


@pytest.mark.long
@pytest.mark.parametrize(
    "load",
    [
        Load(calls=5_000, clients=10),
        Load(calls=5_000, clients=50, indefinite=0.01),
        Load(calls=3_000, clients=10, kinds="rrrwwccd", indefinite=0.05),
        Load(calls=3_000, clients=13, kinds="rrwwccd", indefinite=0.2),
    ],
    ids=str,
)
def test_a_stale_read_in_a_long_history_is_found_within_few_nodes(load: Load) -> None:
    calls = with_stale_read(closed_loop(load, SEED))

    outcome = check_key(calls, 500_000)

    assert isinstance(outcome, Refuted)
    assert outcome.nodes < 20 * load.calls


@pytest.mark.long
def test_a_history_deeper_than_the_interpreters_stack_is_checked() -> None:
    depth = 20_000
    # The final read keeps one of the two values relevant until the end.
    calls = [Call(Write(at % 2), 2 * at + 1, 2 * at + 2) for at in range(depth)]
    calls.append(Call(Read((depth - 1) % 2), 2 * depth + 1, 2 * depth + 2))

    assert isinstance(search(calls), Found)


def test_an_empty_history_is_linearizable() -> None:
    assert search([]) == Found((), 0)


def test_a_call_that_spans_the_whole_history_adds_little_work() -> None:
    calls = closed_loop(Load(calls=3_000, clients=5), SEED)
    end = max(call.returned or 0 for call in calls)

    outcome = search([Call(Write(-1), 0, end + 1), *calls])

    assert isinstance(outcome, Found)
    assert outcome.nodes < 3_000


def test_an_exhausted_search_reports_the_furthest_call() -> None:
    calls = closed_loop(Load(calls=1_000, clients=5), SEED)

    outcome = search(calls, nodes_max=100)

    assert isinstance(outcome, Exhausted)
    assert outcome.nodes == 100
    returned = calls[outcome.furthest].returned
    assert returned is not None
    assert returned > 100


def test_a_mismatch_that_observed_the_expected_value_is_impossible() -> None:
    calls = [Call(Write(1), 1, 2), Call(Mismatch(1, Observed(1)), 3, 4)]

    assert isinstance(search(calls), Refuted)
    assert not is_linearizable(calls)


def test_a_number_and_a_string_with_the_same_digits_are_different_values() -> None:
    calls = [Call(Write(1), 1, 2), Call(Read("1"), 3, 4)]

    assert isinstance(search(calls), Refuted)


@pytest.mark.long
def test_a_search_that_restarts_with_the_rest_of_its_budget_is_still_correct(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(one_key, "_FIRST_NODES", 1)
    monkeypatch.setattr(one_key, "_FIRST_NODES_PER_CALL", 0)
    monkeypatch.setattr(one_key, "_WINDOW_SIZES", (1, 2))
    rng = Random(SEED)
    for _ in range(500):
        calls = random_history(rng)
        expected = Found if is_linearizable(calls) else Refuted

        assert type(one_key.check_key(calls, 10_000)) is expected, calls
        on_small_budget = one_key.check_key(calls, 3)
        assert type(on_small_budget) in (expected, Exhausted), calls
        assert type(on_small_budget) is expected or on_small_budget.nodes > 0, calls
