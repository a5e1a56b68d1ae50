"""Linearize indefinite calls only when a definite call needs them (rule 5 in `search`).

An indefinite call is a call whose outcome is unknown. It may take effect at any time after its
invocation, or never. The search can therefore postpone it as long as the other calls are legal
without it, and can drop it once no definite calls remain. So the search places an indefinite call
only immediately before a call that would otherwise be illegal.

That call may require a value that takes several indefinite calls to produce. Such a sequence of
indefinite calls is a *chain*. A chain starts with a write, or with a cas that expects the current
value. Each later call is a cas that expects the value written by the previous call. A chain never
repeats a value, because the calls between the two occurrences would be redundant.

Two chains that end in the same value consume different calls, so the search must try every chain.
Rule 3 limits the choice among calls that have the same effect. The search tries a definite call if
one is ready to be linearized. Otherwise it tries only the oldest unused indefinite call.
"""

from collections.abc import Callable, Collection
from typing import TypeAlias

from jepsen_lite.checkers.linearizability.layout import Layout

Effect: TypeAlias = tuple[int, int]
"""The effect of a call, as a pair of the value that it requires and the value that it writes.

A plain write requires no value, which is represented by `layout.nothing`.
"""

Chain: TypeAlias = tuple[int, ...]


class Indefinite:
    """The indefinite calls on one key, indexed by the value that they write."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._makers: dict[int, dict[int, list[int]]] = {}
        for call in range(layout.definite, len(layout.calls_at)):
            sources = self._makers.setdefault(layout.makes[call], {})
            sources.setdefault(layout.watches[call], []).append(call)

    def unused(self, calls: Collection[int], used: int, limit: int) -> int | None:
        """Return the oldest unused call in *calls* whose number is below *limit*, or None.

        *used* is the bit set of the indefinite calls that have already been linearized.
        """
        first = self._layout.definite
        for call in calls:
            if call >= limit:
                return None
            if not used >> (call - first) & 1:
                return call
        return None

    def chains(
        self, value: int, target: int, used: int, limit: int, waiting: Collection[Effect]
    ) -> list[Chain]:
        """Return the chains of indefinite calls that change the register from *value* to *target*.

        A chain may contain only unused calls whose number is below *limit*. The chains are built
        backwards from *target*, because if no value is written twice, each backward step has only
        one candidate.
        """
        found: list[Chain] = []
        goals: list[tuple[int, Chain, frozenset[int]]] = [(target, (), frozenset((target,)))]
        while goals:
            goal, chain, passed = goals.pop()
            for source, calls in self._makers.get(goal, {}).items():
                if source in passed or (source, goal) in waiting:
                    continue
                call = self.unused(calls, used, limit)
                if call is None:
                    continue
                if source in (self._layout.nothing, value):
                    found.append((call, *chain))
                else:
                    goals.append((source, (call, *chain), passed | {source}))
        return found

    def escapes(
        self,
        value: int,
        used: int,
        limit: int,
        waiting: Collection[Effect],
        identity: Callable[[int], int],
    ) -> list[Chain]:
        """Return a one-call chain for each indefinite call that could overwrite *value*.

        The search needs these chains to linearize a cas that expected *value* and failed with a
        mismatch. Such a cas is legal as soon as the register holds any other value. One call is
        enough to change the value, so longer chains are unnecessary.

        If several calls have the same effect, only the oldest is returned. Written values are
        compared through *identity*, which maps all dead values to the same number. A value is dead
        if no remaining call depends on it (rule 4 in `search`).
        """
        oldest: dict[Effect, int] = {}
        for goal, sources in self._makers.items():
            for source in (self._layout.nothing, value):
                if goal == value or (source, goal) in waiting or source not in sources:
                    continue
                call = self.unused(sources[source], used, limit)
                if call is not None:
                    effect = (source, identity(goal))
                    oldest[effect] = min(call, oldest.get(effect, call))
        return [(call,) for call in oldest.values()]
