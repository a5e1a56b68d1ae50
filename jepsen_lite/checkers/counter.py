"""The checker of a counter that starts at zero.

A read must include every add that was acknowledged before the read began. It may also include any
other add that began before the read completed, unless that add failed. This gives a lower and an
upper bound for each read. Amounts may be negative. If none is, `unknown_adds` checks more.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import accumulate
from typing import Final, cast

from jepsen_lite.checkers.evidence import (
    SAMPLE_MAX,
    as_sentences,
    conclude,
    end_of,
    finding,
    is_failed,
    is_final,
    is_ok,
    last_at_each_node,
    mention,
    named,
    reject_result,
    result_of,
)
from jepsen_lite.checkers.final_reads import check_with_final_reads
from jepsen_lite.checkers.unknown_adds import account
from jepsen_lite.history import History, MalformedHistory, Operation
from jepsen_lite.model_table import NEEDS
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import counted, show

PROOF_ADDS_MAX: Final = 6
"""The maximum number of adds that a finding lists."""

SUMS_WORK_MAX: Final = 10**8
"""The limit on the number of optional adds times the range of their sums.

Above it, a final read is only compared with its bounds.
"""


def check(history: History, *, final_only: bool = False, bounds_only: bool = False) -> Check:
    """Check that every read is within its bounds, and that no add is undone or repeated.

    With *bounds_only*, each read is checked by itself, as in Jepsen.

    With *final_only*, the counter is eventually consistent. Each final read must then equal the sum
    of the required adds and some of the optional ones. Any other read may miss any add.
    """
    if final_only:
        return check_with_final_reads(history, lambda marked: _check(marked, final_only=True))
    return _check(history, final_only=False, bounds_only=bounds_only)


def _check(history: History, *, final_only: bool, bounds_only: bool = True) -> Check:
    adds = _Adds(named(history, "add"))
    attempts = named(history, "read")
    reads = list(filter(is_ok, attempts))
    for read in reads:
        if type(result_of(read)) is not int:
            reject_result(read, "an integer")
    marked = any(map(_is_final, attempts))
    finals = last_at_each_node(filter(_is_final, reads)) if marked or final_only else reads[-1:]
    checked = finals if final_only else reads
    wrong = [read for read in checked if not adds.allow(read, exactly=final_only)]
    which = "final read" if final_only else "read"
    compared = adds.required(finals[-1]) if final_only and finals else adds.acknowledged
    acknowledged = counted(len(compared), "acknowledged add")
    passed = f"{counted(len(checked), which)} agreed with {acknowledged}."
    if not checked:
        passed = f"Nothing was checked, because the history has {acknowledged} and no reads."
    findings = list(_findings(adds, checked, wrong, finals))
    if final_only and (beyond := [read for read in reads if not adds.can_reach(read)]):
        findings, wrong = _with_out_of_reach(findings, beyond), wrong or beyond
    is_exact = adds.only_grows and not bounds_only
    if is_exact and not findings:
        surpluses = [(read, _count(read) - adds.bounds(read)[0]) for read in reads]
        if found := account(adds.begun, surpluses):
            lines = set(found.instances or found.operations[-1:])
            findings, wrong = [found], [read for read in reads if read.invoked_at in lines]
    gaps = [] if findings or not finals else _limits(adds, finals[-1], is_exact)
    return conclude(
        "counter",
        history.operations,
        findings,
        needs=NEEDS["eventual-counter" if final_only else "counter"],
        passed=passed,
        details={
            "reads": len(checked),
            "reads_of_writes": sum(map(adds.are_tested_by, checked)),
            "acknowledged_count": len(adds.acknowledged),
            "wrong_count": len(wrong),
            "wrong_reads": [_count(read) for read in wrong[:SAMPLE_MAX]],
            "incomplete": as_sentences(gaps),
        },
        gaps=gaps,
        missing=sum(map(adds.shortfall, finals)),
    )


def _limits(adds: "_Adds", final: Operation, is_exact: bool) -> list[Gap]:
    """Return a gap for what the adds with an unknown outcome can hide, if anything."""
    low, high = adds.bounds(final)
    hidden = "some repeated or lost adds" if is_exact else f"an error of up to {high - low:,}"
    reason = f"adds with an unknown outcome could hide {hidden}"
    return [Gap(GapCode.METHOD_LIMIT, "the exact count", reason)] if low < high else []


def check_final(history: History) -> Check:
    """Check an eventually consistent counter, like Maelstrom's g-counter and pn-counter."""
    return check(history, final_only=True)


def _is_final(read: Operation) -> bool:
    return is_final(read) or read.invoke.extra.get("final?") is True  # Maelstrom writes `final?`.


def _count(read: Operation) -> int:
    return cast("int", result_of(read))


def _amount(add: Operation) -> int:
    return cast("int", add.invoke.value)


class _Adds:
    """The adds that did not fail, with running totals of their positive and negative amounts."""

    def __init__(self, adds: Sequence[Operation]) -> None:
        for add in adds:
            if type(add.invoke.value) is not int:
                reason = f"the value of an add must be an integer, not {show(add.invoke.value)}"
                raise MalformedHistory(add.invoked_at, reason)
        self.begun = [add for add in adds if not is_failed(add)]
        self.acknowledged = sorted(filter(is_ok, adds), key=end_of)
        self.only_grows = all(_amount(add) >= 0 for add in self.begun)
        self._begun_up, self._begun_down = _running_totals(self.begun)
        self._acknowledged_up, self._acknowledged_down = _running_totals(self.acknowledged)

    def _positions(self, read: Operation) -> tuple[int, int]:
        """Return how many adds *read* must include, and how many it may include."""
        return (
            bisect_left(self.acknowledged, read.invoked_at, key=end_of),
            bisect_left(self.begun, end_of(read), key=lambda add: add.invoked_at),
        )

    def required(self, read: Operation) -> list[Operation]:
        """Return the adds that were acknowledged before *read* began."""
        return self.acknowledged[: self._positions(read)[0]]

    def are_tested_by(self, read: Operation) -> bool:
        """Return whether *read* shows some add, or must include one."""
        return bool(_count(read) or self._positions(read)[0])

    def bounds(self, read: Operation) -> tuple[int, int]:
        """Return the lowest and the highest value that *read* may return."""
        required, possible = self._positions(read)
        return (
            self._acknowledged_up[required] + self._begun_down[possible],
            self._acknowledged_down[required] + self._begun_up[possible],
        )

    def shortfall(self, read: Operation) -> int:
        """Return by how much *read* is too low, or 0 if the counter can also fall."""
        return max(0, self.bounds(read)[0] - _count(read)) if self.only_grows else 0

    def can_reach(self, read: Operation) -> bool:
        """Return whether *read* is within the bounds that hold if it may miss any add."""
        possible = self._positions(read)[1]
        return self._begun_down[possible] <= _count(read) <= self._begun_up[possible]

    def allow(self, read: Operation, *, exactly: bool) -> bool:
        """Return whether *read* is within its bounds, and a possible sum if *exactly* is true."""
        low, high = self.bounds(read)
        if not low <= _count(read) <= high:
            return False
        if not exactly:
            return True
        optional = [
            abs(_amount(add))
            for add in self.begun[: self._positions(read)[1]]
            if not is_ok(add) or end_of(add) > read.invoked_at
        ]
        if len(optional) * (high - low) > SUMS_WORK_MAX:
            return True
        sums = 1  # Bit n is set if the counter can be low + n.
        for amount in optional:
            sums |= sums << amount
        return bool(sums >> (_count(read) - low) & 1)


def _running_totals(adds: Sequence[Operation]) -> tuple[list[int], list[int]]:
    amounts = [_amount(add) for add in adds]
    return (
        list(accumulate((max(amount, 0) for amount in amounts), initial=0)),
        list(accumulate((min(amount, 0) for amount in amounts), initial=0)),
    )


def _findings(
    adds: _Adds, reads: Sequence[Operation], wrong: Sequence[Operation], finals: Sequence[Operation]
) -> Iterator[Finding]:
    shortfall = adds.shortfall
    low = [read for read in wrong if shortfall(read) > 0]
    others = [read for read in wrong if shortfall(read) <= 0]
    if low and finals and min(map(shortfall, finals)) > 0:
        best = min(finals, key=shortfall)
        message = f"Acknowledged adds were lost: the counter ended {shortfall(best):,} too low."
        yield _explain("lost", message, adds, best, reads)
        low = []
    if others:
        message = f"{counted(len(others), 'read')} returned a count that the adds cannot explain."
        yield replace(_explain("wrong-count", message, adds, others[0]), instances=_lines(others))
    if low:
        message = f"{counted(len(low), 'read')} missed adds that had been acknowledged."
        yield replace(_explain("stale", message, adds, low[0], reads), instances=_lines(low))


def _with_out_of_reach(findings: Sequence[Finding], reads: Sequence[Operation]) -> list[Finding]:
    """Return *findings*, with one for the *reads* that no replica can return, however late."""
    lines = set(_lines(reads))
    if not any(found.operations[-1] in lines for found in findings):
        findings = [*findings, _out_of_reach(reads)]
    return [replace(found, rules_out_lag=found.operations[-1] in lines) for found in findings]


def _out_of_reach(reads: Sequence[Operation]) -> Finding:
    return finding(
        "wrong-count",
        f"{counted(len(reads), 'read')} returned a count that the adds cannot explain.",
        reads[:1],
        f"{mention(reads[0])} returned {_count(reads[0]):,}.",
        "No choice among the adds that had begun by then reaches that count.",
        instances=reads,
    )


def _lines(reads: Sequence[Operation]) -> tuple[int, ...]:
    return tuple(read.invoked_at for read in reads)


def _explain(
    kind: str, message: str, adds: _Adds, read: Operation, reads: Sequence[Operation] = ()
) -> Finding:
    """Return a finding about *read*.

    A bound is the sum of many adds. One of *reads* is a shorter proof if it came earlier and
    returned more. Otherwise list the last few adds, and give the sum of all of them.
    """
    required = adds.required(read)
    low, high = adds.bounds(read)
    allowed = f"only {low:,}" if low == high else f"only certain values from {low:,} to {high:,}"
    acknowledged = counted(len(required), "add was", "adds were")
    total = sum(map(_amount, required))
    sentences = [
        f"{mention(read)} returned {_count(read):,}.",
        f"Before it began, {acknowledged} acknowledged, with a sum of {total:,}.",
        f"Together with the adds that may have taken effect, that allows {allowed}.",
    ]
    if len(required) <= PROOF_ADDS_MAX:
        return finding(kind, message, (*required, read), *sentences)
    earlier = max((r for r in reads if end_of(r) < read.invoked_at), key=_count, default=None)
    if earlier is not None and _count(earlier) > _count(read):
        before = f"The counter only grows, and {mention(earlier)} returned {_count(earlier):,}."
        return finding(kind, message, (earlier, read), before, *sentences)
    sentences.append(f"Only the last {PROOF_ADDS_MAX} of the acknowledged adds are listed.")
    return finding(kind, message, (*required[-PROOF_ADDS_MAX:], read), *sentences)
