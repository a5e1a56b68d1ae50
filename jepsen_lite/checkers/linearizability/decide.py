"""Choose the method that checks the calls on one key, and find a small proof of any violation."""

from collections.abc import Mapping, Sequence
from typing import Final

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.one_key import check_key, verify
from jepsen_lite.checkers.linearizability.search import Found, Refuted, SearchResult
from jepsen_lite.checkers.linearizability.shrink import Core, shrink
from jepsen_lite.checkers.linearizability.window import until
from jepsen_lite.checkers.linearizability.zones import Conflict, check_zones

ZONES_CALLS_MIN: Final = 1_000
"""Shorter histories go straight to the search, which takes only milliseconds for them."""

_ROUNDS_MAX: Final = 4


def decide(calls: Sequence[Call], nodes_max: int) -> tuple[SearchResult, Core | None]:
    """Check *calls*, which are in order of invocation. If they are refuted, also return a proof."""
    zones = check_zones(calls) if len(calls) >= ZONES_CALLS_MIN else None
    if isinstance(zones, Found):
        verify(calls, zones)
        return zones, None
    if zones is not None and (core := _earliest_core(calls, zones, nodes_max)):
        return Refuted(core.culprit, 0), core
    outcome = check_key(calls, nodes_max)
    return outcome, shrink(calls, outcome) if isinstance(outcome, Refuted) else None


def _earliest_core(calls: Sequence[Call], conflict: Conflict, nodes_max: int) -> Core | None:
    """Shrink *conflict* to a proof, or that of an earlier conflict if the history has one.

    The search confirms each conflict. Return None if it cannot do so within its budget.
    """
    core = _shrunk({at: calls[at] for at in conflict.part}, nodes_max)
    for _ in range(_ROUNDS_MAX):
        if core is None:
            break
        earlier = until(calls, (calls[core.culprit].returned or 0) - 1)
        zones = check_zones(list(earlier.values()))
        if not isinstance(zones, Conflict):
            break
        indexes = list(earlier)
        core = _shrunk({indexes[at]: earlier[indexes[at]] for at in zones.part}, nodes_max)
    return core


def _shrunk(part: Mapping[int, Call], nodes_max: int) -> Core | None:
    indexes = sorted(part)
    calls = [part[at] for at in indexes]
    outcome = check_key(calls, nodes_max)
    if not isinstance(outcome, Refuted):
        return None
    core = shrink(calls, outcome)
    kept = {indexes[at]: call for at, call in core.calls.items()}
    return Core(kept, indexes[core.culprit], core.confirmed)
