"""Find the power losses that came between an acknowledgement and the read that contradicts it.

This establishes only an order of events. A write that a bug lost earlier is followed by a power
loss too, so no sentence here calls a power loss the cause.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise, takewhile
from math import inf
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.model_table import Losses
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.report.counter_drops import counter_drops
from jepsen_lite.report.data import ReportData, ended_ns, index_after, node_of, off_ns, outcome
from jepsen_lite.report.missing_writes import losses_of, missing_writes
from jepsen_lite.report.wording import clip, describe_request, duration
from jepsen_lite.support.values import counted

_EXAMPLES_MAX: Final = 3
_EXAMPLE_LENGTH_MAX: Final = 50


@dataclass(frozen=True, slots=True)
class Outage:
    """A power loss, and *sentences* on how a finding relates to it.

    *writes* are the missing writes that were acknowledged before it, if they can be identified.
    """

    fault: FaultRecord
    sentences: tuple[str, ...]
    writes: tuple[Operation, ...] = ()


@dataclass(frozen=True, slots=True)
class Outages:
    """The power losses that may explain a finding, and a *remark* on what they cannot explain."""

    found: tuple[Outage, ...] = ()
    remark: str = ""


def outages_of(data: ReportData, finding: Finding) -> Outages:
    """Return the power losses that may explain *finding*."""
    if not data.power_losses:
        return Outages()
    blamed = [one.fault for one in data.results.checks.values() if finding in one.findings]
    if unrecovered := [one for one in data.power_losses if one.id in blamed]:
        return _before_failure(data, unrecovered[0])
    proof = data.proof(finding)
    if not proof:
        return Outages()
    if writes := missing_writes(data, finding):
        return _after_writes(data, writes)
    if losses_of(data) is Losses.IN_COUNTS and (drops := tuple(_counter_outages(data))):
        return Outages(drops)
    return _within_proof(data, finding, proof)


def _between(data: ReportData, begin_ns: int, end_ns: int) -> Sequence[FaultRecord]:
    losses = data.power_losses
    return losses[
        bisect_left(losses, begin_ns, key=off_ns) : bisect_right(losses, end_ns, key=off_ns)
    ]


def _before_failure(data: ReportData, last: FaultRecord) -> Outages:
    """Return *last*, from which the system did not recover, and the power loss before it.

    The earlier one is left out if the system worked again between the two.
    """
    earlier = _between(data, 0, off_ns(last))[:-1]
    in_a_row = takewhile(lambda one: one.bit.kept_down == last.nodes, reversed(earlier))
    for previous in earlier[-1:]:
        start, stop = (index_after(data.history, off_ns(one)) for one in (previous, last))
        served = (ended_ns(one) for one in data.history[start:stop] if outcome(one) == "ok")
        is_restart = previous.kind == last.kind and last.kind.startswith("power-loss-restarting")
        if is_restart or min(served, default=inf) > off_ns(last):
            sentence = "The system had not been seen to recover from the previous power loss."
            if more := list(in_a_row)[1:]:
                sentence += f" The cause may also be in the {len(more)} before that."
            return Outages((Outage(previous, ()), Outage(last, (sentence,))))
    return Outages((Outage(last, ()),))


def _following(operation: Operation, losses: Sequence[FaultRecord]) -> FaultRecord:
    """Return the first of *losses* that hit a node which handled *operation*, or else the first.

    After that power loss, the node either had the write on its disk or had lost it.
    """
    served_by = (operation.completion or operation.invoke).extra.get("served_by")
    handlers = (node_of(operation), served_by)
    hits = (one for one in losses if any(node in one.nodes for node in (*handlers, one.leader)))
    return next(hits, losses[0])


def _after_writes(data: ReportData, writes: Sequence[Operation]) -> Outages:
    """Group the missing *writes* by the power loss that followed each."""
    lines = {write.invoked_at for write in writes}
    groups: defaultdict[int, list[Operation]] = defaultdict(list)
    for write in writes:
        # A response that was sent just before the power went off can arrive after that.
        if losses := _between(data, write.invoke.time, data.end_ns):
            groups[_following(write, losses).id].append(write)
    found = tuple(
        Outage(
            fault,
            (_describe_writes(fault, group, len(writes)), *_survivors(data, fault, group, lines)),
            group,
        )
        for fault in data.power_losses
        if (group := tuple(sorted(groups[fault.id], key=_done_ns)))
    )
    later = len(writes) - sum(len(one.writes) for one in found)
    if not later:
        return Outages(found)
    them = "it" if later == 1 else "them"
    share = _share(later, len(writes))
    return Outages(found, f"{share} began after the last power loss, which cannot explain {them}.")


def _share(some: int, total: int) -> str:
    if some < total:
        return f"{some:,} of the {total:,} missing writes"
    return "The missing write" if total == 1 else f"All {total:,} missing writes"


def _describe_writes(fault: FaultRecord, writes: Sequence[Operation], total: int) -> str:
    requests = map(describe_request, writes[:_EXAMPLES_MAX])
    examples = "; ".join(clip(request, _EXAMPLE_LENGTH_MAX) for request in requests)
    if len(writes) > _EXAMPLES_MAX:
        examples += f"; and {len(writes) - _EXAMPLES_MAX:,} more"
    verb = "was" if len(writes) == 1 else "were"
    did = "acknowledged" if all(outcome(one) == "ok" for one in writes) else "sent"
    shortest, longest = (off_ns(fault) - _done_ns(one) for one in (writes[-1], writes[0]))
    if longest <= 0:
        when = "as the power went off"
    elif shortest <= 0:
        when = f"in the {duration(longest)} before that"
    else:
        when = " to ".join(dict.fromkeys(map(duration, (shortest, longest)))) + " before that"
    return f"{_share(len(writes), total)} {verb} {did} {when}: {examples}."


def _survivors(
    data: ReportData, fault: FaultRecord, writes: Sequence[Operation], missing: Container[int]
) -> Iterator[str]:
    """Yield a sentence if a node kept adds that it got after the missing *writes*.

    A disk usually loses the latest writes, so that points to another cause. Only a set shows it.
    """
    first = writes[0]
    start, stop = (index_after(data.history, time) for time in (_done_ns(first), off_ns(fault)))
    kept = sum(
        (one.f, node_of(one), outcome(one)) == ("add", node_of(first), "ok")
        and one.invoked_at not in missing
        and ended_ns(one) < off_ns(fault)
        for one in data.history[start:stop]
    )
    if kept:
        yield (
            f"{counted(kept, 'later write')} at the same node survived this power loss, "
            "which may point to another cause."
        )


def _done_ns(write: Operation) -> int:
    return ended_ns(write) if outcome(write) == "ok" else write.invoke.time


def _counter_outages(data: ReportData) -> Iterator[Outage]:
    """Yield each power loss after which a counter that only grows was too low."""
    for drop in counter_drops(data):
        read = f"The next read, on line {drop.read.invoked_at}, returned {drop.returned:,}"
        sentences = [f"{read}, although the counter had reached at least {drop.due:,}."]
        if (latest := drop.latest_adds) is not None:
            sentences.append(
                f"It takes the {counted(latest.number, 'add')} of the last "
                f"{duration(latest.lead_ns)} before the power loss to make up the difference."
            )
        yield Outage(drop.fault, tuple(sentences))


def _within_proof(data: ReportData, finding: Finding, proof: Sequence[Operation]) -> Outages:
    """Find a power loss between two operations of *proof*, which contradict each other."""
    steps = [one for one in proof if outcome(one) == "ok"] or list(proof)
    if len(steps) == 1:
        steps[:0] = _previous_like(data, steps[0])
    elif finding.kind in {"lost", "stale"}:
        steps = steps[-2:]  # An earlier one only shows where the old value came from.
    for before, after in reversed(list(pairwise(steps))):
        if losses := _between(data, before.invoke.time, ended_ns(after)):
            fault = _following(before, losses)
            lead = off_ns(fault) - ended_ns(before)
            when = f"{duration(lead)} before that" if lead > 0 else "as the power went off"
            sentence = (
                f"The {clip(before.f)} on line {before.invoked_at} completed {when}, "
                f"and the {clip(after.f)} on line {after.invoked_at} afterwards."
            )
            too = ("That was between the same operations.",)
            others = (Outage(one, too) for one in losses if one is not fault)
            return Outages((Outage(fault, (sentence,)), *others))
    if len(steps) == 1:
        return Outages()
    return Outages(remark="No power loss came between the operations of this proof.")


def _previous_like(data: ReportData, read: Operation) -> list[Operation]:
    """Return the last successful operation like *read* that completed before it, if any."""
    alike = (
        one
        for one in data.history
        if (one.f, one.key, node_of(one), outcome(one)) == (read.f, read.key, node_of(read), "ok")
        and ended_ns(one) < read.invoke.time
    )
    return sorted(alike, key=ended_ns)[-1:]
