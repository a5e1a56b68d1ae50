"""Relate all the operations of a finding to the faults, which often points to the cause."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter

from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.data import ReportData, ended_ns
from jepsen_lite.report.wording import name_fault, seconds

_PERIODS_MAX = 3


def describe_coincidence(data: ReportData, finding: Finding) -> str:
    """Return a sentence on when the operations that *finding* counts ran, or an empty string.

    A write can be lost by a fault that starts after it, or by one that has just ended. For lost
    writes that ran between two faults, the sentence therefore names both. The same goes for jobs.

    Damage can show long after its fault, so operations that overlap no fault do not clear any.
    """
    if data.results.names_cause:
        return ""
    instances = data.instances(finding)
    # If all faults are power losses, `outages` says the same more precisely.
    if len(instances) <= 1 or len(data.faults) == len(data.power_losses):
        return ""
    if finding.kind == "duplicated" and instances[0].f == "submit":
        return ""  # A history shows when a job was submitted, but not when it ran.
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
        if before and finding.kind in {"lost", "stuck", "unfinished"}:
            lead = seconds(max(fault.begin_ns - before[0], 10**8))
            periods[f"in the {lead} before {name}{after}"] = len(before)
        if end_ns > quiet_since:
            quiet_since, after = end_ns, f", after {name_fault(fault)} had ended"
    common = periods.most_common(_PERIODS_MAX)
    if everywhere := [when for when, times in common if times == len(instances)]:
        every = "Both" if len(instances) == 2 else f"All {len(instances):,}"
        return f"{every} affected operations ran {' and '.join(everywhere)}."
    parts = [f"{times:,} ran {when}" for when, times in common if times]
    if not parts:
        shown_ns = max([ends[-1], *map(ended_ns, data.proof(finding))])
        return "" if data.faults_between(0, shown_ns) else "This happened before the first fault."
    return f"Of the {len(instances):,} affected operations, {'; '.join(parts)}."
