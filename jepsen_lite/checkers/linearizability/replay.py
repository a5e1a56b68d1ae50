"""Verify a linearization by replaying it against the model.

The search has seven pruning rules, and any of them could have a bug. This check is much simpler,
and shares no code with the search except the model and the `Call` type.
"""

from collections.abc import Sequence

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.history.models import INITIAL, Illegal, step


def replay(calls: Sequence[Call], order: Sequence[int]) -> str | None:
    """Return why *order* (indexes into *calls*) is not a valid linearization, or None if it is.

    A valid linearization meets three conditions:

    - It contains each definite call exactly once, and each indefinite call at most once.
    - Every step is legal in the model.
    - If call A returned before call B was invoked, A comes before B.
    """
    placed = set(order)
    if len(placed) < len(order):
        return "a call appears twice in the order"
    left_out = (at for at in range(len(calls)) if at not in placed)
    if missing := [at for at in left_out if calls[at].returned is not None]:
        return f"call {min(missing)} is not in the order"
    state, latest_invocation = INITIAL, -1
    for at in order:
        call = calls[at]
        if call.invoked > latest_invocation:  # noqa: PLR1730  # this is faster than max
            latest_invocation = call.invoked
        if call.returned is not None and call.returned < latest_invocation:
            return f"call {at} is ordered after a call that began only after call {at} returned"
        try:
            state = step(state, call.action)
        except Illegal:
            return f"call {at}, {call.action}, is illegal at its position in the order"
    return None
