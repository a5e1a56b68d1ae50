"""Find out whether every job passes through a node, although that node finishes none itself.

Its traffic cannot show that, because an idle node may poll. So the node is paused for a moment.
"""

from __future__ import annotations

import asyncio
from typing import Final

from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.run.recovery.workers.watch import Watcher
from jepsen_lite.support.clock import seconds
from jepsen_lite.workload.backlog import Backlog

PAUSES: Final = 2
"""How often the jobs must stall. One pause may catch a node with a lock that the workers need."""

STALL_LATENCIES: Final = 2
STALL_SECONDS_MIN: Final = 1.0
STALL_SECONDS_MAX: Final = 6.0
"""Jobs have stalled if none finishes in `STALL_LATENCIES` times their latency, and at least in
`STALL_SECONDS_MIN`. If that would exceed `STALL_SECONDS_MAX`, no node is paused."""

POLLS_PER_STALL: Final = 10

JOBS_IN_FLIGHT: Final = 3
"""How many jobs may have passed a relay before their submits are acknowledged."""


async def find_relays(watcher: Watcher, within: float) -> None:
    """Record each unseen node that all jobs need. Its role must have no other node.

    Raise `WorkUnfinished` if the work fails before or after a pause.
    """
    record, traffic = watcher.record, await Traffic.of(watcher.cluster)
    unproven = record.unseen.reasons.keys() & record.roles.unproven(traffic)
    alone = [node for node, *others in record.roles if node in unproven and not others]
    for node in alone:
        if record.progress.finished and await _is_relay(watcher, node, within):
            record.roles.relays.add(node)
            record.unseen.remove(node)


async def _is_relay(watcher: Watcher, node: str, within: float) -> bool:
    now = watcher.cluster.now
    for _ in range(PAUSES):
        begin_ns = now()
        await watcher.watch(within)
        has_stalled = await _stalls_jobs(watcher, node, latency=seconds(now() - begin_ns))
        await watcher.watch(within)
        if not has_stalled:
            return False
    return True


async def _stalls_jobs(watcher: Watcher, node: str, latency: float) -> bool:
    """Return whether jobs, which usually take *latency* seconds, stop while *node* is paused."""
    stall = max(STALL_SECONDS_MIN, STALL_LATENCIES * latency)
    if stall > STALL_SECONDS_MAX:
        return False
    try:
        await watcher.cluster.pause([node])
        return await _await_stall(watcher, stall)
    finally:
        watcher.cluster.resume([node])


async def _await_stall(watcher: Watcher, stall: float) -> bool:
    """Return whether no job finishes for *stall* seconds, before too many new ones have."""
    now, read = watcher.cluster.now, watcher.reader.read
    latest = await read()
    if not isinstance(latest, Backlog):
        return False
    most = latest.finished + len(latest.outstanding) + JOBS_IN_FLIGHT
    finished, since_ns = latest.finished, now()
    while isinstance(latest, Backlog) and latest.finished <= most:
        if latest.finished > finished:
            since_ns = now()
        if seconds(now() - since_ns) >= stall:
            return True
        await asyncio.sleep(stall / POLLS_PER_STALL)
        finished, latest = latest.finished, await read()
    return False
