"""Explain a failure to recover: the fault, the requests that fail, and the nodes' own errors."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, product
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster
from jepsen_lite.machine.cluster.timed_log import TimedLog
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.wording import clip
from jepsen_lite.run.health.judgement import Judgement, State
from jepsen_lite.run.health.samples import (
    DOUBTFUL,
    Result,
    Sample,
    Share,
    shape_of,
    since_first_success,
)
from jepsen_lite.support.clock import seconds
from jepsen_lite.support.values import join_names

_LINES: Final = 400
_REPEATS: Final = 10
_NODES_MAX: Final = 3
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

_LATE: Final = "The system worked again in the second wait, so it may only be slow or overloaded."

HALF_OPEN: Final = (
    "The outage left connections half open. If a caller is still waiting on one, give it a read "
    "timeout, or TCP keepalive with a short idle time, interval and count."
)


def describe_fault(fault: FaultRecord) -> str:
    """Return the sentence on the last *fault* before the failure."""
    target = f" of {join_names(fault.target, 'and')}" if fault.target else ""
    ended = seconds(fault.end_ns or 0)
    return f"The last fault was {fault.label}{target}, which ended at {ended:.0f} s."


def describe_requests(
    found: Judgement,
    failing: Mapping[str, Sequence[Sample]],
    baseline: Mapping[str, Sequence[Sample]],
    within: float,
) -> Iterator[str]:
    """Yield how the requests to the *failing* nodes went, in the last *within* seconds."""
    samples, where = list(chain(*failing.values())), join_names(list(failing), "and")
    since_ns = max((one.sent_ns for one in samples), default=0) - within * 1e9
    started = list(map(since_first_success, failing.values()))
    before = max((Share.of(baseline[node]).rate for node in failing), default=0)
    first = Share.of(chain(*(own[: len(own) // 3] for own in started)))
    last = Share.of(chain(*(own[len(own) * 2 // 3 :] for own in started)))
    if found.is_over and not failing:
        yield _LATE
    elif found.state is not State.BROKEN and first.is_above(last, DOUBTFUL):
        yield (
            f"The failures at {where} were falling, from {first.rate:.0%} of the requests to "
            f"{last.rate:.0%}, against {before:.0%} before the faults."
        )
    elif (now := Share.of(one for one in samples if one.sent_ns >= since_ns)).failed:
        yield (
            f"{now.rate:.0%} of the requests at {where} still failed "
            f"({now.failed} of {now.total}), against {before:.0%} before the faults."
        )


def advice_on_hangs(fault: FaultRecord, failing: Mapping[str, Sequence[Sample]]) -> Iterator[str]:
    """Yield `HALF_OPEN` if it applies to *fault*, unless the latest requests failed promptly."""
    results = {one.result for own in failing.values() for one in own[len(own) // 2 :] if one.failed}
    if fault.bit.half_open and (not results or results & {Result.LATE, Result.HUNG}):
        yield HALF_OPEN


def describe_logs(
    cluster: BaseCluster,
    faults: Sequence[FaultRecord],
    within: float,
    until_ns: int,
    blamed: Collection[str],
    fronts: Collection[str],
) -> list[str]:
    """Quote the new errors of any node. The *fronts*, where requests fail, may only pass one on."""
    fault, within_ns = faults[-1], int(within * 1e9)
    healed_ns = fault.end_ns or 0
    # A node that has given up may have logged its reason during the fault, and nothing since.
    starts = healed_ns + within_ns * 2 // 3, healed_ns, fault.begin_ns
    nodes = sorted(cluster.nodes, key=lambda node: (node not in blamed, node in fronts))
    return logged_errors(cluster, faults, nodes, [(min(one, until_ns), until_ns) for one in starts])


def logged_errors(
    cluster: BaseCluster,
    faults: Sequence[FaultRecord],
    nodes: Sequence[str],
    periods: Sequence[tuple[int, int]],
) -> list[str]:
    """Quote the most telling line of a few *nodes*. Prefer the first *periods*, and then *nodes*.

    Logged text comes after a line break, so that a report does not take it for its own.
    """
    first_ns = min(one.begin_ns for one in faults)
    logs = {node: TimedLog(cluster.run_folder / "nodes" / node / "log") for node in nodes}
    new = [{node: _new_lines(logs[node], first_ns, *one) for node in logs} for one in periods]
    best: dict[str, tuple[int, str]] = {}
    for signs in (_SIGNS[:-1], _SIGNS[-1:]):  # Any new line is better than none.
        for (period, lines), node, sign in product(enumerate(new), nodes, signs):
            if line := next(filter(sign.search, reversed(lines[node])), ""):
                best.setdefault(node, (period, line))
        if best:
            break
    for node, own in new[0].items():  # A new line that keeps coming needs no alarming word.
        counts = Counter(map(shape_of, own))
        if repeated := [line for line in own if counts[shape_of(line)] >= _REPEATS]:
            best.setdefault(node, (0, repeated[-1]))
    latest = min((period for period, _ in best.values()), default=0)
    quotes: dict[str, str] = {}
    for node, (period, line) in best.items():
        verb = "logged" if period == latest else "logged earlier"
        quotes.setdefault(shape_of(line), f"{node} {verb}:\n{clip(line, _LOGGED_CHARACTERS)}")
    return list(quotes.values())[:_NODES_MAX]


def _new_lines(log: TimedLog, first_ns: int, since_ns: int, until_ns: int) -> list[str]:
    """Return the latest lines of a period, without those like a line before *first_ns*."""
    usual = {shape_of(line.text) for line in log.last(0, log.size_at(first_ns), _LINES)}
    end = min(log.size_at(until_ns), log.size_at_shutdown(until_ns))
    lines = log.around(log.size_at(since_ns), end, end, _LINES, 0)
    return [line.text.strip() for line in lines if shape_of(line.text) not in usual]
