"""Compare the refusals that followed a fault with those of a cluster that had none."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum, auto
from itertools import accumulate

from jepsen_lite.run.health.samples import (
    CERTAIN,
    Result,
    Sample,
    Share,
    are_few_refused,
    repeated_refusals,
    since_first_success,
)
from jepsen_lite.run.health.shortfall import Shortfall


class Excess(IntEnum):
    """Whether a run refused more than its control."""

    NONE = auto()
    DOUBTFUL = auto()
    CERTAIN = auto()


def excess_of(shortfall: Shortfall, control: Mapping[str, Sequence[Sample]]) -> Excess:
    """Compare each node of *shortfall* with all nodes of *control*, whose leader may differ."""
    return max(_excess(samples, control.values()) for samples in shortfall.evidence.values())


def _excess(samples: Sequence[Sample], control: Iterable[Sequence[Sample]]) -> Excess:
    # A standby refuses writes, and so does a node that is starting. Neither is an excuse.
    others = [
        one for one in map(since_first_success, control) if _writes(one) or not _writes(samples)
    ]
    usual = {one.message for own in others for one in own if one.result in Result.REFUSED}
    new = repeated_refusals(samples) - usual
    only_new = [
        one if one.message in new else one._replace(result=Result.SERVED) for one in samples
    ]
    peaks = (_peak(own, len(samples)) for own in others)
    peak = max(peaks, key=lambda share: share.rate, default=Share())
    return max(_compared(samples, peak), _compared(only_new, Share(0, sum(map(len, others)))))


def _compared(samples: Sequence[Sample], usual: Share) -> Excess:
    seen = Share.of(samples, Result.REFUSED)
    if seen.rate <= usual.tolerance or are_few_refused(samples, Result.REFUSED):
        return Excess.NONE
    return Excess.CERTAIN if seen.exceeds(usual, CERTAIN) else Excess.DOUBTFUL


def _peak(samples: Sequence[Sample], length: int) -> Share:
    """Return the most refusals among *length* consecutive *samples*.

    Without faults, a stock runs out at another time, so the same period cannot be compared.
    """
    length = min(length, len(samples))
    totals = [0, *accumulate(int(one.result in Result.REFUSED) for one in samples)]
    return Share(
        max(end - start for start, end in zip(totals, totals[length:], strict=False)), length
    )


def _writes(samples: Sequence[Sample]) -> bool:
    return any(one.is_write for one in samples)
