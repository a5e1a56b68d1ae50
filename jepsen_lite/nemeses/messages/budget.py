"""How long a sweep is expected to take, and how long it may."""

from __future__ import annotations

from typing import Final

from jepsen_lite.target import Target

BRIEF_SECONDS: Final = 0.15
"""Other requests can overtake a message in this time, and few timeouts expire."""

BUDGET_FACTOR: Final = 15
"""The required trials may take this many time limits. A small service needs a few of the
default ones on an idle machine, and must also finish on a busy one."""

SAMPLE_SHARE: Final = 1 / 3
"""The share of the time limit that the optional trials get after the required ones."""

OVERHEAD_SECONDS: Final = 1.0
"""How long it takes to prepare and check a trial on an idle machine."""

TRACING_SECONDS: Final = 25.0
USUAL_BRIEF_TRIALS: Final = 40
USUAL_SLOW_TRIALS: Final = 20
"""Typical values for the services in `benchmarks/detection`."""


def slow_seconds(target: Target) -> float:
    """Return how long a hold or a kill lasts."""
    return max(target.fault_seconds, 2 * target.operation_seconds)


def expected_seconds(
    target: Target, time_limit: float, *, brief: bool = True, slow: bool = True, shares: int = 1
) -> float:
    """Estimate the faults of one of *shares* runs that divide the *brief* and *slow* trials."""
    required = brief * USUAL_BRIEF_TRIALS * OVERHEAD_SECONDS
    required += slow * USUAL_SLOW_TRIALS * (slow_seconds(target) + OVERHEAD_SECONDS)
    return max(time_limit, TRACING_SECONDS + required / shares + SAMPLE_SHARE * time_limit)
