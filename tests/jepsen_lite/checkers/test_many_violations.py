"""The work of checking a history grows linearly with the number of keys that have violations."""

import cProfile
import pstats

import pytest

from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history import Event, EventType
from jepsen_lite.outcome.verdict import Verdict

pytestmark = pytest.mark.long


def function_calls(keys):
    """Return the work of checking *keys* keys, each with a failed write and a read of its value."""
    steps = [
        ("invoke", "write", 1),
        ("fail", "write", 1),
        ("invoke", "read", None),
        ("ok", "read", 1),
    ]
    events = [
        Event(process=0, type=EventType(kind), f=f, value=value, key=str(key), time=0)
        for key in range(keys)
        for kind, f, value in steps
    ]
    with cProfile.Profile() as profile:
        result = search_history(events)
    assert [one.valid for one in result.per_key] == [Verdict.FALSE] * keys
    return pstats.Stats(profile).total_calls


def test_the_work_grows_no_faster_than_the_number_of_keys():
    assert function_calls(400) < 11 * function_calls(40)
