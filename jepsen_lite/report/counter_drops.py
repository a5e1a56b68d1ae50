"""Find the power losses after which a counter that only grows was too low.

A counter does not show which adds it lacks, so this compares the reads on both sides.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate

from jepsen_lite.history import Operation
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.data import ReportData, ended_ns, index_after, off_ns, outcome


@dataclass(frozen=True, slots=True)
class LatestAdds:
    """The *number* of adds that were acknowledged in the last *lead_ns* before a power loss."""

    number: int
    lead_ns: int


@dataclass(frozen=True, slots=True)
class Drop:
    """The first *read* after *fault* has *returned* less than what was *due*."""

    fault: FaultRecord
    read: Operation
    returned: int
    due: int
    latest_adds: LatestAdds | None
    """The fewest of the latest adds that make up the difference, if there are enough of them."""


def counter_drops(data: ReportData) -> Iterator[Drop]:
    """Yield the drops in *data*. Several power losses before the same read count as the first."""
    adds = [one for one in data.history if one.f == "add"]
    if any(_amount(one) < 0 for one in adds):
        return
    adds = sorted((one for one in adds if outcome(one) == "ok"), key=ended_ns)
    reads = [one for one in data.history if one.f == "read" and outcome(one) == "ok"]
    compared = None
    for fault in data.power_losses:
        off = off_ns(fault)
        place = index_after(reads, off)
        if place in (compared, len(reads)):
            continue
        compared, after = place, reads[place]
        earlier = (reads[at] for at in reversed(range(place)) if ended_ns(reads[at]) < off)
        before = next(earlier, None)
        since, due = (-1, 0) if before is None else (ended_ns(before), _amount(before))
        start, stop = (bisect_left(adds, time, key=ended_ns) for time in (since, after.invoke.time))
        due += sum(_amount(one) for one in adds[start:stop] if one.invoke.time > since)
        if (returned := _amount(after)) < due:
            yield Drop(fault, after, returned, due, _latest_adds(adds, stop, off, due - returned))


def _latest_adds(adds: Sequence[Operation], stop: int, off: int, total: int) -> LatestAdds | None:
    """Go back through the first *stop* of *adds* from the time *off*, until they reach *total*."""
    done = bisect_left(adds, off, key=ended_ns)
    in_flight = [one for one in adds[done:stop] if one.invoke.time <= off]
    # Each add counts for at least 1, so no more than `total` of them are needed.
    latest = [*adds[max(done - total, 0) : done], *in_flight][::-1]
    last = bisect_left(list(accumulate(map(_amount, latest))), total)
    if last < len(latest) and (lead_ns := off - ended_ns(latest[last])) > 0:
        return LatestAdds(last + 1, lead_ns)
    return None


def _amount(operation: Operation) -> int:
    event = operation.invoke if operation.f == "add" else operation.completion
    return event.value if event and type(event.value) is int else 0
