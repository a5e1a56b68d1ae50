"""Find the lines in the nodes' logs that best explain a failure to recover."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise, product
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.timed_log import TimedLog
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.wording import clip
from jepsen_lite.run.recovery.statistics.samples import shape_of

_LINES: Final = 400
"""How many of the last lines of a period are examined."""
_REPEATS: Final = 10
"""A new line that comes this often is worth quoting, whatever it says."""
_NODES_MAX: Final = 3
_LOGGED_CHARACTERS: Final = 170

_SIGNS: Final = (
    re.compile(r"\w(Error|Exception): \S|^[a-z][\w.]+\.[A-Z]\w+: \S"),
    re.compile(r"error|exception|fatal|panic|critical", re.IGNORECASE),
    re.compile(
        r"fail|cannot|could not|unable|refused|lost|closed|broken|time.?.?out|warn", re.IGNORECASE
    ),
)
"""The signs of a line that explains a failure. The message of an exception says the most."""

_ONLY_A_HEAD: Final = re.compile(r"(\[[a-z]{4,}\]|\b[A-Z]{4,})[^A-Za-z]*$")
"""A line that ends with its level, as in `12:00:01 [error] <0.52.0>`. The message follows it."""

_ANY_LINE: Final = re.compile(r"")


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
    last_third_ns = healed_ns + within_ns * 2 // 3
    # A node that has given up may have logged its reason during the fault, and nothing since.
    starts = last_third_ns, healed_ns, fault.begin_ns
    nodes = sorted(cluster.nodes, key=lambda node: (node not in blamed, node in fronts))
    return logged_errors(cluster, faults, nodes, [(min(one, until_ns), until_ns) for one in starts])


def logged_errors(
    cluster: BaseCluster,
    faults: Sequence[FaultRecord],
    nodes: Sequence[str],
    periods: Sequence[tuple[int, int]],
) -> list[str]:
    """Quote the most useful line of a few *nodes*. Prefer the first *periods*, and then *nodes*.

    Logged text comes after a line break, so that a report does not take it for its own.
    """
    first_ns = min(one.begin_ns for one in faults)
    logs = {node: TimedLog(cluster.run_folder / "nodes" / node / "log") for node in nodes}
    new = [{node: _new_lines(logs[node], first_ns, *one) for node in logs} for one in periods]
    best = _best_lines(new, _SIGNS) or _best_lines(new, [_ANY_LINE])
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


def _best_lines(
    periods: Sequence[Mapping[str, Sequence[str]]], signs: Sequence[re.Pattern[str]]
) -> dict[str, tuple[int, str]]:
    """Return for each node the first of *periods* that has one of *signs*, and its latest line."""
    best: dict[str, tuple[int, str]] = {}
    for period, lines in enumerate(periods):
        for node, sign in product(lines, signs):
            if line := next(filter(sign.search, reversed(lines[node])), ""):
                best.setdefault(node, (period, line))
    return best


def _new_lines(log: TimedLog, first_ns: int, since_ns: int, until_ns: int) -> list[str]:
    """Return the latest lines of a period, without those like a line before *first_ns*."""
    usual = {shape_of(line.text) for line in log.last(0, log.size_at(first_ns), _LINES)}
    end = min(log.size_at(until_ns), log.size_at_shutdown(until_ns))
    lines = log.around(log.size_at(since_ns), end, end, _LINES, 0)
    return [
        f"{text.strip()} {rest.strip()}".strip() if _ONLY_A_HEAD.search(text) else text.strip()
        for text, rest in pairwise([*(line.text for line in lines), ""])
        if shape_of(text) not in usual
    ]
