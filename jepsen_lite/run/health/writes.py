"""Prove that a healed system accepts writes as it did before the faults."""

from __future__ import annotations

import asyncio
from typing import Final

from jepsen_lite.machine.cluster import BaseCluster, ClusterNotReady
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.nemeses.gate import Gate
from jepsen_lite.workload import Recorder
from jepsen_lite.workload.activity import Activity

REQUESTS: Final = 20
"""How many requests are awaited after the healing, so that each common kind is among them."""

ATTEMPTS: Final = 3
"""A kind of operation is stuck if this many requests in a row were not handled."""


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


async def await_first_write(cluster: BaseCluster, activity: Activity, within: float) -> str:
    """Wait until a write has succeeded, or no request is failing. Return the problem, or ""."""

    def works() -> bool:
        return bool(activity.writes or (activity.completed and not activity.never_handled()))

    if await cluster.until(works, within):
        return ""
    return activity.explain(f"no write succeeded in the first {within:g} s, even without faults")


async def await_writes(
    cluster: BaseCluster, activity: Activity, *, writers: int, requests: int, within: float
) -> str:
    """Wait until *writers* nodes have accepted a new write, and no kind of operation is stuck.

    The clients must be running. Also wait for *requests* responses. Give up after *within* seconds.
    Return what is missing, or "".
    """
    since_ns, goal = cluster.now(), activity.completed + requests
    writers = max(writers, min(1, activity.writes))  # Other checks report if none ever succeeded.

    def has_recovered() -> bool:
        has_writers = len(activity.writers_since(since_ns)) >= writers
        return has_writers and activity.completed >= goal and not activity.stuck_since(since_ns, 1)

    await cluster.until(has_recovered, within)
    written = sorted(activity.writers_since(since_ns))
    if writers and not written:
        missing = "no write succeeded"
    elif len(written) < writers:
        missing = (
            f"only {', '.join(written)} accepted writes, but {writers} nodes did at the start,"
        )
    elif stuck := activity.stuck_since(since_ns, ATTEMPTS):
        missing = f"the system handled no {' and no '.join(stuck)}"
    else:
        return ""
    return activity.explain(f"{missing} in the {within:g} s after the faults were healed")


async def await_service(
    cluster: CommandCluster, gate: Gate, activity: Activity, recorder: Recorder, *, every_kind: bool
) -> None:
    """After final requests, wait until clients write and nodes work, or raise `ClusterNotReady`.

    With *every_kind*, each kind of operation that has ever succeeded must do so again.
    """
    when = "after the final requests"
    since_ns, goal = cluster.now(), activity.completed + REQUESTS

    def works() -> bool:
        has_written = bool(activity.writers_since(since_ns)) or not activity.writes
        return has_written and not (every_kind and recorder.has_stalled_since(since_ns))

    within = cluster.target.recovery_seconds
    if not (await cluster.until(lambda: activity.completed >= goal and works(), within) or works()):
        raise ClusterNotReady(activity.explain(f"requests kept failing {when}"))
    await gate.recheck(when)
