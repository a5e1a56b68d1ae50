"""Count the lost writes and the stale reads in a history of registers.

The linearizability check stops at one violation. This module counts two simple kinds of violation,
so that a report can say how much damage there was.

A read *misses* a write if the write was acknowledged before the read began, and the read returned
an older value. A value is older if every write of it that the read could have seen had completed
before the missed write began.

- A write is *lost* if every final read of its key misses it. Final reads are marked `final`, and a
  run sends them to each node after the faults have ended.
- A read is *stale* if it misses a write that is not lost.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from math import inf

from jepsen_lite.history import EventType, Operation
from jepsen_lite.history.models import INITIAL


@dataclass(frozen=True, slots=True)
class Miss:
    """*read* missed *write*, and returned the older value that *source* wrote.

    *source* is None if the read returned the initial value.
    """

    source: Operation | None
    write: Operation
    read: Operation


def find_misses(operations: Sequence[Operation]) -> tuple[list[Miss], list[Miss]]:
    """Return a miss for each lost write and for each stale read in *operations* on one key."""
    sources = _Sources()
    reads: list[Operation] = []
    acknowledged: list[Operation] = []
    ok, fail = EventType.OK, EventType.FAIL
    for operation in operations:
        outcome = operation.completion and operation.completion.type
        if outcome is ok and operation.invoke.f == "read":
            reads.append(operation)
        elif outcome is ok:
            acknowledged.append(operation)
            sources.add(operation, _end(operation))
        elif outcome is not fail and operation.invoke.f != "read":
            sources.add(operation, inf)
    finals = [(read, *sources.newest(read)) for read in reads if _is_final(read)]
    if not finals:
        return [], _stale_reads(reads, acknowledged, sources)
    newest_seen = max(end for _, end, _ in finals)
    read, _, source = finals[0]
    lost, kept = [], []
    for write in acknowledged:
        if newest_seen < write.invoked_at and _end(write) < read.invoked_at:
            lost.append(Miss(source, write, read))
        else:
            kept.append(write)
    return lost, _stale_reads(reads, kept, sources)


def _stale_reads(
    reads: list[Operation], writes: list[Operation], sources: "_Sources"
) -> list[Miss]:
    pending = sorted(writes, key=_end, reverse=True)
    newest: Operation | None = None  # the last to begin of the writes that were acknowledged
    stale = []
    for read in reads:
        while pending and _end(pending[-1]) < read.invoked_at:
            write = pending.pop()
            if newest is None or write.invoked_at > newest.invoked_at:
                newest = write
        end, source = sources.newest(read)
        if newest is not None and end < newest.invoked_at:
            stale.append(Miss(source, newest, read))
    return stale


class _Sources:
    """The writes that may have taken effect, by the value that they wrote."""

    def __init__(self) -> None:
        self._writes: dict[object, list[tuple[int, float, Operation]]] = defaultdict(list)

    def add(self, write: Operation, end: float) -> None:
        """Add *write*, which took effect before the line *end*, in order of invocation."""
        value = write.invoke.value
        writes = self._writes[value[1] if type(value) is tuple else value]
        # A write that began later and completed earlier than another one never matters.
        if not writes or end > writes[-1][1]:
            writes.append((write.invoked_at, end, write))

    def newest(self, read: Operation) -> tuple[float, Operation | None]:
        """Return the completion line of the last write that *read* can have seen, and that write.

        The line is minus infinity for the initial value, and infinity if it was never written.
        """
        assert read.completion is not None, "only a read that succeeded has a value"
        value = read.completion.value
        writes = self._writes.get(value, ())
        if invoked := bisect_left(writes, (read.completed_at,)):
            return writes[invoked - 1][1:]
        return -inf if value is INITIAL else inf, None


def _is_final(read: Operation) -> bool:
    completion = read.completion or read.invoke
    return bool(read.invoke.extra.get("final") or completion.extra.get("final"))


def _end(acknowledged: Operation) -> int:
    return acknowledged.completed_at or 0
