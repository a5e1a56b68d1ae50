"""Change the clocks of a cluster's nodes, and find out whether their servers notice."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Final

from jepsen_lite.outcome.gaps import Gap, GapCode, in_order

if TYPE_CHECKING:
    from jepsen_lite.machine.cluster.interface import BaseCluster

FAULT: Final = "clock-jump"


class ClockChange:
    """Moves the wall clock of each node by its number of *seconds*, until `undo` is called."""

    def __init__(self, cluster: BaseCluster, seconds: Mapping[str, float]) -> None:
        if cluster.clocks is None:
            raise ValueError("this cluster does not support clock jumps")
        self._clocks = cluster.clocks
        self._stop = threading.Event()
        for node, offset in seconds.items():
            self._clocks.set_offset(node, offset)
        # A node waits while it is being watched, so that cannot be left to a busy event loop.
        threads = ThreadPoolExecutor(len(seconds) or 1, "clock readers")
        self._watches: dict[str, Future[Gap | None]] = {
            node: threads.submit(self._clocks.why_unread, node, *_node(cluster, node), self._stop)
            for node in seconds
        }
        threads.shutdown(wait=False)

    def is_watching(self) -> bool:
        """Return whether the first reading of a changed clock may still come."""
        ended = [watch.result() for watch in self._watches.values() if watch.done()]
        return None not in ended and len(ended) < len(self._watches)

    async def undo(self) -> dict[str, object]:
        """Set the clocks right, and return the evidence as fields of `FaultEffect`."""
        self._stop.set()
        for node in self._watches:
            self._clocks.set_offset(node, 0)
        problems = {node: await asyncio.wrap_future(one) for node, one in self._watches.items()}
        readings = {node: int(problem is None) for node, problem in problems.items()}
        if any(readings.values()) or not problems:
            return {"clock_readings": readings}
        gap = in_order(filter(None, problems.values()))[0]
        return {"clock_readings": readings, "description": gap.reason, "gap": gap}


def unchangeable_clocks(cluster: BaseCluster) -> Gap | None:
    """Return why no node of *cluster* would notice a change of its clock, or None."""
    clocks = cluster.clocks
    if clocks is None:
        return Gap(GapCode.OUT_OF_REACH, FAULT, "the target starts its nodes in its own way")
    if clocks.problem is not None:
        return Gap(clocks.problem_code, FAULT, clocks.problem)
    problems = [clocks.why_unreachable(node, *_node(cluster, node)) for node in cluster.nodes]
    return problems[0] if all(problems) else None


def _node(cluster: BaseCluster, node: str) -> tuple[dict[int, int], tuple[int, ...]]:
    """Return the parent of each process of *node*, and the node's ports."""
    parents = {one.pid: one.parent for one in cluster.nodes[node].family()}
    return parents, cluster.ports(node)
