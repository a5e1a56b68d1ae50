"""Whether the failures of some nodes are still falling, so that the nodes may only be late."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from math import sqrt
from statistics import NormalDist, linear_regression, pstdev
from typing import Final, NamedTuple

from jepsen_lite.run.recovery.statistics.samples import FEW, Result, Sample, since_first_success
from jepsen_lite.support.shares import DOUBTFUL

LONGER_PERIOD: Final = 1.5
"""The length of the second period that is examined, as a multiple of a wait."""

LEVEL_SHARE: Final = 1 / 4
"""A fall has levelled off once it has slowed down to this share of its speed."""


class Fall(NamedTuple):
    """How fast the share of failures fell, and how much of that speed chance can explain."""

    speed: float = 0
    error: float = 0

    @property
    def is_clear(self) -> bool:
        """Whether chance cannot explain it."""
        return self.speed > self.error


def is_improving(
    nodes: Iterable[Sequence[Sample]], kind: Result, until_ns: int, seconds: float
) -> bool:
    """Return whether results of *kind* have clearly fallen, and have not clearly levelled off.

    *nodes* has the requests of each node up to *until_ns*. At a low rate, the last wait of
    *seconds* has too few of them to show a fall, so a longer period is examined too.
    """
    samples = [one for requests in nodes for one in since_first_success(requests)]
    latest = _fall(samples, kind, until_ns, seconds)
    longer = _fall(samples, kind, until_ns, LONGER_PERIOD * seconds)
    return latest.is_clear or (longer.is_clear and not _has_levelled_off(latest, longer))


def _has_levelled_off(latest: Fall, longer: Fall) -> bool:
    """Return whether the *latest* fall is much slower, or slower by more than chance explains."""
    return latest.speed <= max(LEVEL_SHARE * longer.speed, longer.speed - latest.error)


def _fall(samples: Sequence[Sample], kind: Result, until_ns: int, seconds: float) -> Fall:
    """Fit a line to the results of the last *seconds*. Its error is a confidence interval."""
    period = [one for one in samples if one.ended_ns >= until_ns - seconds * 1e9]
    ages = [until_ns - one.ended_ns for one in period]
    failed = [1 if one.result in kind else 0 for one in period]
    if len(set(ages)) < FEW:
        return Fall()
    standard_error = pstdev(failed) / pstdev(ages) / sqrt(len(ages))
    deviations = NormalDist().inv_cdf(1 - DOUBTFUL / 2)
    return Fall(linear_regression(ages, failed).slope, standard_error * deviations)
