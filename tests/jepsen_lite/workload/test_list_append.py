"""The list-append workload generates unique appends, and checks what its client returns."""

import asyncio
from collections import Counter
from random import Random

import pytest

from jepsen_lite.errors import TargetError
from jepsen_lite.history import EventType
from jepsen_lite.workload.catalogue.list_append import APPENDS_PER_KEY, ListAppend
from jepsen_lite.workload.clients.request import Outcome, Request


def perform(result):
    async def call(method, steps):
        assert (method, steps) == ("transact", [("append", 1, 5), ("r", 2, None)])
        return result

    request = Request("txn", None, [["append", 1, 5], ["r", 2, None]])
    return asyncio.run(ListAppend().perform(call, request)).value


def test_appends_are_unique_and_lists_stay_short_and_every_key_is_read_at_the_end():
    workload, rng = ListAppend(), Random(1)
    steps = [step for _ in range(1000) for step in workload.request(rng).value]
    appends = [(key, element) for f, key, element in steps if f == "append"]
    lengths = Counter(key for key, _ in appends)
    assert len(set(appends)) == len(appends)
    assert max(lengths.values()) == APPENDS_PER_KEY
    assert {key for request in workload.final() for _, key, _ in request.value} >= set(lengths)


def test_a_read_is_recorded_as_a_copy_and_none_is_an_empty_list():
    stored = [3]
    recorded = perform([("append", 1, 5), ("r", 2, stored)])
    stored.append(4)
    assert recorded == [["append", 1, 5], ["r", 2, [3]]]
    assert perform([("append", 1, 5), ("r", 2, None)]) == [["append", 1, 5], ["r", 2, []]]


@pytest.mark.parametrize(
    "result",
    [
        None,
        [("r", 2, [])],
        [("append", 1, 6), ("r", 2, [])],
        [("append", 1, 5), ("r", 3, [])],
        [("append", 1, 5), ("r", 2, ["3"])],
        [("append", 1, 5), ("r", 2, "3")],
        [("append", 1, 5), [3]],
    ],
)
def test_a_result_with_other_steps_is_a_mistake_in_the_target(result):
    with pytest.raises(TargetError, match="must return the steps that it was given"):
        perform(result)


@pytest.mark.parametrize("outcome", [EventType.FAIL, EventType.INFO])
def test_an_outage_uses_up_no_keys_and_repeats_no_element(outcome):
    generator, appends = ListAppend().generator(Random(1), 0), []
    for _ in range(500):
        request = generator.next(0)
        generator.heard(request, Outcome(type=outcome))
        appends += [(key, element) for f, key, element in request.value if f == "append"]
    assert {key for key, _ in appends} == set(range(5))
    assert len(set(appends)) == len(appends)
