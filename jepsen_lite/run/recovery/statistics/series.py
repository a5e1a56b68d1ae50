"""Whether a node has served enough requests since a fault for the wait to end.

One success is not enough, because the connections of a pool break one at a time. So a node must
serve a series of requests, which grows with each failure that follows a success.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from jepsen_lite.run.recovery.statistics.samples import (
    FEW,
    MANY,
    Result,
    Sample,
    are_few_refused,
    share_of,
    since_first_success,
)
from jepsen_lite.support.shares import DOUBTFUL, Share

BRIEF_SERIES: Final = FEW
"""The series that follows most faults."""

CLOSE_SERIES: Final = 30
"""The series that follows the fault of a dependency, and ends a run."""

SERIES_PER_FAILURE: Final = 10
LONGEST_SERIES: Final = MANY // 2

LOW_RATE_SERIES: Final = 3 * FEW
"""The least to which a low rate can shorten a series."""

RECENT_SHARE: Final = 1 / 3
"""Requests are recent if they were sent within this share of `recovery_seconds`."""


def has_recovered(
    requests: Sequence[Sample], kind: Result, usual: Share, series: int, recent_ns: float
) -> bool:
    """Return whether results of *kind* are about as rare among a node's *requests* as is *usual*.

    No fewer than *series* successes make up for failures. Requests are recent from *recent_ns*.
    """
    samples = since_first_success(requests)[-MANY:]
    if not samples:
        return not requests
    seen = share_of(samples, kind)
    excess = seen.failed - seen.total * usual.tolerance
    if excess <= 0 or are_few_refused(samples, kind):
        return True
    length = _shortened_at_low_rate(_series_after(excess, series), samples, recent_ns)
    if _ends_with_series(samples, kind, usual, length):
        return True
    has_new_errors = not usual.failed and share_of(samples, kind & Result.ERROR).failed > 1
    return not has_new_errors and _may_be_usual(seen, usual)


def _series_after(excess: float, series: int) -> int:
    """Lengthen *series* for *excess* failures, each of which makes a further one more likely."""
    return min(series + int(SERIES_PER_FAILURE * excess), LONGEST_SERIES)


def _shortened_at_low_rate(length: int, samples: Sequence[Sample], recent_ns: float) -> int:
    """Ask for no more than the recent requests, or a slow load could never finish a series."""
    if samples[0].sent_ns >= recent_ns:
        return length
    recent = [one for one in samples if one.sent_ns >= recent_ns]
    return min(length, max(LOW_RATE_SERIES, len(recent)))


def _ends_with_series(samples: Sequence[Sample], kind: Result, usual: Share, length: int) -> bool:
    """Return whether the last *length* requests were no worse than usual."""
    return len(samples) >= length and share_of(samples[-length:], kind).rate <= usual.rate


def _may_be_usual(seen: Share, usual: Share) -> bool:
    """Return whether many requests show no clear rise. The baseline may miss a rare timeout."""
    return seen.total >= LONGEST_SERIES and not seen.exceeds(usual, DOUBTFUL)
