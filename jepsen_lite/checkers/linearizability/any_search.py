"""Search for a linearization of calls on any object whose behaviour is given by a step function.

This is the algorithm of Wing and Gong (1993) with Lowe's memoization (2017), as in `search`. It
knows nothing about the model, so it has only the pruning rules that are safe for every model:

1. A read-only call that is legal now is linearized at once, without a backtracking point.
2. Of several equal calls that could come next, only the one that returns first is tried. Of several
   equal indefinite calls, only the oldest is tried.
3. A point of the search is skipped if the search has been there before, having used only some of
   the same indefinite calls. It then had all the choices that it has now.

Definite calls are numbered in order of return, and indefinite calls follow in order of invocation.
The *frontier* is the first definite call that is not linearized yet. A call can come next if it was
invoked before the frontier call returned.
"""

from bisect import bisect_left
from collections.abc import Callable, Collection, Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Final, TypeAlias

from jepsen_lite.history.models import Illegal
from jepsen_lite.outcome.verdict import Verdict

_VISITS: Final = 32
"""How many sets of used indefinite calls rule 3 remembers for one point. This bounds its cost."""


@dataclass(frozen=True, slots=True)
class Call:
    """An operation, as a step function sees it.

    *value* is the value of its invocation, and *result* is the value of its completion. If *ok* is
    false, the outcome is unknown. *result* is then None, and any result must be accepted.
    """

    f: str
    value: Any = None
    result: Any = None
    ok: bool = True


Step: TypeAlias = Callable[[Any, Call], Hashable]
"""A function that returns the state after a call, or raises `Illegal`."""


@dataclass(frozen=True, slots=True)
class Timed:
    """A call with the lines of its two events. *returned* is None if its outcome is unknown."""

    call: Call
    invoked: int
    returned: int | None


@dataclass(slots=True)
class Outcome:
    """The result of a search. Calls are given as indexes into its input.

    - *order* is the linearization if the verdict is true. Otherwise it is a valid order that
      contains every call that returned before *stuck*.
    - *stuck* is the first call to return that the search could not linearize.
    - *states* are the states in which the model rejected that call.
    """

    valid: Verdict
    nodes: int
    order: list[int]
    stuck: int | None = None
    states: list[Hashable] = field(default_factory=list)


_Path: TypeAlias = "tuple[int, _Path] | None"
"""The linearized calls as a linked list, with the last call first."""

_Node: TypeAlias = tuple[int, tuple[int, ...], int, Hashable, _Path]
"""The frontier, the definite calls that could come next, a bit set of the indefinite calls that are
used, the model's state, and the calls that led here."""


def search(
    calls: Sequence[Timed], step: Step, initial: Hashable, read_only: Collection[str], budget: int
) -> Outcome:
    """Search for a linearization of *calls*, visiting at most *budget* states."""
    return _Search(calls, step, read_only).run(initial, budget)


class _Search:
    def __init__(self, calls: Sequence[Timed], step: Step, read_only: Collection[str]) -> None:
        returns = sorted((one.returned, at) for at, one in enumerate(calls) if one.returned)
        indefinite = sorted(
            (one.invoked, at)
            for at, one in enumerate(calls)
            if one.returned is None and one.call.f not in read_only
        )
        self.step = step
        self.definite = len(returns)
        self.indexes = [at for _, at in returns + indefinite]
        self.calls = [calls[at].call for at in self.indexes]
        self.is_read = [call.f in read_only for call in self.calls]
        # Equal calls get the same kind. They are compared as text, since 1 == True in Python.
        kinds: dict[str, int] = {}
        self.kinds = [kinds.setdefault(repr(call), len(kinds)) for call in self.calls]
        # Entry i lists the definite calls that can come next once the frontier reaches i.
        self.arrivals: list[list[int]] = [[] for _ in returns]
        for number, (_, at) in enumerate(returns):
            self.arrivals[bisect_left(returns, (calls[at].invoked,))].append(number)
        self.indefinite_open = [bisect_left(indefinite, (line,)) for line, _ in returns]

    def run(self, initial: Hashable, budget: int) -> Outcome:
        """Search depth-first until there is a verdict or the budget runs out."""
        seen: dict[tuple[int, tuple[int, ...], Hashable], list[int]] = {}
        nodes, furthest = 0, -1
        best: _Path = None
        states: dict[Hashable, None] = {}
        stack = [iter([self._settle(-1, (), 0, initial, None)])]
        while stack and nodes <= budget:
            node = next(stack[-1], None)
            if node is None:
                stack.pop()
                continue
            frontier, waiting, used, state, path = node
            if frontier == self.definite:
                return Outcome(Verdict.TRUE, nodes, self._order(path))
            visits = seen.setdefault((frontier, waiting, state), [])
            if any(earlier & used == earlier for earlier in visits):
                continue
            visits[:] = [*(earlier for earlier in visits if earlier & used != used), used][
                -_VISITS:
            ]
            nodes += 1
            if frontier > furthest:
                furthest, best, states = frontier, path, {}
            if frontier == furthest:
                states[state] = None
            stack.append(self._successors(node))
        valid = Verdict.UNKNOWN if stack else Verdict.FALSE
        stuck = self.indexes[furthest]
        return Outcome(valid, min(nodes, budget), self._order(best), stuck, list(states))

    def _successors(self, node: _Node) -> Iterator[_Node]:
        """Yield the node after each call that is legal at *node*, the most urgent call first."""
        frontier, waiting, used, state, path = node
        unused = (
            self.definite + bit
            for bit in range(self.indefinite_open[frontier])
            if not used >> bit & 1
        )
        tried = set()
        for number in chain(waiting, unused):
            if self.is_read[number] or self.kinds[number] in tried:
                continue
            tried.add(self.kinds[number])
            try:
                after = self.step(state, self.calls[number])
            except Illegal:
                continue
            rest = tuple(other for other in waiting if other != number)
            bit = 1 << (number - self.definite) if number >= self.definite else 0
            yield self._settle(frontier, rest, used | bit, after, (number, path))

    def _settle(
        self, frontier: int, waiting: tuple[int, ...], used: int, state: Hashable, path: _Path
    ) -> _Node:
        """Linearize every read-only call that is legal in *state*, and advance the frontier."""
        arrived: Sequence[int] = waiting
        blocked: list[int] = []
        while True:
            for number in arrived:
                if self.is_read[number] and self._is_legal(state, number):
                    path = (number, path)
                else:
                    blocked.append(number)
            if frontier not in blocked:
                frontier += 1
                if frontier < self.definite:
                    arrived = self.arrivals[frontier]
                    continue
            return frontier, tuple(sorted(blocked)), used, state, path

    def _is_legal(self, state: Hashable, number: int) -> bool:
        try:
            self.step(state, self.calls[number])
        except Illegal:
            return False
        return True

    def _order(self, path: _Path) -> list[int]:
        order = []
        while path is not None:
            number, path = path
            order.append(self.indexes[number])
        return order[::-1]
