"""Account for the adds with an unknown outcome, in a counter that only grows.

Each such add widens the bounds of all later reads. But it takes effect at most once, and is never
undone: once a read has included it, and its client has given up, every later read includes it too.
An add that is still in flight may be visible at one node and not at another.

The *surplus* of a read is its result minus the adds that were acknowledged before it began. Apart
from the adds in flight, the surplus never falls, and it rises only by amounts of unknown adds.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from heapq import heappop, heappush
from itertools import accumulate
from math import inf
from typing import Final, cast

from jepsen_lite.checkers.evidence import end_of, finding, is_ok, mention
from jepsen_lite.checkers.subset_sums import sums_of
from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import counted

IN_FLIGHT_MAX: Final = 6
"""A read that overlaps more adds is not checked for a rise, because it has too many readings."""

RISE_MAX: Final = 2**17
"""A larger rise is only compared with the total of the unknown adds."""

REBUILT_MAX: Final = 200
"""With more unseen adds, one that is seen stays in the table of sums, which is slow to rebuild."""

Surpluses = Sequence[tuple[Operation, int]]
"""The successful reads in order of invocation, each with its surplus."""


def account(adds: Sequence[Operation], reads: Surpluses) -> Finding | None:
    """Return a finding if no choice of the unknown adds fits *reads*. No add has failed."""
    return _fall(adds, reads) or _rise(adds, reads)


def _amount(add: Operation) -> int:
    return cast("int", add.invoke.value)


def _end(add: Operation) -> float:
    return add.completed_at or inf


class _Overlaps:
    """Running totals of *adds*, which are in order of invocation."""

    def __init__(self, adds: Sequence[Operation]) -> None:
        by_end = sorted(adds, key=_end)
        self._begins, self._ends = [add.invoked_at for add in adds], list(map(_end, by_end))
        self._begun = list(accumulate(map(_amount, adds), initial=0))
        self._ended = list(accumulate(map(_amount, by_end), initial=0))
        self._last_end = list(accumulate(map(_end, adds), max, initial=0.0))

    def during(self, read: Operation) -> tuple[int, float]:
        """Return the total of the adds that overlap *read*, and the line by which all completed."""
        begun = bisect_left(self._begins, end_of(read))
        total = self._begun[begun] - self._ended[bisect_left(self._ends, read.invoked_at)]
        return total, max(self._last_end[begun], end_of(read))


def _fall(adds: Sequence[Operation], reads: Surpluses) -> Finding | None:
    acknowledged = _Overlaps(list(filter(is_ok, adds)))
    unknown = _Overlaps([add for add in adds if not is_ok(add)])
    # A floor is a least surplus, and the index of the read that shows it. It holds from some line.
    coming: list[tuple[float, tuple[int, int]]] = []
    floor = (0, 0)
    low: list[tuple[Operation, int, tuple[int, int]]] = []
    for index, (read, surplus) in enumerate(reads):
        while coming and coming[0][0] < read.invoked_at:
            floor = max(floor, heappop(coming)[1])
        if surplus < floor[0]:
            low.append((read, surplus, floor))
        seen = surplus - acknowledged.during(read)[0]
        in_flight, completed_at = unknown.during(read)
        heappush(coming, (end_of(read), (seen - in_flight, index)))
        heappush(coming, (completed_at, (seen, index)))
    if not low:
        return None
    read, surplus, (seen, index) = low[0]
    earlier = reads[index][0]
    return finding(
        "went-backwards",
        f"{counted(len(low), 'read')} missed adds that had been acknowledged or read before.",
        (earlier, read),
        f"{_returned(earlier)}, of which at least {seen:,} came from adds with an unknown outcome.",
        f"Later, {_returned(read)}, which is only {surplus:,} more than the acknowledged adds.",
        f"No add is ever undone, so {seen - surplus:,} is missing.",
        instances=(one for one, _, _ in low),
    )


class _Unseen:
    """The amounts of the unknown adds that are not known to have taken effect."""

    def __init__(self) -> None:
        self._amounts: Counter[int] = Counter()
        self._least, self._total, self._count = inf, 0, 0
        self._sums = 1  # Bit n is set if some of the amounts add up to n.

    def add(self, amount: int) -> None:
        self._amounts[amount] += 1
        self._least = min(self._least, amount or inf)
        self._total += amount
        self._count += 1
        self._extend_sums(amount)

    def _extend_sums(self, amount: int) -> None:
        if amount < RISE_MAX:
            self._sums |= (self._sums & ((1 << (RISE_MAX - amount)) - 1)) << amount

    def explain(self, rise: int) -> bool:
        """Return false only if no choice of the amounts adds up to *rise*."""
        if rise < 2 * self._least:
            return rise == 0 or self._amounts[rise] > 0
        return rise <= self._total and (rise >= RISE_MAX or bool(self._sums >> rise & 1))

    def remove(self, rise: int) -> None:
        """Note that amounts which add up to *rise* took effect. A small rise identifies its add."""
        self._total -= rise
        if 0 < rise < 2 * self._least:
            self._amounts[rise] -= 1
            self._count -= 1
            if self._count <= REBUILT_MAX:
                self._amounts, self._sums = +self._amounts, 1
                for amount in self._amounts.elements():
                    self._extend_sums(amount)


def _rise(adds: Sequence[Operation], reads: Surpluses) -> Finding | None:
    unseen = _Unseen()
    earlier: Operation | None = None
    possible = {0}  # What the unknown adds that were no longer in flight contributed to *earlier*.
    for read, readings in _successive(adds, reads, unseen):
        fitting = {new for new in readings if any(unseen.explain(new - old) for old in possible)}
        if not fitting:
            return finding(
                "wrong-count",
                "A read returned a count that the adds cannot explain.",
                (earlier, read) if earlier else (read,),
                f"{_returned(earlier)}." if earlier else "The counter started at 0.",
                f"Later, {_returned(read)}.",
                "The difference is not the sum of the adds that were acknowledged in between, and "
                "of any others that can still have taken effect. So an add was lost or repeated.",
            )
        if len(possible) == len(fitting) == 1:
            unseen.remove(min(fitting) - min(possible))
        earlier, possible = read, fitting
    return None


def _successive(
    adds: Sequence[Operation], reads: Surpluses, unseen: _Unseen
) -> Iterator[tuple[Operation, set[int]]]:
    """Yield reads that do not overlap, each with what its surplus may be without adds in flight.

    Before each read, put the unknown adds that have completed by then into *unseen*.
    """
    begins = [add.invoked_at for add in adds]
    in_flight: list[tuple[float, int]] = []
    begun = busy_until = 0
    for read, surplus in reads:
        while begun < len(adds) and begins[begun] < read.invoked_at:
            heappush(in_flight, (_end(adds[begun]), begun))
            begun += 1
        while in_flight and in_flight[0][0] < read.invoked_at:
            if not is_ok(add := adds[heappop(in_flight)[1]]):
                unseen.add(_amount(add))
        later = range(begun, bisect_left(begins, end_of(read)))
        if read.invoked_at > busy_until and len(in_flight) + len(later) <= IN_FLIGHT_MAX:
            busy_until = end_of(read)
            overlapping = (*(index for _, index in in_flight), *later)
            yield read, {surplus - some for some in sums_of(_amount(adds[i]) for i in overlapping)}


def _returned(read: Operation) -> str:
    assert read.completion is not None
    return f"{mention(read)} returned {read.completion.value:,}"
