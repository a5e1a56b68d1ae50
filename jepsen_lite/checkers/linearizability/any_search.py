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

An indefinite call can come next for ever, but most take effect before their client gives up, or
never. It is *overdue* once the frontier has passed a call that began after its client gave up. The
main search is depth-first, and leaves out overdue calls. A second search tries them at the dead
ends, and hands over any node with which it gets further. The two take turns, so that neither can
hold up the other, and together they try everything.
"""

from bisect import bisect_left
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush
from itertools import accumulate, chain, cycle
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
    given_up: int = 0
    """The line on which an unknown outcome was recorded, or 0."""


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

_Branch: TypeAlias = tuple[int, int, Iterator[_Node | None], _Node | None]
"""An entry of a heap: a rank, an age that puts the newest first, the successors that remain, and
their parent if its overdue calls are still to be tried."""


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
        # The rest are bit sets of indefinite calls, for each frontier or for each kind.
        self.open = [(1 << bisect_left(indefinite, (line,))) - 1 for line, _ in returns]
        self.of_kind, expiring = [0] * len(kinds), [0] * (self.definite + 2)
        latest = list(accumulate((calls[at].invoked for _, at in returns), max))
        for bit, (_, at) in enumerate(indefinite):
            self.of_kind[self.kinds[self.definite + bit]] |= 1 << bit
            expiring[bisect_left(latest, calls[at].given_up) + 1] |= 1 << bit
        self.overdue = list(accumulate(expiring))

    def run(self, initial: Hashable, budget: int) -> Outcome:
        """Search until there is a verdict or the budget runs out."""
        seen: dict[tuple[int, tuple[int, ...], Hashable], list[int]] = {}
        nodes, furthest = 0, -1
        best: _Path = None
        states: dict[Hashable, None] = {}
        main: list[_Branch] = [(0, 0, iter([self._settle(-1, (), 0, initial, None)]), None)]
        second: list[_Branch] = []
        turns = cycle((main, second))
        while (main or second) and nodes <= budget:
            heap = next(turns) or main or second
            if (node := self._take(heap, second)) is None:
                continue
            frontier, waiting, used, state, path = node
            if frontier == self.definite:
                return Outcome(Verdict.TRUE, nodes, self._order(path))
            visits = seen.setdefault((frontier, waiting, state), [])
            if visits:
                if any(earlier & used == earlier for earlier in visits):
                    continue
                visits[:] = [earlier for earlier in visits if earlier & used != used][1 - _VISITS :]
            visits.append(used)
            nodes += 1
            if frontier > furthest:
                furthest, best, states, heap = frontier, path, {}, main
            if frontier == furthest:
                states[state] = None
            recent = self.open[frontier] & ~self.overdue[frontier] & ~used
            numbers = chain(waiting, self._indefinite(recent, used)) if recent else waiting
            rank = 0 if heap is main else used.bit_count() - frontier
            heappush(heap, (rank, -nodes, self._successors(node, numbers), node))
        valid = Verdict.UNKNOWN if main or second else Verdict.FALSE
        stuck = self.indexes[furthest]
        return Outcome(valid, min(nodes, budget), self._order(best), stuck, list(states))

    def _take(self, heap: list[_Branch], second: list[_Branch]) -> _Node | None:
        """Return the next successor in *heap*, if any. Pass a dead end on to the *second* search.

        That search prefers the nodes that have got furthest with the fewest indefinite calls.
        """
        for node in heap[0][2]:
            return node
        _, age, _, parent = heappop(heap)
        if parent is not None:
            frontier, _, used, _, _ = parent
            if overdue := self.open[frontier] & self.overdue[frontier] & ~used:
                successors = self._successors(parent, self._indefinite(overdue, used))
                heappush(second, (used.bit_count() + 1 - frontier, age, successors, None))
        return None

    def _indefinite(self, bits: int, used: int) -> Iterator[int]:
        """Yield the oldest unused call of each kind in *bits*, the latest kind first."""
        while bits:
            equal = self.of_kind[self.kinds[self.definite + bits.bit_length() - 1]] & ~used
            bits &= ~equal
            yield self.definite + (equal & -equal).bit_length() - 1

    def _successors(self, node: _Node, numbers: Iterable[int]) -> Iterator[_Node | None]:
        """Yield the node after each of the calls *numbers* that is legal at *node*."""
        frontier, waiting, used, state, path = node
        tried = set()
        for number in numbers:
            if self.is_read[number] or self.kinds[number] in tried:
                continue
            tried.add(self.kinds[number])
            try:
                after = self.step(state, self.calls[number])
            except Illegal:
                if number >= self.definite:
                    yield None  # There can be any number of these, so each takes a turn.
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
