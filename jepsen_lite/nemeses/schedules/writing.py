"""Turn the journal of a run into a schedule."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final

from msgspec.structs import replace

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.support.values import printable

GAP_SECONDS: Final = 0.04
"""A fault that starts sooner than this after another one did not wait for a recovery."""


def schedule_of(
    records: Iterable[FaultRecord],
    names: Names,
    command: str,
    members: Mapping[int, tuple[str, ...]] | None = None,
) -> str:
    """Return the text that repeats the finished faults *records*. *command* replays it.

    *members* maps the ID of a fault to the nodes that the cluster had when it began.
    """
    return with_head(_lines(records, names, members or {}), command)


def with_head(lines: Iterable[str], command: str) -> str:
    """Return the text of a schedule that consists of *lines*. *command* replays it."""
    head = (
        "# The faults of one run. Edit a copy of this FILE, and replay it with:",
        f"#   {printable(command)}",
        "",
    )
    return "\n".join((*head, *lines, ""))


def _lines(
    records: Iterable[FaultRecord], names: Names, members: Mapping[int, tuple[str, ...]]
) -> Iterator[str]:
    last: FaultRecord | None = None  # the fault that ends last, so far
    origin = 0.0
    kept = sorted(
        (one for one in records if one.did_bite or one.track != Track.NETWORK.value),
        key=lambda one: one.id,
    )
    for original, record in zip(kept, _without_elections(kept), strict=True):
        if record.fault and (nodes := members.get(record.id)):
            # A node that the fault names may have left just before it began.
            names.set_members((*nodes, *record.target, *record.fault.named_nodes))
        names.follow(record.leader)
        begin, text = _rounded(record.begin_ns), " ".join(_words(record, names))
        if last is not None and last.is_on(record.begin_ns):
            text = f"  at {begin - origin:.2f} {text}"
        else:
            origin = begin
            may_wait = not record.bit.only_reads  # A recovery would let writes in.
            if last and may_wait and (gap := begin - _rounded(last.end_ns)) >= GAP_SECONDS:
                yield f"wait {gap:.2f}" if last.bit.kept_down else f"recover {gap:.2f}\n"
        yield f"{text:<62}  # {printable(record.kind)}, at {_rounded(original.begin_ns):.1f} s"
        last = max(last or record, record, key=lambda one: one.end_ns or 0)


def _without_elections(records: Sequence[FaultRecord]) -> Iterator[FaultRecord]:
    """Yield *records* with the times of a clock that stops during each wait for an election."""
    waits = [(one.begin_ns, one.bit.election_ns) for one in records if one.bit.election_ns]
    waited = [0, *accumulate(length for _, length in waits)]

    def shifted(time_ns: int) -> int:
        if not (begun := bisect(waits, (time_ns, 0))):
            return time_ns
        begin, length = waits[begun - 1]
        return time_ns - waited[begun - 1] - min(length, time_ns - begin)

    for one in records:
        yield replace(one, begin_ns=shifted(one.begin_ns), end_ns=shifted(one.end_ns or 0))


def _rounded(time_ns: int | None) -> float:
    return round((time_ns or 0) / 1e9, 2)


def _words(record: FaultRecord, names: Names) -> Iterator[str]:
    assert record.fault is not None, "only journals of older releases lack the fault"
    yield record.fault.format(names, record.target)
    if not record.fault.lasts:
        return
    yield f"for={_rounded(record.end_ns) - _rounded(record.begin_ns):.2f}"
    if record.bit.only_reads:
        yield "requests=reads"
    if record.bit.election_ns is not None:
        yield "after=election"
    elif record.bit.failover:
        yield "until=failover"
    elif record.kind == "late-return" and record.bit.served is not False:
        yield "until=writes"
    if kept := [node for node in record.bit.kept_down or () if node in record.nodes]:
        yield f"keep={names.of_nodes(kept)}"
