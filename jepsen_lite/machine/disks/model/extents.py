"""Sets of the pages of a file, such as those for which the disk has set space aside."""

from __future__ import annotations

from bisect import bisect_left, bisect_right


class Extents:
    """A set of page numbers, kept as runs, so that a large preallocation takes no memory."""

    __slots__ = ("_edges", "runs", "total")

    def __init__(self) -> None:
        self._edges: list[int] = []  # The start and the stop of each run, in ascending order.
        self.total = self.runs = 0

    def copy(self) -> Extents:
        """Return an independent copy."""
        twin = Extents()
        twin._edges, twin.total, twin.runs = list(self._edges), self.total, self.runs
        return twin

    def covers(self, first: int, stop: int) -> bool:
        """Return whether all pages from *first* up to *stop* are in the set."""
        position = bisect_right(self._edges, first)
        return position % 2 == 1 and stop <= self._edges[position]

    def within(self, first: int, stop: int) -> list[tuple[int, int]]:
        """Return the runs, or their parts, from *first* up to *stop*."""
        if first >= stop:
            return []
        low, high = bisect_right(self._edges, first), bisect_left(self._edges, stop)
        edges = [first] * (low % 2) + self._edges[low:high] + [stop] * (high % 2)
        return list(zip(edges[::2], edges[1::2], strict=True))

    def add(self, first: int, stop: int) -> None:
        """Add the pages from *first* up to *stop*."""
        edges = self._edges
        if edges and edges[-2] <= first <= edges[-1]:  # An append, which is the usual case.
            if stop > edges[-1]:
                self.total += stop - edges[-1]
                edges[-1] = stop
        elif not self.covers(first, stop):
            self._assign(first, stop, inside=True)

    def remove(self, first: int, stop: int) -> None:
        """Remove the pages from *first* up to *stop*."""
        self._assign(first, stop, inside=False)

    def _assign(self, first: int, stop: int, *, inside: bool) -> None:
        if first >= stop:
            return
        low, high = bisect_left(self._edges, first), bisect_right(self._edges, stop)
        edges = [edge for edge, at in ((first, low), (stop, high)) if at % 2 != inside]
        self.total += _signed_sum(edges, low) - _signed_sum(self._edges[low:high], low)
        self._edges[low:high] = edges
        self.runs = len(self._edges) // 2


def _signed_sum(edges: list[int], position: int) -> int:
    """Return the stops minus the starts among *edges*, the first of which is at *position*."""
    return sum(edges[1 - position % 2 :: 2]) - sum(edges[position % 2 :: 2])
