"""Find and explain a violation that depends on the unknown order of some writes to registers.

Such a violation has no single cycle. Instead, every order of the writes has its own. The search in
`version_order` detects that. The transactions are then reduced to a few that still have no valid
order, and the finding goes through their cases.

Leaving out transactions only removes edges, so a violation in a part is one in the whole history.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from jepsen_lite.checkers.transactions.cycles import Cycle, find_cycles, kind_of
from jepsen_lite.checkers.transactions.findings import Reason, edge_sentence
from jepsen_lite.checkers.transactions.graph import Edge, Order, Shape
from jepsen_lite.checkers.transactions.levels import cycle_name
from jepsen_lite.checkers.transactions.registers import Registers, WritePair
from jepsen_lite.checkers.transactions.transaction import Transaction
from jepsen_lite.checkers.transactions.version_order import Outcome, find_version_order
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import show

WINDOWS: Final = {Order.NONE: 2_000, Order.PROCESS: 2_000, Order.REALTIME: 10_000}
"""The number of transactions in one search.

Its memory grows with the square of that number. So does its time, unless real time orders most of
the transactions.
"""

_SHRINK_WORK: Final = 100_000
"""The total size of the parts that may be searched in order to reduce a violation."""

_EXPLAINED_MAX: Final = 30
"""The largest number of transactions whose cases are listed."""

_GRAPHS_MAX: Final = 2_000
_CYCLE_BUDGET: Final = 100_000


def search_versions(
    registers: Registers, shape: Shape, order: Order, budget: int
) -> Outcome | Finding:
    """Look for a version order without a cycle of *shape* and *order*, or a more severe one.

    Return a finding if there is none. A long history is searched in overlapping windows, so the
    outcome is partial at best.
    """
    # The search cannot forbid G-single alone. It forbids more, and the cases then decide.
    searched = max(shape, Shape.G_NONADJACENT)
    committed = [one for one in registers.transactions if one in registers.committed]
    result = Outcome.FOUND if len(committed) <= WINDOWS[order] else Outcome.PARTIAL
    for window in _windows(committed, WINDOWS[order]):
        part = registers.with_writers(window)
        outcome = _search(part, searched, order, budget)
        if outcome is Outcome.REFUTED:
            core = Registers.of_part(_shrink(part, searched, order, budget), order)
            cases = _Prover(core, shape, order).cases()
            if cases or shape is searched:
                return _finding(core, cases, shape, order)
            outcome = Outcome.PARTIAL
        if outcome is not Outcome.FOUND and result is not Outcome.EXHAUSTED:
            result = outcome
    return result


def _windows(committed: Sequence[Transaction], size: int) -> Iterator[Sequence[Transaction]]:
    overlap = size // 4
    for start in range(0, max(1, len(committed) - overlap), size - overlap):
        yield committed[start : start + size]


def _search(part: Sequence[Transaction], shape: Shape, order: Order, budget: int) -> Outcome:
    """Search *part*. Try real time first, which most systems keep and which saves most guesses."""
    outcome = find_version_order(Registers.of_part(part, Order.REALTIME), shape, budget)
    if outcome is Outcome.FOUND or order is Order.REALTIME:
        return outcome
    return find_version_order(Registers.of_part(part, order), shape, budget)


def _shrink(part: list[Transaction], shape: Shape, order: Order, budget: int) -> list[Transaction]:
    """Remove ever smaller runs of transactions from *part*, as long as it stays refuted."""

    def is_refuted(some: list[Transaction], within: int) -> bool:
        return find_version_order(Registers.of_part(some, order), shape, within) is Outcome.REFUTED

    if is_refuted(part, 0):
        budget = 0  # Guessing is slow, and it is not needed.
    size, work = len(part), _SHRINK_WORK
    while size > 1:
        size = (min(size, len(part)) + 1) // 2
        for start in reversed(range(0, len(part), size)):
            rest = part[:start] + part[start + size :]
            work -= len(rest)
            if work >= 0 and is_refuted(rest, budget):
                part = rest
    return part


class _Case(NamedTuple):
    """A *cycle*, and its edges that exist only if some writes are in an *assumed* order."""

    cycle: Cycle
    assumed: dict[Edge, WritePair]


@dataclass(slots=True)
class _Prover:
    """Lists the cases of a few transactions. It uses `find_cycles`, and not the search."""

    registers: Registers
    shape: Shape
    order: Order
    graphs: int = 0

    def cases(self, assumed: tuple[WritePair, ...] = ()) -> list[_Case]:
        """Return cases that cover all version orders with the *assumed* pairs, or [] on failure."""
        if len(self.registers.transactions) > _EXPLAINED_MAX or self.graphs > _GRAPHS_MAX:
            return []
        if case := self._case(assumed):
            return [case]
        both = (one for pair in self.registers.open_pairs() for one in (pair, pair.swapped()))
        pairs = [pair for pair in both if pair not in assumed and pair.swapped() not in assumed]
        if not pairs:
            return []
        pair = next((pair for pair in pairs if self._case((*assumed, pair))), pairs[0])
        cases = []
        for branch in pair, pair.swapped():
            found = self.cases((*assumed, branch))
            if not any(branch in case.assumed.values() for case in found):
                return found  # These cases do not depend on the pair, or there are none.
            cases += found
        return cases

    def _case(self, assumed: Sequence[WritePair]) -> _Case | None:
        self.graphs += 1
        graph = self.registers.graph()
        origins = {edge: pair for pair in assumed for edge in self.registers.edges_if(pair)}
        for edge in origins:
            graph.add(*edge)
        found = find_cycles(graph, self.order, _CYCLE_BUDGET).found
        cycles = [cycle for (shape, _), cycle in sorted(found.items()) if shape <= self.shape]
        if not cycles:
            return None
        cycle = min(cycles, key=lambda one: (kind_of(one)[0] > Shape.G_SINGLE, len(one)))
        return _Case(cycle, {edge: origins[edge] for edge in cycle if edge in origins})


def _finding(core: Registers, cases: Sequence[_Case], shape: Shape, order: Order) -> Finding:
    """Return the finding for *cases*. It is named after the least severe cycle that it needs."""
    sentences = [sentence for case in cases for sentence in _explain(core, case)]
    if cases:
        shapes, orders = zip(*(kind_of(case.cycle) for case in cases), strict=True)
        shape, order = max(shapes), max(orders)
        sentences.append("In every case, a transaction comes before itself, which is impossible.")
    else:
        sentences.append("There are too many cases to list.")
    for one in core.transactions:
        if not one.ok:
            proof = core.proof_of_commit(one).clause
            sentences.append(f"The outcome of {one} was unknown, but {proof}.")
    name = cycle_name(shape, order)
    return Finding(
        name,
        f"These {len(core.transactions):,} transactions have a cycle in every order of their "
        f"writes ({name}, or a more severe one).",
        tuple(one.line for one in core.transactions),
        tuple(sentences),
    )


def _explain(core: Registers, case: _Case) -> Iterator[str]:
    def justify(edge: Edge) -> Reason:
        if edge not in case.assumed:
            return core.justify(edge)
        first, second, key = case.assumed[edge]
        overwrote = f"{second} overwrote the {show(first.writes(key)[-1])} in key {show(key)}"
        return Reason(overwrote + ("" if edge.source is first else f" that {edge.source} read"))

    conditions = [
        f"{first} wrote key {show(key)} before {second}"
        for first, second, key in dict.fromkeys(case.assumed.values())
    ]
    if conditions:
        yield f"Suppose that {', and that '.join(conditions)}."
    for edge in case.cycle:
        yield edge_sentence(edge, justify)
