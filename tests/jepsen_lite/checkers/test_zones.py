"""The method for unique values agrees with brute force, and with the search on long histories."""

from collections import Counter
from random import Random

import pytest

from jepsen_lite.checkers.linearizability.brute import is_linearizable
from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.decide import decide
from jepsen_lite.checkers.linearizability.one_key import check_key
from jepsen_lite.checkers.linearizability.replay import replay
from jepsen_lite.checkers.linearizability.search import NODES_MAX, Found, Refuted
from jepsen_lite.checkers.linearizability.shrink import shrink
from jepsen_lite.checkers.linearizability.zones import check_zones
from jepsen_lite.history.models import Cas, Read, Write
from tests.jepsen_lite.checkers.closed_loop import Load, closed_loop, with_stale_read
from tests.jepsen_lite.checkers.small_histories import random_history


def unique_history(rng):
    """Return a short history with unique values, in which one call may see a random value."""
    load = Load(
        calls=rng.randint(2, 9),
        clients=rng.randint(1, 4),
        kinds=rng.choice(["rw", "rwc", "rcc"]),
        indefinite=rng.choice([0, 0.4]),
    )
    calls = closed_loop(load, rng.getrandbits(32))
    at, seen = rng.randrange(len(calls)), rng.choice([None, 1, 2, 3, 4])
    action = calls[at].action
    if isinstance(action, Write | Cas):
        action = Cas(seen, action.new if isinstance(action, Cas) else action.value)
    else:
        action = Read(seen)
    calls[at] = Call(action, calls[at].invoked, calls[at].returned)
    return calls


@pytest.mark.parametrize("generate", [unique_history, random_history])
@pytest.mark.parametrize("count", [1_000, pytest.param(10_000, marks=pytest.mark.long)])
def test_every_order_and_every_conflict_is_confirmed(generate, count):
    rng = Random(count)
    results = Counter()
    for _ in range(count):
        calls = generate(rng)
        result = check_zones(calls)
        results[type(result).__name__] += 1
        if isinstance(result, Found):
            assert replay(calls, result.order) is None, calls
        elif result is not None:
            assert not is_linearizable(calls), calls
            assert not is_linearizable([calls[at] for at in sorted(result.part)]), calls
    assert min(results["Found"], results["Conflict"]) > count / 200


@pytest.mark.parametrize("kinds", ["rw", "rwc"])
def test_a_long_history_with_unique_values_needs_no_search(kinds):
    calls = closed_loop(Load(calls=1_500, clients=20, kinds=kinds, indefinite=0.02), seed=1)

    outcome, core = decide(calls, nodes_max=1)

    assert (type(outcome), core) == (Found, None)


@pytest.mark.parametrize("seed", range(3))
def test_the_first_of_several_violations_is_the_one_that_the_search_reports(seed):
    calls = closed_loop(Load(calls=1_100, clients=5), seed)
    # The later read returns the older value, so its conflict is found first.
    calls = with_stale_read(with_stale_read(calls, place=0.8, lag=40), place=0.9, lag=2_000)

    outcome, core = decide(calls, NODES_MAX)

    assert outcome == Refuted(core.culprit, 0)
    assert core.confirmed
    assert core.culprit == shrink(calls, check_key(calls, NODES_MAX)).culprit
