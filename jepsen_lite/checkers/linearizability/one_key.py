"""Search for a linearization of the calls on one key, and verify the result.

For most histories the search visits about one state per write. When it needs more states, the cause
is nearly always a violation near the furthest call that it reached. The search cannot get past that
call, so it wastes its budget on reordering much earlier calls.

To avoid that, this module checks small subsets of the calls around the furthest call. If one such
subset is not linearizable, neither is the whole history (see `window`). If none of the subsets is
shown to be non-linearizable, the full search runs with the rest of the budget.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.replay import replay
from jepsen_lite.checkers.linearizability.search import (
    Exhausted,
    Found,
    Refuted,
    SearchResult,
    search,
)
from jepsen_lite.checkers.linearizability.window import Windows

_FIRST_NODES: Final = 2_000
_FIRST_NODES_PER_CALL: Final = 2
_WINDOW_NODES: Final = 20_000
_WINDOW_SIZES: Final = (8, 32, 128, 512)
_SUSPECTS_MAX: Final = 4


def check_key(calls: Sequence[Call], nodes_max: int) -> SearchResult:
    """Search for a linearization of one key's *calls*, with a budget of *nodes_max* states."""
    first = _FIRST_NODES + _FIRST_NODES_PER_CALL * len(calls)
    outcome = search(calls, min(nodes_max, first))
    if isinstance(outcome, Exhausted) and outcome.nodes < nodes_max:
        spent = outcome.nodes
        near = refute_near(Windows(calls), outcome, nodes_max - spent)
        spent += near.nodes
        if near.part is not None:
            return Refuted(outcome.furthest, spent, outcome.suspects)
        if spent >= nodes_max:
            return Exhausted(outcome.furthest, spent, outcome.suspects)
        outcome = search(calls, nodes_max - spent)
    if isinstance(outcome, Found):
        verify(calls, outcome)
    return outcome


def verify(calls: Sequence[Call], found: Found) -> None:
    """Raise AssertionError unless *found* is a linearization of *calls*."""
    wrong = replay(calls, found.order)
    if wrong is not None:  # Not an assert statement, so that it also runs under `python -O`.
        raise AssertionError(f"the search returned an invalid linearization: {wrong}")


@dataclass(frozen=True, slots=True)
class Near:
    """The result of `refute_near`.

    *part* holds the indexes of a non-linearizable closed subset of the calls, or is None if no such
    subset was found. *nodes* is the number of search states visited.
    """

    part: frozenset[int] | None
    nodes: int


def refute_near(windows: Windows, stuck: Refuted | Exhausted, nodes_max: int) -> Near:
    """Look for a non-linearizable subset of calls near where a search got *stuck*.

    Small subsets are tried first.
    """
    centres = (*stuck.suspects[:_SUSPECTS_MAX], stuck.furthest)
    spent = 0
    for size in _WINDOW_SIZES:
        for centre in centres:
            part = windows.around(centre, size)
            if spent >= nodes_max:
                return Near(None, spent)
            if len(part) == len(windows.calls):
                continue
            outcome = search_part(
                {at: windows.calls[at] for at in part}, min(_WINDOW_NODES, nodes_max - spent)
            )
            spent += outcome.nodes
            if isinstance(outcome, Refuted):
                return Near(part, spent)
    return Near(None, spent)


def search_part(part: Mapping[int, Call], nodes_max: int) -> SearchResult:
    """Search for a linearization of *part*, which is a subset of the calls on one key.

    *part* maps each call's index in the full list of calls to the call. The result uses the same
    indexes.
    """
    indices = sorted(part)
    outcome = search([part[at] for at in indices], nodes_max)
    if isinstance(outcome, Found):
        return Found(tuple(indices[at] for at in outcome.order), outcome.nodes)
    suspects = tuple(indices[at] for at in outcome.suspects)
    return type(outcome)(indices[outcome.furthest], outcome.nodes, suspects)
