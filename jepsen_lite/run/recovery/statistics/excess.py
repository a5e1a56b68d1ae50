"""Compare the failures that followed a fault with those of a control cluster, which had none."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum, auto
from itertools import accumulate, chain
from typing import Final

from jepsen_lite.run.recovery.statistics.samples import (
    FEW,
    Result,
    Sample,
    are_few_refused,
    later_half,
    repeated_messages,
    share_of,
    since_first_success,
)
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall
from jepsen_lite.support.shares import CERTAIN, Share

ERROR_PERIOD_MIN: Final = 100
"""The fewest requests over which a control's errors are counted, since one stall is no excuse."""


class Excess(IntEnum):
    """Whether a run failed or refused more than its control cluster."""

    NONE = auto()
    DOUBTFUL = auto()
    CERTAIN = auto()


def excess_of(shortfall: Shortfall, control: Mapping[str, Sequence[Sample]]) -> Excess:
    """Compare each node of *shortfall* with all nodes of *control*, whose leader may differ."""
    kind = Result.REFUSED if shortfall.kind in Result.REFUSED else Result.FAILED
    return max(_excess(samples, kind, control) for samples in shortfall.evidence.values())


def has_same_failures(
    failing: Mapping[str, Sequence[Sample]], control: Mapping[str, Sequence[Sample]]
) -> bool:
    """Return whether *control* failed too, and no node of *failing* ended up certainly worse."""
    latest = [later_half(samples) for samples in failing.values()]
    started = map(since_first_success, control.values())
    if not share_of(chain(*latest)).failed or share_of(chain(*started)).failed < FEW:
        return False
    return all(_excess(one, Result.UNSERVED, control) < Excess.CERTAIN for one in latest)


def _excess(
    samples: Sequence[Sample], kind: Result, control: Mapping[str, Sequence[Sample]]
) -> Excess:
    others = _comparable(control.values(), samples)
    return max(
        _excess_in_total(samples, kind, others), _excess_of_new_messages(samples, kind, others)
    )


def _comparable(
    control: Iterable[Sequence[Sample]], samples: Sequence[Sample]
) -> list[Sequence[Sample]]:
    """Return the requests to each node of *control* whose failures can excuse those in *samples*.

    A standby refuses writes, and so does a node that is starting. Neither is an excuse.
    """
    started = map(since_first_success, control)
    return [node for node in started if _has_writes(node) or not _has_writes(samples)]


def _excess_in_total(
    samples: Sequence[Sample], kind: Result, others: Sequence[Sequence[Sample]]
) -> Excess:
    """Compare all results of *kind* with the worst period of any of the *others*."""
    length = len(samples) if kind is Result.REFUSED else max(len(samples), ERROR_PERIOD_MIN)
    peaks = (_peak(node, kind, length) for node in others)
    return _compared(samples, kind, max(peaks, key=lambda share: share.rate, default=Share()))


def _excess_of_new_messages(
    samples: Sequence[Sample], kind: Result, others: Sequence[Sequence[Sample]]
) -> Excess:
    """Count only the messages that the *others* lack, so that a sold-out item hides no other."""
    usual = {one.message for node in others for one in node if one.result in kind}
    new = repeated_messages(samples, kind) - usual
    only_new = [
        one if one.message in new else one._replace(result=Result.SERVED) for one in samples
    ]
    return _compared(only_new, kind, Share(0, sum(map(len, others))))


def _compared(samples: Sequence[Sample], kind: Result, usual: Share) -> Excess:
    """Return whether *kind* is above the tolerance of *usual*, and if so, not by chance."""
    seen = share_of(samples, kind)
    if seen.rate <= usual.tolerance or are_few_refused(samples, kind):
        return Excess.NONE
    return Excess.CERTAIN if seen.exceeds(usual, CERTAIN) else Excess.DOUBTFUL


def _peak(samples: Sequence[Sample], kind: Result, length: int) -> Share:
    """Return the most results of *kind* among *length* consecutive *samples*.

    Without faults, a stock runs out at another time, so the same period cannot be compared.
    """
    length = min(length, len(samples))
    totals = [0, *accumulate(1 if one.result in kind else 0 for one in samples)]
    periods = zip(totals, totals[length:], strict=False)
    return Share(max(end - start for start, end in periods), length)


def _has_writes(samples: Sequence[Sample]) -> bool:
    return any(one.is_write for one in samples)
