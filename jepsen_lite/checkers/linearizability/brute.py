"""A brute-force linearizability check for short histories, kept simple so that it can be trusted.

It tries every order that respects real time, and its only optimization is to cache dead ends. The
tests compare it with the fast search on every small history. The checker also uses it to confirm a
violation that has been shrunk to a few calls.
"""

from collections.abc import Sequence
from typing import Final

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.history.models import INITIAL, Illegal, step
from jepsen_lite.support.values import Value

BRUTE_CALLS_MAX: Final = 12
"""The largest number of calls for which the brute-force search is practical."""


def is_linearizable(calls: Sequence[Call]) -> bool:
    """Return whether *calls* have a linearization. This takes exponential time."""
    failed: set[tuple[frozenset[int], Value]] = set()

    def extend(remaining: frozenset[int], state: Value) -> bool:
        returns = [end for at in remaining if (end := calls[at].returned) is not None]
        if not returns:
            return True
        if (remaining, state) in failed:
            return False
        for at in remaining:
            if calls[at].invoked < min(returns):
                try:
                    after = step(state, calls[at].action)
                except Illegal:
                    continue
                if extend(remaining - {at}, after):
                    return True
        failed.add((remaining, state))
        return False

    return extend(frozenset(range(len(calls))), INITIAL)
