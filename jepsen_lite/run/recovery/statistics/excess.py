"""Compare the refusals that followed a fault with those of a control cluster, which had none."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum, auto
from itertools import accumulate

from jepsen_lite.run.recovery.statistics.samples import (
    CERTAIN,
    Result,
    Sample,
    Share,
    are_few_refused,
    repeated_refusals,
    since_first_success,
)
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall


class Excess(IntEnum):
    """Whether a run refused more than its control cluster."""

    NONE = auto()
    DOUBTFUL = auto()
    CERTAIN = auto()


def excess_of(shortfall: Shortfall, control: Mapping[str, Sequence[Sample]]) -> Excess:
    """Compare each node of *shortfall* with all nodes of *control*, whose leader may differ."""
    excesses: list[Excess] = []
    for samples in shortfall.evidence.values():
        others = _comparable(control.values(), samples)
        excesses += _excess_in_total(samples, others), _excess_of_new_messages(samples, others)
    return max(excesses)


def _comparable(
    control: Iterable[Sequence[Sample]], samples: Sequence[Sample]
) -> list[Sequence[Sample]]:
    """Return the requests to each node of *control* whose refusals can excuse those in *samples*.

    A standby refuses writes, and so does a node that is starting. Neither is an excuse.
    """
    started = map(since_first_success, control)
    return [node for node in started if _has_writes(node) or not _has_writes(samples)]


def _excess_in_total(samples: Sequence[Sample], others: Sequence[Sequence[Sample]]) -> Excess:
    """Compare all refusals with the worst period of any of the *others*."""
    peaks = (_peak(node, len(samples)) for node in others)
    return _compared(samples, max(peaks, key=lambda share: share.rate, default=Share()))


def _excess_of_new_messages(
    samples: Sequence[Sample], others: Sequence[Sequence[Sample]]
) -> Excess:
    """Count only the messages that the *others* lack, so that a sold-out item hides no other."""
    usual = {one.message for node in others for one in node if one.result in Result.REFUSED}
    new = repeated_refusals(samples) - usual
    only_new = [
        one if one.message in new else one._replace(result=Result.SERVED) for one in samples
    ]
    return _compared(only_new, Share(0, sum(map(len, others))))


def _compared(samples: Sequence[Sample], usual: Share) -> Excess:
    """Return whether the refusals are above the tolerance of *usual*, and if so, not by chance."""
    seen = Share.of(samples, Result.REFUSED)
    if seen.rate <= usual.tolerance or are_few_refused(samples, Result.REFUSED):
        return Excess.NONE
    return Excess.CERTAIN if seen.exceeds(usual, CERTAIN) else Excess.DOUBTFUL


def _peak(samples: Sequence[Sample], length: int) -> Share:
    """Return the most refusals among *length* consecutive *samples*.

    Without faults, a stock runs out at another time, so the same period cannot be compared.
    """
    length = min(length, len(samples))
    totals = [0, *accumulate(1 if one.result in Result.REFUSED else 0 for one in samples)]
    periods = zip(totals, totals[length:], strict=False)
    return Share(max(end - start for start, end in periods), length)


def _has_writes(samples: Sequence[Sample]) -> bool:
    return any(one.is_write for one in samples)
