"""Find out whether every job passes through a node, although that node finishes none itself.

Its traffic cannot show that, because an idle node may poll. So the node is paused for a moment.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.support.clock import seconds
from jepsen_lite.workload.backlog import Backlog

STALL_SECONDS: Final = (1.0, 6.0)
"""The range of the time for which no job may finish. Within it, that is twice a job's latency."""

JOBS_IN_FLIGHT: Final = 3
"""How many jobs may have passed a relay before their submits are acknowledged."""


async def stalls_jobs(
    cluster: BaseCluster, node: str, read: Callable[[], Awaitable[object]], latency: float
) -> bool:
    """Return whether jobs, which usually take *latency* seconds, stop while *node* is paused."""
    stall = max(STALL_SECONDS[0], 2 * latency)
    if stall > STALL_SECONDS[1]:
        return False
    try:
        await cluster.pause([node])
        first = latest = await read()
        since_ns = cluster.now()
        while isinstance(first, Backlog) and isinstance(latest, Backlog):
            if latest.finished > first.finished + len(first.outstanding) + JOBS_IN_FLIGHT:
                break
            if seconds(cluster.now() - since_ns) >= stall:
                return True
            await asyncio.sleep(stall / 10)
            finished, latest = latest.finished, await read()
            if isinstance(latest, Backlog) and latest.finished > finished:
                since_ns = cluster.now()
        return False
    finally:
        cluster.resume([node])
