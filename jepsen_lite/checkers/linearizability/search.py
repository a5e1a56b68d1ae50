"""The exact search for a linearization of the calls on one key. Values need not be unique.

This is the algorithm of Wing and Gong (1993) with Lowe's memoization (2017): try each call that
real time allows to come next, backtrack on failure, and never explore the same state twice. The
worst case is exponential, as the problem is NP-complete when values repeat (Gibbons and Korach
1997). Seven rules keep the search close to linear on histories from chaos runs. Each pruning rule
is safe because any linearization can be rearranged into one that obeys the rule.

Below, a *definite* call has a known outcome and an *indefinite* call does not. A *mismatch* is a
cas that failed because the register did not hold the expected value.

1. *Windowed key.* The cache stores the set of linearized calls compactly, as the first call that is
   not yet linearized plus one bit for each call in flight (see `layout`).
2. *Eager.* A call that is legal now and changes nothing (a read, a mismatch, or a cas from a value
   to itself) is linearized immediately, without a backtracking point. Moving it forward to this
   point cannot affect any other call. This rule does not apply to a write of the current value,
   because that write may be needed later.
3. *Same effect.* Among the definite calls that could come next and have the same effect, only the
   one that returns first is tried. A definite call is also preferred to an indefinite one. In both
   cases the two calls could be swapped in any linearization.
4. *Dead values.* A value is dead if no remaining call compares the register with it. All dead
   values are treated as equal, both in the cache and when comparing effects.
5. *Indefinite on demand.* An indefinite call is linearized only directly before a call that would
   be illegal without it. An indefinite call that is never needed is assumed not to have happened
   (see `chains`).
6. *Stranding.* A value must not be overwritten if a remaining call requires it and no remaining
   call writes it, because the call that requires it could never be linearized. A mismatch does not
   count as requiring its `old` value.
7. *Safe commit.* Suppose that the search went from state A to state B. If no mismatch remains, and
   every value that the register held from A to B is now dead, the search never backtracks to A. No
   remaining call depends on the calls between A and B. So any valid continuation from A, with those
   calls removed, is also a valid continuation from B.

The search uses an explicit stack, so the length of a history is limited only by memory.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.chains import Chain, Effect, Indefinite
from jepsen_lite.checkers.linearizability.layout import Layout, lay_out

NODES_MAX: Final = 500_000
"""The default limit on the number of states visited per key. This many states take about 150 MB."""

_DEAD: Final = -1


@dataclass(frozen=True, slots=True)
class Found:
    """The search found a linearization. *order* lists it as indexes into the calls."""

    order: tuple[int, ...]
    nodes: int


@dataclass(frozen=True, slots=True)
class Refuted:
    """The search proved that no linearization exists.

    *furthest* is the index of the call at which the search got stuck.

    *suspects* are other calls that may be involved in the violation. Rule 6 rejects a move that
    overwrites a value that a remaining call requires. For each value that caused such a rejection
    at *furthest*, *suspects* has the last call that requires the value.
    """

    furthest: int
    nodes: int
    suspects: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True)
class Exhausted:
    """The search ran out of budget without a verdict. The fields are the same as in `Refuted`."""

    furthest: int
    nodes: int
    suspects: tuple[int, ...] = ()


SearchResult: TypeAlias = Found | Refuted | Exhausted

_State: TypeAlias = tuple[int, tuple[int, ...], int, int, int]
"""A state of the search. The fields are:

- the frontier (see `layout`);
- the definite calls that could come next;
- a bit set of the linearized calls beyond the frontier;
- a bit set of the linearized indefinite calls;
- the register's value.
"""


@dataclass(slots=True)
class _Branch:
    """A backtracking point: a search state and the moves that have not been tried from it.

    A move is a sequence of calls to linearize next. The most promising move is last in the list.
    """

    placed: int
    state: _State
    moves: list[Chain]
    move: Chain = ()
    """The move that the search is currently exploring."""


def search(calls: Sequence[Call], nodes_max: int = NODES_MAX) -> SearchResult:
    """Search for a linearization of *calls*, visiting at most *nodes_max* states."""
    return _Search(lay_out(calls), nodes_max).run()


class _Search:
    """A linearizability search in progress.

    `order` holds the calls linearized so far. Three lists count the remaining calls. For a value v:

    - `watching[v]` counts the calls that compare the register with v.
    - `requiring[v]` counts the calls that need the register to hold v.
    - `making[v]` counts the calls that write v.
    """

    def __init__(self, layout: Layout, nodes_max: int) -> None:
        self.layout = layout
        self.indefinite = Indefinite(layout)
        self.nodes_max = nodes_max
        self.nodes = 0
        self.order: list[int] = []
        self.watching = [0] * (layout.nothing + 1)
        self.requiring = [0] * (layout.nothing + 1)
        self.making = [0] * (layout.nothing + 1)
        for call in range(len(layout.calls_at)):
            self.watching[layout.watches[call]] += 1
            self.requiring[layout.requires[call]] += 1
            self.making[layout.makes[call]] += 1
        self.mismatches = sum(map(layout.is_mismatch, range(layout.definite)))
        self.furthest = 0
        self.stranded: set[int] = set()
        """The values that made rule 6 reject a move while the frontier was at `furthest`.

        In each case, the move overwrote the value although a remaining call still required it.
        """

    def run(self) -> SearchResult:
        """Search depth-first until there is a verdict or the budget runs out."""
        layout = self.layout
        if (orphan := self._orphan()) is not None:
            return Refuted(layout.calls_at[orphan], 0)
        branches: list[_Branch] = []
        seen: set[tuple[int, int, int, int]] = set()
        arrived = layout.arrivals[0] if layout.definite else ()
        state: _State | None = self._settle(0, arrived, 0, 0, layout.initial)
        while state is not None:
            frontier, _, done, used, value = state
            if frontier == layout.definite:
                return Found(tuple(layout.calls_at[call] for call in self.order), self.nodes)
            if frontier > self.furthest:
                self.furthest = frontier
                self.stranded.clear()
            key = (frontier, done, used, self._identity(value))
            if key not in seen:
                self.nodes += 1
                if self.nodes > self.nodes_max:
                    return Exhausted(*self._failure_fields())
                self._commit(branches)
                if not branches:
                    seen.clear()
                seen.add(key)
                branches.append(_Branch(len(self.order), state, self._moves(state)))
            state = self._next(branches)
        return Refuted(*self._failure_fields())

    def _failure_fields(self) -> tuple[int, int, tuple[int, ...]]:
        """Return the fields of a `Refuted` or `Exhausted` result.

        Suspects are listed newest first.
        """
        layout = self.layout
        last = {layout.requires[call]: call for call in range(layout.definite)}
        suspects = sorted((last[value] for value in self.stranded), reverse=True)
        at = layout.calls_at
        nodes = min(self.nodes, self.nodes_max)
        return at[self.furthest], nodes, tuple(at[call] for call in suspects)

    def _orphan(self) -> int | None:
        """Return the first call that requires a value that no call writes, or None."""
        layout = self.layout
        for call in range(layout.definite):
            value = layout.requires[call]
            if value not in (layout.nothing, layout.initial) and not self.making[value]:
                return call
        return None

    def _identity(self, value: int) -> int:
        """Return *value*, or `_DEAD` if no remaining call depends on it (rule 4)."""
        return value if self.watching[value] else _DEAD

    def _commit(self, branches: list[_Branch]) -> None:
        """Discard the latest backtracking points if returning to them cannot help (rule 7)."""
        watching, makes = self.watching, self.layout.makes
        while branches and not self.mismatches:
            before, move = branches[-1].state[4], branches[-1].move
            if watching[before] or any(watching[makes[call]] for call in move):
                return
            branches.pop()

    def _next(self, branches: list[_Branch]) -> _State | None:
        """Make the next untried move, backtracking as needed. Return the new state, if any."""
        while branches:
            branch = branches[-1]
            while branch.moves:
                self._backtrack(branch.placed)
                move = branch.moves.pop()
                branch.move = move
                state = self._make_move(branch.state, move)
                if state is not None:
                    return state
            branches.pop()
        return None

    def _settle(
        self, frontier: int, arrived: tuple[int, ...], done: int, used: int, value: int
    ) -> _State:
        """Linearize each legal call that leaves the register unchanged, such as a read (rule 2)."""
        layout = self.layout
        requires, makes, watches, bits = layout.requires, layout.makes, layout.watches, layout.bits
        nothing, definite = layout.nothing, layout.definite
        waiting: list[int] = []
        while True:
            for call in arrived:
                if makes[call] != nothing:
                    waiting.append(call)
                elif requires[call] == value:
                    self.order.append(call)
                    self.requiring[value] -= 1
                    self.watching[value] -= 1
                    done |= bits[call]
                elif requires[call] == nothing and watches[call] != value:
                    self._count(call, -1)
                    self.order.append(call)
                    done |= bits[call]
                else:
                    waiting.append(call)
            arrived = ()
            while frontier < definite and done & bits[frontier]:
                done ^= bits[frontier]
                frontier += 1
                if frontier < definite:
                    arrived += layout.arrivals[frontier]
            if not arrived:
                return frontier, tuple(waiting), done, used, value

    def _make_move(self, state: _State, move: Chain) -> _State | None:
        """Linearize the calls in *move* and return the new state.

        Return None if the move overwrites a value that is still required and that no remaining call
        writes again (rule 6).
        """
        layout = self.layout
        frontier, waiting, done, used, value = state
        left = []
        for call in move:
            left.append(value)
            self._count(call, -1)
            self.order.append(call)
            if call < layout.definite:
                done |= layout.bits[call]
                waiting = tuple(other for other in waiting if other != call)
            else:
                used |= 1 << (call - layout.definite)
            value = layout.makes[call]
        for past in left:
            if past != value and self.requiring[past] and not self.making[past]:
                if frontier == self.furthest:
                    self.stranded.add(past)
                return None
        return self._settle(frontier, waiting, done, used, value)

    def _backtrack(self, placed: int) -> None:
        """Backtrack until only the first *placed* calls remain linearized."""
        while len(self.order) > placed:
            self._count(self.order.pop(), 1)

    def _count(self, call: int, change: int) -> None:
        layout = self.layout
        self.watching[layout.watches[call]] += change
        self.requiring[layout.requires[call]] += change
        self.making[layout.makes[call]] += change
        if call < layout.definite and layout.is_mismatch(call):
            self.mismatches += change

    def _moves(self, state: _State) -> list[Chain]:
        """Return the moves to try from *state*, ending with the most promising (rules 3, 4 and 5).

        A move benefits the definite call that it linearizes. It also benefits any waiting call that
        requires the newly written value. A move's rank is the earliest return time among these
        calls. The move with the lowest rank is the most promising.
        """
        layout = self.layout
        frontier, waiting, _, used, value = state
        requires, makes, nothing = layout.requires, layout.makes, layout.nothing
        urgent: dict[int, int] = {}
        for call in waiting:
            required = requires[call]
            if call < urgent.get(required, layout.definite):
                urgent[required] = call
        first: dict[Effect, int] = {}
        for call in waiting:
            if makes[call] != nothing:
                effect = (requires[call], self._identity(makes[call]))
                if call < first.get(effect, layout.definite):
                    first[effect] = call
        ranked: list[tuple[int, int, Chain]] = []
        blocked: dict[int, list[int]] = {}
        for (required, _), call in first.items():
            if required in (nothing, value):
                ranked.append((min(call, urgent.get(makes[call], call)), 1, (call,)))
            else:
                blocked.setdefault(required, []).append(call)
        limit = layout.definite + layout.indefinite_open[frontier]
        if limit > layout.definite:
            ranked += self._chained(waiting, blocked, urgent, used, value, limit)
        ranked.sort(reverse=True)
        return [move for _, _, move in ranked]

    def _chained(
        self,
        waiting: tuple[int, ...],
        blocked: dict[int, list[int]],
        urgent: dict[int, int],
        used: int,
        value: int,
        limit: int,
    ) -> list[tuple[int, int, Chain]]:
        """Return the ranked moves that use indefinite calls to make a waiting call legal.

        Each move starts with a chain of indefinite calls. The chain produces the value that the
        waiting call needs. There are two cases:

        - If a waiting call needs the value but changes nothing, as a read does, the move is just
          the chain. Rule 2 then linearizes that call. Any cas that needs the same value is left for
          a later move.
        - Otherwise the waiting call is a cas, and the move is the chain followed by that cas.
        """
        layout = self.layout
        makes, nothing = layout.makes, layout.nothing
        effects = {(layout.requires[call], makes[call]) for call in waiting}
        ranked: list[tuple[int, int, Chain]] = []
        pure = {layout.requires[call] for call in waiting if makes[call] == nothing} - {nothing}
        for target in pure | blocked.keys():
            for chain in self.indefinite.chains(value, target, used, limit, effects):
                self.nodes += 1
                if target in pure:
                    ranked.append((urgent[target], len(chain), chain))
                    continue
                for call in blocked[target]:
                    rank = min(call, urgent.get(makes[call], call))
                    ranked.append((rank, len(chain) + 1, (*chain, call)))
        denied = [call for call in waiting if layout.is_mismatch(call)]
        if denied:
            moves = self.indefinite.escapes(value, used, limit, effects, self._identity)
            ranked += [(min(denied), 1, move) for move in moves]
        return ranked
