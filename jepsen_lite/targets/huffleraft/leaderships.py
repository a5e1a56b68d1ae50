"""When each leader of a run was seen, according to the status polls, the logs and the history.

A poll sees a new leader late, and can miss a short term. With polls alone, a picture would show
writes that were committed without a leader.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.history import Event, EventType, Operation
from jepsen_lite.machine.cluster.timed_log import Line, TimedLog
from jepsen_lite.report.data import Leadership
from jepsen_lite.targets.huffleraft.cluster.status import StatusSample
from jepsen_lite.targets.huffleraft.run_checks.leaders import LED

_WRITES: Final = ("write", "cas", "delete")


def leaderships(
    run_folder: Path, samples: Sequence[StatusSample], operations: Iterable[Operation]
) -> tuple[Leadership, ...]:
    """Return the period in which each leader and term was seen, in order of time."""
    seen: defaultdict[tuple[str, int], list[int]] = defaultdict(list)
    for sample in samples:
        if sample.status is not None and sample.status.role == "leader":
            seen[sample.node, sample.status.term] += sample.begin_ns, sample.end_ns
    for node, term, time_ns in _logged(run_folder):
        seen[node, term].append(time_ns)
    responses = _executed_by_term(operations)
    for (node, term), times in seen.items():
        # Any such response shows that the term had a leader. Only a write shows that it still led,
        # because a follower can serve reads.
        times.extend(one.time for one in responses[term][:1])
        times.extend(
            one.time
            for one in responses[term]
            if one.f in _WRITES and one.extra.get("served_by") == node
        )
    periods = (Leadership(node, min(at), max(at), term) for (node, term), at in seen.items())
    return tuple(sorted(periods, key=lambda one: one.begin_ns))


def _logged(run_folder: Path) -> Iterator[tuple[str, int, int]]:
    """Yield the node, the term and the time of each line in which a node says that it leads."""
    for path in run_folder.glob("nodes/*/log"):
        if path.is_file() and (log := TimedLog(path)).marks:
            for found in LED.finditer(path.read_bytes().decode("latin-1")):  # keeps the offsets
                yield found[1], int(found[2]), log.time_of(Line(*found.span(), found[0]))


def _executed_by_term(operations: Iterable[Operation]) -> defaultdict[int, list[Event]]:
    """Return the responses to the *operations* that the store executed, in order of time."""
    by_term: defaultdict[int, list[Event]] = defaultdict(list)
    responses = (one.completion for one in operations if one.completion)
    for one in sorted(responses, key=lambda one: one.time):
        term = one.extra.get("term")
        if isinstance(term, int) and (one.type is EventType.OK or one.error == "mismatch"):
            by_term[term].append(one)
    return by_term
