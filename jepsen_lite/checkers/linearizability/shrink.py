"""Shrink a non-linearizable history to a few calls that prove the violation.

Shrinking has three steps:

- Find the shortest non-linearizable prefix of the history.
- Take the calls near the end of that prefix, together with the writes that they depend on. This is
  a closed subset (see `window`).
- Remove calls from the subset as long as it stays non-linearizable (delta debugging, Zeller and
  Hildebrandt 2002).

The result is a counterexample that is small enough to draw. If it has at most `BRUTE_CALLS_MAX`
calls, the brute-force search confirms it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from jepsen_lite.checkers.linearizability.brute import BRUTE_CALLS_MAX, is_linearizable
from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.one_key import refute_near, search_part
from jepsen_lite.checkers.linearizability.search import Refuted
from jepsen_lite.checkers.linearizability.window import Windows, prefix

_NODES: Final = 20_000
"""How many states the search may visit when it checks one candidate subset of the calls.

If the search cannot refute the subset within this budget, the subset is not used.
"""

_NEAR_NODES: Final = 200_000

_TRIES_MAX: Final = 400


@dataclass(frozen=True, slots=True)
class Core:
    """A small non-linearizable subset of the calls on one key.

    - *calls* maps each call's index in the full list of calls to the call.
    - *culprit* is the index of the call whose return made the history non-linearizable. Calls that
      were still in flight when the culprit returned are marked indefinite.
    - *confirmed* is whether the brute-force search also finds no linearization. It is None if the
      subset is too large for a brute-force search.
    """

    calls: Mapping[int, Call]
    culprit: int
    confirmed: bool | None


def shrink(calls: Sequence[Call], refuted: Refuted) -> Core:
    """Return a small counterexample from *calls*. *refuted* is the search's result for *calls*."""
    windows = Windows(calls)
    returns = windows.by_return
    length = _shortest(calls, returns, _bounds(windows, refuted))
    part = prefix(calls, returns, length)
    culprit = returns[length - 1]
    core = _minimal(part, culprit)
    confirmed = None
    if len(core) <= BRUTE_CALLS_MAX:
        confirmed = not is_linearizable([core[at] for at in sorted(core)])
        assert confirmed, "the brute-force search linearized calls that the fast search refuted"
    return Core(core, culprit, confirmed)


def _impossible(part: Mapping[int, Call]) -> bool:
    return isinstance(search_part(part, _NODES + len(part)), Refuted)


def _bounds(windows: Windows, refuted: Refuted) -> tuple[int, int]:
    """Return a lower and an upper bound on the length of the shortest non-linearizable prefix.

    The lower bound is the number of calls that returned before `refuted.furthest`, the call at
    which the search got stuck. The prefix of that length is linearizable. If a call requires a
    value that no call writes, the search visits no states, and the lower bound is 0.

    The upper bound is the length of a prefix that contains a non-linearizable closed subset (see
    `window`). Such a prefix cannot be linearizable either.
    """
    returns = windows.by_return
    possible = returns.index(refuted.furthest) if refuted.nodes else 0
    part = refute_near(windows, refuted, _NEAR_NODES).part
    if part is None:
        return possible, len(returns)
    calls = {at: windows.calls[at] for at in part}
    ends = [at for at in returns if at in part]
    indices = sorted(part)
    listed = [calls[at] for at in indices]
    length = _shortest(listed, [indices.index(at) for at in ends], (0, len(ends)))
    return possible, returns.index(ends[length - 1]) + 1


def _shortest(calls: Sequence[Call], returns: Sequence[int], bounds: tuple[int, int]) -> int:
    """Return the length of the shortest prefix within *bounds* that the search can refute.

    Start at the upper bound and move down in steps that double in size, because the lower bound may
    be far from the answer.
    """
    possible, impossible = bounds
    stride = 1
    while impossible - possible > 1:
        middle = max(impossible - stride, (possible + impossible) // 2)
        if _impossible(prefix(calls, returns, middle)):
            impossible, stride = middle, stride * 2
        else:
            possible = middle
    return impossible


def _minimal(part: Mapping[int, Call], culprit: int) -> Mapping[int, Call]:
    """Remove as many calls from *part* as the budget allows, keeping it non-linearizable."""
    indices = sorted(part)
    windows = Windows([part[at] for at in indices])
    place = indices.index(culprit)

    def impossible(kept: frozenset[int]) -> bool:
        return _impossible({at: windows.calls[at] for at in kept})

    size = 4
    kept = windows.around(place, size)
    while len(kept) < len(indices) and not impossible(kept):
        size *= 2
        kept = windows.around(place, size)
    chunk, tries = len(kept), 0
    while chunk > 1 and tries < _TRIES_MAX:
        chunk = (chunk + 1) // 2
        shrunk = True
        while shrunk and tries < _TRIES_MAX:
            shrunk = False
            candidates = sorted(kept)
            for start in range(0, len(candidates), chunk):
                fewer = windows.closed(kept - set(candidates[start : start + chunk]))
                if len(fewer) < len(kept):
                    tries += 1
                    if impossible(fewer):
                        kept, shrunk = fewer, True
    kept = windows.with_writers(kept, BRUTE_CALLS_MAX)
    return {indices[at]: windows.calls[at] for at in sorted(kept)}
