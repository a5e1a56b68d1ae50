"""Compute when faults were active during a run, and when a quorum of nodes could communicate.

The inputs are the fault journal and the history of the cluster's membership.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.tracks import majority


@dataclass(frozen=True, slots=True)
class Membership:
    """A set of *voters*, known to be in effect from time *since_ns* until the next change."""

    since_ns: int
    voters: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Span:
    """The time interval from *begin_ns* (inclusive) to *end_ns* (exclusive)."""

    begin_ns: int
    end_ns: int


def has_quorum(active: Iterable[FaultRecord], nodes: Sequence[str]) -> bool:
    """Return whether some node can exchange messages with a quorum despite the *active* faults."""
    faults = tuple(active)
    away = {node for fault in faults for node in fault.nodes}
    running = [node for node in nodes if node not in away]

    def can_talk(one: str, other: str) -> bool:
        both = (Link(one, other), Link(other, one))
        return one == other or not any(fault.cuts(link) for fault in faults for link in both)

    return any(
        sum(can_talk(leader, node) for node in running) >= majority(len(nodes))
        for leader in running
    )


def faulty_spans(faults: Iterable[FaultRecord], begin_ns: int, end_ns: int) -> tuple[Span, ...]:
    """Return the periods between *begin_ns* and *end_ns* in which any fault was active.

    The periods are sorted and do not overlap.
    """
    spans: list[Span] = []
    for fault in sorted(faults, key=lambda fault: fault.begin_ns):
        begin = max(fault.begin_ns, begin_ns)
        end = min(end_ns if fault.end_ns is None else fault.end_ns, end_ns)
        if spans and begin <= spans[-1].end_ns:
            spans[-1] = Span(spans[-1].begin_ns, max(end, spans[-1].end_ns))
        elif begin < end:
            spans.append(Span(begin, end))
    return tuple(spans)


def quorum_spans(
    faults: Iterable[FaultRecord], members: Sequence[Membership], begin_ns: int, end_ns: int
) -> tuple[Span, ...]:
    """Return the periods between *begin_ns* and *end_ns* in which a quorum could communicate.

    The periods are sorted and do not overlap. At the start of a period, the cluster may not have a
    leader yet. *members* lists the voter sets in chronological order. The first set is assumed to
    have been in effect from the beginning of the run.
    """
    records = tuple(faults)
    moments = {begin_ns, end_ns, *(one.since_ns for one in members)}
    for fault in records:
        moments |= {fault.begin_ns, end_ns if fault.end_ns is None else fault.end_ns}
    inside = sorted(moment for moment in moments if begin_ns <= moment <= end_ns)
    spans: list[Span] = []
    for begin, end in pairwise(inside):
        voters = _voters_at(begin, members)
        if not has_quorum((fault for fault in records if fault.is_on(begin)), voters):
            continue
        if spans and spans[-1].end_ns == begin:
            spans[-1] = Span(spans[-1].begin_ns, end)
        else:
            spans.append(Span(begin, end))
    return tuple(spans)


def _voters_at(time_ns: int, members: Sequence[Membership]) -> tuple[str, ...]:
    known = [one.voters for one in members if one.since_ns <= time_ns]
    return known[-1] if known else members[0].voters
