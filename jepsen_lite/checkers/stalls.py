"""Decide whether a system that is behind has stalled, or is only slow."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

STALL_SHARE: Final = 1 / 3
"""The system has stalled only if it made no progress in this last share of the wait."""

STALL_FACTOR: Final = 1.5
"""A stall must also be this much longer than any earlier pause, as progress may come in bursts."""


def is_advancing(progress: Sequence[float], waited: float) -> bool:
    """Return whether more may follow, given the times of *progress* in a wait of *waited*."""
    *pauses, quiet = (later - earlier for earlier, later in pairwise((0, *progress, waited)))
    stall = max(STALL_SHARE * waited, STALL_FACTOR * max(pauses, default=0))
    return bool(progress) and quiet <= stall
