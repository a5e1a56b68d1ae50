"""The search for a smallest cycle of each kind.

Strongly connected components show in linear time whether there is a cycle of a given shape or a
more severe one. That is enough for a verdict, except on a level that forbids G-single and allows
G-nonadjacent.

A breadth-first search in those components then looks for the smallest cycle of exactly that shape.
It starts from each transaction in turn, and visits only transactions that began earlier. Each cycle
is therefore found from its latest transaction. Few edges lead back in time, so most searches are
short. They could still take quadratic time in all, so they have a budget.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from functools import cache
from typing import NamedTuple, TypeAlias

from jepsen_lite.checkers.transactions.graph import RW, Edge, Graph, Kind, Order, Shape

Cycle: TypeAlias = tuple[Edge, ...]


@dataclass(slots=True)
class Cycles:
    """The cycles that were *found*, by kind, and the kinds whose search ran out of budget.

    If a kind is *unfinished*, its cycle may not be the smallest. If it has no cycle, there may
    still be one.
    """

    found: dict[tuple[Shape, Order], Cycle] = field(default_factory=dict)
    unfinished: list[tuple[Shape, Order]] = field(default_factory=list)


def find_cycles(graph: Graph, strongest: Order, budget: int) -> Cycles:
    """Find a smallest cycle of each shape, using the edges of orders up to *strongest*.

    A shape that is found without an order is not looked for again with that order. The search for
    each kind may follow about *budget* edges.
    """
    cycles = Cycles()
    if not (suspects := _after_cycles(graph)):
        return cycles
    cyclic = _on_cycles(graph, suspects, Shape.G2_ITEM, strongest)
    for order in map(Order, range(strongest + 1)):
        known = {shape for shape, _ in cycles.found}
        # The cycles of each shape lie within the region of the next less severe one.
        regions, region = {}, cyclic
        for shape in sorted(set(Shape) - known, reverse=True):
            if region and (shape, order) != (Shape.G2_ITEM, strongest):
                # Components cannot isolate G-single, so it uses the region of G-nonadjacent.
                if shape is not Shape.G_SINGLE:
                    region = _on_cycles(graph, region, shape, order)
                elif Shape.G_NONADJACENT in known:
                    region = _on_cycles(graph, region, Shape.G_NONADJACENT, order)
            regions[shape] = region
        for shape, region in sorted(regions.items()):
            if region:
                _Search(graph, region, shape, order, budget).add_to(cycles)
    return cycles


class _Summary(NamedTuple):
    """All that has to be known about a path to classify a cycle that begins with it."""

    shape: Shape
    order: Order
    begins_with_rw: bool
    ends_with_rw: bool

    def closed(self) -> tuple[Shape, Order]:
        """Return the kind of the cycle that results if the path ends where it began."""
        adjacent = self.begins_with_rw and self.ends_with_rw
        return Shape.G2_ITEM if adjacent else self.shape, self.order


@cache
def _extend(path: _Summary | None, kind: Kind) -> _Summary:
    """Return the summary of *path* with one more edge. The empty path is None."""
    is_rw = kind.shape is RW.shape
    if path is None:
        return _Summary(kind.shape, kind.order, is_rw, is_rw)
    shape = kind.shape
    if is_rw and path.shape >= Shape.G_SINGLE:
        shape = Shape.G2_ITEM if path.ends_with_rw else Shape.G_NONADJACENT
    return _Summary(max(path.shape, shape), max(path.order, kind.order), path.begins_with_rw, is_rw)


def kind_of(cycle: Cycle) -> tuple[Shape, Order]:
    """Return the shape of *cycle*, and the strongest order that it relies on."""
    summary = None
    for edge in cycle:
        summary = _extend(summary, edge.kind)
    assert summary is not None, "a cycle has edges"
    return summary.closed()


def _after_cycles(graph: Graph) -> set[int]:
    """Return the nodes that some cycle leads to, which are those that a topological sort leaves.

    This is far cheaper than finding components, and leaves nothing of most correct histories.
    """
    incoming = Counter(target for edges in graph.edges for target, _, _ in edges)
    sorted_nodes = [node for node in range(len(graph.edges)) if node not in incoming]
    for node in sorted_nodes:
        for target, _, _ in graph.edges[node]:
            incoming[target] -= 1
            if not incoming[target]:
                sorted_nodes.append(target)
    return set(+incoming)


def _on_cycles(graph: Graph, nodes: set[int], shape: Shape, order: Order) -> set[int]:
    """Return those of *nodes* that lie on a closed path of *shape* or a more severe one."""
    import networkx as nx  # noqa: PLC0415  # It is slow to import, and only this function needs it.

    count = len(graph.transactions)
    edges = (
        (node, target, kind)
        for node in nodes
        for target, kind, _ in graph.edges[node]
        if kind.shape <= shape and kind.order <= order and target in nodes
    )
    digraph: nx.DiGraph[int] = nx.DiGraph()
    if shape is Shape.G_NONADJACENT:
        # Each transaction T gets a second node, ~T. An rw edge leaves from T and arrives at ~T.
        # Every other edge leaves from ~T and arrives at T. There is an edge from T to ~T and none
        # back, so no path has two rw edges in a row.
        digraph.add_edges_from((node, ~node) for node in nodes if node < count)
        digraph.add_edges_from(
            (node, ~target if target < count else target)
            if kind.shape is RW.shape
            else (~node if node < count else node, target)
            for node, target, kind in edges
        )
    else:
        digraph.add_edges_from((node, target) for node, target, _ in edges)
    return {
        max(node, ~node)
        for component in nx.strongly_connected_components(digraph)
        if len(component) > 1
        for node in component
    }


class _Path(NamedTuple):
    """A path that ends at *node*. Its last edge has this *kind* and *key*, and follows *before*."""

    node: int
    summary: _Summary | None = None
    kind: Kind | None = None
    key: Hashable = None
    before: "_Path | None" = None


@dataclass(slots=True)
class _Search:
    """A search for cycles of one *shape* and *order*. *budget* is negative once it has run out."""

    graph: Graph
    region: set[int]
    shape: Shape
    order: Order
    budget: float

    def add_to(self, cycles: Cycles) -> None:
        """Search, and add the result to *cycles*, which holds those of the more severe kinds."""
        if cycle := self._smallest():
            cycles.found[self.shape, self.order] = cycle
        if self.budget < 0:
            cycles.unfinished.append((self.shape, self.order))
        # The region proves that there is a cycle, so the verdict must not depend on the budget.
        proved = any(shape <= self.shape for shape, _ in cycles.found)
        if not proved and self.shape is not Shape.G_SINGLE:
            cycle = self._any_cycle()
            cycles.found[kind_of(cycle)] = cycle

    def _smallest(self) -> Cycle | None:
        """Return the smallest cycle that is found within the budget, or None."""
        graph = self.graph
        starts = [
            node
            for node in sorted(self.region)
            if node < len(graph.transactions)
            and any(graph.earliest[target] < node for target, _, _ in graph.edges[node])
        ]
        shortest = 4 if self.shape is Shape.G_NONADJACENT else 2
        best = None
        # Short cycles are cheap to find, so look for them everywhere before looking for long ones.
        for limit in (shortest, 2 * shortest, len(self.region)):
            for start in starts:
                paths = self._closed_paths(start, start, len(best) - 1 if best else limit)
                best = next(filter(self._is_example, paths), best)
                if self.budget < 0 or (best and len(best) <= shortest):
                    return best
            if best:
                break
            shortest = limit + 1
        return best

    def _any_cycle(self) -> Cycle:
        """Return a cycle of this shape or a more severe one. This takes linear time."""
        self.budget = float("inf")
        paths = self._closed_paths(min(self.region), len(self.graph.edges), len(self.region) * 2)
        path = next(path for path in paths if kind_of(path)[0] <= self.shape)
        # A shortest path visits a transaction twice only to separate two rw edges. In that case,
        # the edges between the two visits are a cycle without two rw edges in a row.
        left_at = {}
        for index, edge in enumerate(path):
            left_at[edge.source] = index
            if edge.target in left_at:
                return path[left_at[edge.target] : index + 1]
        raise AssertionError("the path should be closed")

    def _closed_paths(self, start: int, latest: int, limit: int) -> Iterator[Cycle]:
        """Yield paths of at most *limit* edges from *start* to itself, shortest first.

        Transactions after *latest* are not visited.
        """
        graph, region, count = self.graph, self.region, len(self.graph.transactions)
        seen: set[tuple[int, _Summary]] = set()
        paths = [_Path(start)]
        for _ in range(limit):
            longer = []
            for path in paths:
                edges = list(graph.edges[path.node])
                for node, kind, key in edges:
                    if graph.earliest[node] > latest or node not in region:
                        continue
                    summary = _extend(path.summary, kind)
                    if summary.shape > self.shape or summary.order > self.order:
                        continue
                    if node == start:
                        yield self._edges(_Path(node, summary, kind, key, path))
                    elif (node, summary) not in seen:
                        seen.add((node, summary))
                        if node < count:
                            longer.append(_Path(node, summary, kind, key, path))
                        else:  # A junction continues the same edge.
                            edges += [(onward, kind, key) for onward, _, _ in graph.edges[node]]
                self.budget -= len(edges)
                if self.budget < 0:
                    return
            if not longer:
                return
            paths = longer

    def _edges(self, path: _Path) -> Cycle:
        """Return the edges of *path*."""
        transactions = self.graph.transactions
        edges = []
        while path.before is not None and path.kind is not None:
            source, target = transactions[path.before.node], transactions[path.node]
            edges.append(Edge(source, target, path.kind, path.key))
            path = path.before
        self.budget -= len(edges)
        return tuple(reversed(edges))

    def _is_example(self, path: Cycle) -> bool:
        """Return whether the closed *path* is a cycle of exactly the kind that is wanted.

        It is not if it visits a transaction twice, or if one of its edges runs beside a more severe
        one. Then the same transactions form a cycle of a more severe kind.
        """
        return (
            kind_of(path) == (self.shape, self.order)
            and len({edge.source for edge in path}) == len(path)
            and not any(
                target == edge.target.number and kind.shape < edge.kind.shape
                for edge in path
                for target, kind, _ in self.graph.edges[edge.source.number]
            )
        )
