"""Find out how many nodes are standbys, by watching the work more than once.

Each function raises `WorkUnfinished` if a wait fails. Once its first wait has succeeded, its count
stands even then. A count that a fault cancels is repeated at the next gate.
"""

from __future__ import annotations

import asyncio

from jepsen_lite.nemeses.gate import WorkUnfinished
from jepsen_lite.run.recovery.workers.standbys import Working, lacks_nodes
from jepsen_lite.run.recovery.workers.watch import STANDBY_SECONDS, Watcher
from jepsen_lite.run.recovery.workers.watched import Watched
from jepsen_lite.support.clock import seconds


async def count_standbys(watcher: Watcher, within: float) -> None:
    """Wait for the work at the first gate, and take the nodes that stay idle for standbys."""
    cluster = watcher.cluster
    begin_ns = cluster.now()
    seen = await watcher.watch(within)
    if watcher.record.roles.finishers:
        # A standby may have helped with the first backlog, or until its primary had started.
        # The later the last worker began, the more likely it is that a handover is in progress.
        if not lacks_nodes(seen.working):
            await asyncio.sleep(min(seconds(cluster.now() - begin_ns), STANDBY_SECONDS))
        try:
            seen = await watcher.watch(within)
        except WorkUnfinished:
            _finish_count(watcher, seen)
            raise
    _finish_count(watcher, seen)


async def recount_standbys(watcher: Watcher, within: float) -> None:
    """Wait for the work at a later gate, and count again if a supposed standby has worked."""
    standbys = watcher.record.standbys
    seen = await watcher.watch(within)
    if woken := standbys.woken(seen.work):
        try:
            await _expect_further_workers(watcher, within)
        except WorkUnfinished:
            standbys.finish_recount(woken)
            raise
        standbys.finish_recount(woken)


def _finish_count(watcher: Watcher, seen: Watched) -> None:
    unseen = set(watcher.cluster.nodes).difference(*seen.working)
    watcher.record.standbys.finish_count(unseen, seen.work)


async def _expect_further_workers(watcher: Watcher, within: float) -> None:
    """Expect more nodes to work if a supposed standby works beside the others, not instead."""
    if not await _grown_groups(watcher, within, after=0):
        return
    # Both work for a moment during a handover, so only a second look counts.
    for group, nodes in (await _grown_groups(watcher, within, after=STANDBY_SECONDS)).items():
        watcher.record.standbys.expect(group, nodes)
        watcher.record.unseen.note_work(nodes)


async def _grown_groups(watcher: Watcher, within: float, *, after: float) -> Working:
    """Return the groups in which more nodes work than expected, *after* some seconds."""
    await asyncio.sleep(after)
    seen = await watcher.watch(within, wants_all=True)
    return watcher.record.standbys.grown(seen.working)
