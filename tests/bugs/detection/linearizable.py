"""A small linearizability checker, so that these tests do not rely on the suite they measure."""

import math
from functools import cache


def is_linearizable(calls):
    """Check calls in which no value is written twice."""
    keys = {}
    for call in calls:
        if call.outcome == "ok" or (call.outcome == "unknown" and call.command[0] != "read"):
            keys.setdefault(call.command[1], []).append(call)
    return all(map(_has_order, keys.values()))


def _has_order(calls):
    @cache
    def search(left, value):
        ends = [calls[n].ended for n in left if calls[n].outcome == "ok"]
        first_end = min(ends, default=math.inf)
        return not ends or any(
            search(left - {n}, after)
            for n in left
            if calls[n].began < first_end
            for after in _values_after(calls[n], value)
        )

    return search(frozenset(range(len(calls))), None)


def _values_after(call, value):
    if call.command[0] == "read":
        return [value] if call.result == value else []
    if call.command[0] == "write":
        return [call.command[2]]
    matches = value == call.command[2]
    if call.outcome == "ok" and not call.result:
        return [] if matches else [value]
    return [call.command[3]] if matches else []
