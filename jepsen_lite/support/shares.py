"""The one statistical test of whether a system serves as it did before."""

from __future__ import annotations

from math import exp, lgamma
from typing import Final, NamedTuple

DOUBTFUL: Final = 0.02
CERTAIN: Final = 1e-4
"""How likely a node that is as reliable as before is to look worse, and to be accused."""


class Share(NamedTuple):
    """Of *total* requests, *failed* were not served."""

    failed: int = 0
    total: int = 0

    @property
    def rate(self) -> float:
        """The share as a number from 0 to 1."""
        return self.failed / (self.total or 1)

    @property
    def tolerance(self) -> float:
        """The highest rate that is still about the same: twice the odds of a failure."""
        return 2 * self.rate / (1 + self.rate)

    def exceeds(self, before: Share, chance: float) -> bool:
        """Return whether this is above the tolerance of *before*, and not by *chance*."""
        return self.rate > before.tolerance and self.is_above(before, chance)

    def is_above(self, other: Share, chance: float) -> bool:
        """Return whether this is above *other*, by Fisher's exact test at *chance*."""
        failed, total = self.failed + other.failed, self.total + other.total
        ways = (
            _log_comb(failed, count) + _log_comb(total - failed, other.total - count)
            for count in range(max(0, failed - self.total), other.failed + 1)
        )
        return sum(exp(one - _log_comb(total, other.total)) for one in ways) < chance


def _log_comb(total: int, chosen: int) -> float:
    return lgamma(total + 1) - lgamma(chosen + 1) - lgamma(total - chosen + 1)
