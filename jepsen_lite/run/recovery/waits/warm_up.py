"""Find out how a system serves its clients before the first fault."""

from __future__ import annotations

import asyncio
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.observations import Unready
from jepsen_lite.run.recovery.waits.clock import moment_of
from jepsen_lite.workload.activity import Activity

BASELINE_REQUESTS: Final = 100
"""After this many successes, a share of 10% of failures can be distinguished from chance."""


async def count_writers(cluster: BaseCluster, activity: Activity, seconds: float) -> int:
    """Wait for *seconds*, and return how many nodes accept writes at the same time.

    A node must do so in both halves of that time, or a change of leader would count twice.
    """
    writers = set(cluster.nodes)
    for _ in range(2):
        since_ns = cluster.now()
        await asyncio.sleep(seconds / 2)
        writers &= activity.writers_since(since_ns)
    return len(writers)


async def await_first_write(
    cluster: BaseCluster, activity: Activity, within: float
) -> Unready | None:
    """Wait until a write has succeeded, or no request is failing. Return why neither happened."""

    def works() -> bool:
        return bool(activity.writes or (activity.completed and not activity.never_handled()))

    if await cluster.until(works, within):
        return None
    text = f"no write succeeded in the first {within:g} s, even without faults"
    return Unready(activity.explain(text), are_to_blame=False)


async def await_baseline(cluster: BaseCluster, activity: Activity, recovery_seconds: float) -> None:
    """Wait briefly for enough requests to compare those after the faults with."""
    await cluster.until(
        lambda: activity.completed >= BASELINE_REQUESTS, moment_of(recovery_seconds)
    )
