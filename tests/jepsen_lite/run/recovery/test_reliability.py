"""Which services count as recovered, in whole runs in virtual time."""

from collections import Counter
from itertools import combinations, product
from random import Random

import pytest

from jepsen_lite import Refused
from jepsen_lite.support.shares import Share
from tests.jepsen_lite.run.recovery.service import WAIT, outcome

long = pytest.mark.long


def fails(condition, kind=OSError, text="HTTP 500"):
    return lambda call: condition(call) and kind(text)


def sometimes(share, *error):
    return fails(lambda call: call.roll < share, *error)


def times_out(seconds):
    kind = type("ReadTimeout", (OSError,), {"seconds": seconds})
    return fails(lambda call: call.number % 2, kind, "timed out")


def case(name, after, before=None, marks=long, **settings):
    return pytest.param(after, before, settings, id=name, marks=marks)


HALF = fails(lambda call: call.number % 2)
ORM = "HTTP 500: cannot reconnect until the invalid transaction is rolled back"


@pytest.mark.full
@pytest.mark.parametrize(
    "after, before, settings",
    [
        case("half", HALF, marks=()),
        case("one in eight", fails(lambda call: call.number % 8 == 0), rate=100),
        case("at random", sometimes(0.3)),
        case("at a low rate", HALF, rate=5, recovery_seconds=30),
        case("one node", fails(lambda call: call.node == "n3" and call.number % 2)),
        case("one node's writes", fails(lambda call: call.node == "n3" and call.f == "write")),
        case("words like an abort", sometimes(0.5, OSError, ORM)),
        case("more than before", sometimes(0.6), sometimes(0.05)),
        case("hanging threads", lambda call: call.number % 2 and 1e6, recovery_seconds=30),
        case("a prompt error with the name of a timeout", times_out(0)),
        case("a patient client's timeout", times_out(5), recovery_seconds=30),
        case("before a restart", HALF, schedule="kill db; recover 0; kill app"),
        case(
            "only after a while",
            fails(lambda call: call.age > 3 and call.number % 2),
            schedule="kill db; recover 6; kill app",
        ),
    ],
)
def test_a_node_that_stays_unreliable_has_not_rejoined(tmp_path, after, before, settings):
    run = outcome(tmp_path, after, before, **settings)
    assert [one.kind for one in run.results.findings] == ["no-rejoin"], run.results.headline
    assert (run.target.clusters, len(run.target.progress.journal.closed)) == (2, 1)  # a control


@pytest.mark.parametrize(
    "after, before, settings",
    [
        case("errors that end", fails(lambda c: c.age < WAIT - 0.2 and c.number % 2), marks=()),
        case("as before", sometimes(0.3), sometimes(0.3)),
        case("aborts", sometimes(0.6, Refused, "could not serialize access")),
        case("contention", fails(lambda call: call.number % 12 == 2, Refused, "busy"), rate=100),
        case("slow responses", lambda call: call.number % 3 == 0 and 2.5),
        case(
            "a new standby",
            fails(lambda call: call.node == "n2" and call.f == "write"),
            fails(lambda call: call.node == "n3" and call.f == "write"),
        ),
    ],
)
def test_a_node_that_is_as_reliable_as_before_passes(tmp_path, after, before, settings):
    run = outcome(tmp_path, after, before, **settings)
    assert run.word == "true", run.results.headline


@long
def test_late_failures_that_may_be_harmless_narrow_the_pass(tmp_path):
    stale = fails(lambda call: call.number < 80 and call.number % 2)
    assert outcome(tmp_path, stale, pool=40, rate=10).word == "in part"


@pytest.mark.parametrize(
    "after, before, settings",
    [
        case("not thorough", HALF, thorough=False),
        case("expected", HALF, expected_failures=("no-rejoin",)),
        case("late", fails(lambda call: call.age < 1.6 * WAIT and call.number % 2)),
        case("the client's timeout", times_out(1), recovery_seconds=30),
        case("a huge pool", HALF, pool=100, rate=10),
        case("one in 14", fails(lambda call: call.number % 14 == 0), thorough=False),
        case(
            "one in 50",
            fails(lambda call: call.number % 50 == 0),
            schedule="kill db; recover 3",
            thorough=False,
            rate=100,
            recovery_seconds=6,
        ),
        case("always slow", lambda _: 1.5),
        case("all stale", fails(lambda call: call.number < 60), pool=60, rate=4),
    ],
)
def test_other_failures_to_recover_are_unknown(tmp_path, after, before, settings):
    run = outcome(tmp_path, after, before, **settings)
    assert run.word == "unknown", run.results.headline


@pytest.mark.full
@long
@pytest.mark.parametrize(
    "is_limited",
    [lambda call: call.roll < 0.4, lambda call: call.f == "write", lambda _: True],
    ids=["some requests", "all writes", "all requests"],
)
def test_errors_that_the_load_causes_are_not_blamed_on_a_fault(tmp_path, is_limited):
    counts = Counter()

    def limit(call):
        counts[call.cluster] += 1
        return counts[call.cluster] > 150 and is_limited(call) and OSError("HTTP 429")

    run = outcome(tmp_path, limit, limit, schedule="kill db for=1; recover 6")
    assert (run.word, run.target.clusters) == ("unknown", 2), run.results.headline
    assert "rate limit" in " ".join(run.results.cause)


@long
@pytest.mark.parametrize("share, rate", list(product((0.02, 0.1, 0.5), (10, 50))))
def test_chance_does_not_accuse_a_node_whose_errors_are_as_frequent_as_before(
    tmp_path, share, rate
):
    errors, kills = sometimes(share), "; recover 0; ".join(["kill db"] * 5)
    run = outcome(tmp_path, errors, errors, schedule=kills, rate=rate, rolls=Random(2))
    assert run.word == "true", run.results.headline


@pytest.mark.parametrize(
    "broken",
    [
        lambda _: True,
        pytest.param(lambda call: call.node == "n2", marks=long),
        pytest.param(lambda call: call.key != "hot/1" or call.f == "write", marks=long),
    ],
)
@pytest.mark.parametrize("has_ready", [False, pytest.param(True, marks=long)])
def test_a_dead_service_gets_two_waits_and_a_suspicion_between_them(tmp_path, broken, has_ready):
    ages = []

    async def ready(_node):
        return not ages

    def after(call):
        ages.append(call.age)
        return broken(call) and OSError("stale handle")

    hooks = {"ready": ready} if has_ready else {}
    run = outcome(tmp_path, after, recovery_seconds=20, rate=5, **hooks)
    assert run.word == "false"
    assert 40 < max(ages) < 50
    assert sum(line.startswith("suspicion: ") for line in run.target.printed) == 1


def test_the_exact_test_agrees_with_counting_every_arrangement():
    for failed_before, failed in product(range(5), range(7)):
        before, after = Share(failed_before, 4), Share(failed, 6)
        places = list(combinations(range(10), failed_before + failed))
        chance = sum(sum(at >= 4 for at in one) >= failed for one in places) / len(places)
        assert not after.exceeds(before, chance * 0.99)
        assert after.exceeds(before, chance * 1.01) == (after.rate > before.tolerance)
