"""Explain a failure to recover: the fault, the requests that fail, and the node's own error."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import islice, product
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.machine.cluster.timed_log import TimedLog
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.wording import clip
from jepsen_lite.run.health.samples import Result, Sample, Share, shape_of
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names

_LINES: Final = 400
_LOGGED_CHARACTERS: Final = 170

_SIGNS: Final = (
    re.compile(r"\w(Error|Exception): \S|^[a-z][\w.]+\.[A-Z]\w+: \S"),
    re.compile(r"error|exception|fatal|panic|critical", re.IGNORECASE),
    re.compile(
        r"fail|cannot|could not|unable|refused|lost|closed|broken|time.?.?out|warn", re.IGNORECASE
    ),
    re.compile(r""),
)
"""The signs of a line that explains a failure. The message of an exception says the most."""

LATE: Final = "The system worked again in the second wait, so it may only be slow or overloaded."

HALF_OPEN: Final = (
    "The outage left connections half open. If a caller is still waiting on one, give it a read "
    "timeout, or TCP keepalive with a short idle time, interval and count."
)


def describe_cause(
    cluster: BaseCluster,
    faults: Sequence[FaultRecord],
    failing: Mapping[str, tuple[Share, Sequence[Sample]]],
    blamed: Collection[str],
) -> Iterator[str]:
    """Yield sentences on what followed the last of *faults*. See `Reliability.failing`.

    Logged text comes after a line break, so that a report does not take it for its own.
    """
    fault, samples = faults[-1], [one for _, own in failing.values() for one in own]
    target = f" of {join_names(fault.target, 'and')}" if fault.target else ""
    ended = seconds(fault.end_ns or 0)
    yield f"The last fault was {fault.kind}{target}, which ended at {ended:.0f} s."
    if (now := Share.of(samples)).failed:
        before = max(share.rate for share, _ in failing.values())
        yield (
            f"{now.rate:.0%} of the requests at {join_names(list(failing), 'and')} still failed "
            f"({now.failed} of {now.total}), against {before:.0%} before the faults."
        )
    # A node that has given up may have logged its reason during the fault, and nothing since.
    periods = (fault.end_ns or 0, cluster.now()), (fault.begin_ns, cluster.now())
    yield from logged_error(cluster, faults, [*blamed, *failing] or cluster.nodes, periods)
    hangs = not now.failed or any(one.result in {Result.LATE, Result.HUNG} for one in samples)
    if fault.bit.half_open and hangs:
        yield HALF_OPEN


def logged_error(
    cluster: BaseCluster,
    faults: Sequence[FaultRecord],
    nodes: Collection[str],
    periods: Sequence[tuple[int, int]],
) -> Iterator[str]:
    """Yield the most telling line that *nodes* have logged, if any. Prefer the first *periods*."""
    first_ns = min(one.begin_ns for one in faults)
    logs = {node: TimedLog(cluster.run_folder / "nodes" / node / "log") for node in nodes}
    new = [{node: _new_lines(logs[node], first_ns, *one) for node in logs} for one in periods]
    logged = (
        f"{node} logged:\n{clip(line, _LOGGED_CHARACTERS)}"
        for signs in (_SIGNS[:-1], _SIGNS[-1:])
        for lines, sign, node in product(new, signs, logs)
        for line in reversed(lines[node])
        if sign.search(line)
    )
    return islice(logged, 1)


def _new_lines(log: TimedLog, first_ns: int, since_ns: int, until_ns: int) -> list[str]:
    """Return the latest lines of a period, without those like a line before *first_ns*."""
    usual = {shape_of(line.text) for line in log.last(0, log.size_at(first_ns), _LINES)}
    end = min(log.size_at(until_ns), log.size_at_shutdown(until_ns))
    lines = log.around(log.size_at(since_ns), end, end, _LINES, 0)
    return [line.text.strip() for line in lines if shape_of(line.text) not in usual]
