"""Relate all the operations of a finding to the faults, which often points to the cause."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Sequence
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.data import ReportData, ended_ns
from jepsen_lite.report.wording import name_fault, seconds

_PERIODS_MAX: Final = 3

_LEAD_NS_MIN: Final = 10**8
"""The shortest time that a sentence gives. Less would be rounded to 0.0 s."""

_HARMED_LATER: Final = frozenset({"lost", "stuck", "unfinished"})
"""The kinds of finding whose operations can be harmed by a fault that starts after them."""


def describe_coincidence(data: ReportData, finding: Finding) -> str:
    """Return a sentence on when the operations that *finding* counts ran, or an empty string.

    A write can be lost by a fault that starts after it, or by one that has just ended. For lost
    writes that ran between two faults, the sentence therefore names both. The same goes for jobs.

    Damage can show long after its fault, so operations that overlap no fault do not clear any.
    """
    instances = data.instances(finding)
    if not _is_informative(data, finding, instances):
        return ""
    common = _count_by_period(data, finding, instances).most_common(_PERIODS_MAX)
    if everywhere := [when for when, times in common if times == len(instances)]:
        every = "Both" if len(instances) == 2 else f"All {len(instances):,}"
        return f"{every} affected operations ran {' and '.join(everywhere)}."
    if parts := [f"{times:,} ran {when}" for when, times in common if times]:
        return f"Of the {len(instances):,} affected operations, {'; '.join(parts)}."
    shown_ns = max(map(ended_ns, (*instances, *data.proof(finding))))
    return "" if data.faults_between(0, shown_ns) else "This happened before the first fault."


def _is_informative(data: ReportData, finding: Finding, instances: Sequence[Operation]) -> bool:
    """Return whether the times of the *instances* of *finding* can add anything to the report."""
    if data.results.names_cause or len(instances) <= 1:
        return False
    if len(data.faults) == len(data.power_losses):
        return False  # `outages` says the same more precisely.
    # A history shows when a job was submitted, but not when it ran.
    return not (finding.kind == "duplicated" and instances[0].f == "submit")


def _count_by_period(
    data: ReportData, finding: Finding, instances: Sequence[Operation]
) -> Counter[str]:
    """Count the *instances* that ran during each fault, and before it, by the period's name."""
    spans = sorted((one.invoke.time, ended_ns(one)) for one in instances)
    begins, ends = [begin for begin, _ in spans], sorted(end for _, end in spans)
    periods: Counter[str] = Counter()
    quiet_since, after = -1, ""
    for fault in data.faults:
        name = f"{name_fault(fault)} at {seconds(fault.begin_ns)}"
        end_ns = data.end_ns if fault.end_ns is None else fault.end_ns
        periods[f"during {name}"] = bisect_right(begins, end_ns) - bisect_left(ends, fault.begin_ns)
        quiet = spans[bisect_right(begins, quiet_since) : bisect_left(begins, fault.begin_ns)]
        before = [begin for begin, end in quiet if end < fault.begin_ns]
        if before and finding.kind in _HARMED_LATER:
            lead = seconds(max(fault.begin_ns - before[0], _LEAD_NS_MIN))
            periods[f"in the {lead} before {name}{after}"] = len(before)
        if end_ns > quiet_since:
            quiet_since, after = end_ns, f", after {name_fault(fault)} had ended"
    return periods
