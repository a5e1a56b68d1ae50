"""Count the syncs of a start and of a write, and track which ones power losses have interrupted."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import groupby
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses.survival import WRITES
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.values import join_names
from jepsen_lite.workload.activity import Activity

_RANGES_MAX: Final = 6


@dataclass
class Syncs:
    """The syncs of a start or of a write, on the node that has the most. They count from 0."""

    total: int | None = None
    """How many there were in one measurement, if there has been one."""
    tried: list[int] = field(default_factory=list)
    interrupted: set[int] = field(default_factory=set)

    def untried(self) -> list[int]:
        """Return the syncs at which no power loss has aimed."""
        return sorted(set(range(self.total or 0)).difference(self.tried))

    def note(self, sync: int, *, was_reached: bool) -> None:
        """Note a power loss that aimed at *sync*."""
        self.tried.append(sync)
        if was_reached:
            self.interrupted.add(sync)


class SyncCoverage:
    """The syncs of one run. A start lasts until the first write is acknowledged."""

    def __init__(self, cluster: BaseCluster, activity: Activity) -> None:
        self.start, self.write = Syncs(), Syncs()
        self._cluster, self._activity = cluster, activity
        self._per_write = 0.0
        self._watcher: asyncio.Task[None] | None = None

    @property
    def can_measure(self) -> bool:
        """Whether the nodes have disks, and have acknowledged a write."""
        return self._cluster.disks is not None and self._activity.writes > 0

    async def measure_write(self, within: float) -> None:
        """Count the syncs of a few writes, once. Wait up to *within* seconds for each."""
        if self.write.total is not None or not self.can_measure:
            return
        activity = self._activity
        await activity.next_write(within)
        before, first = await self._counts(), activity.writes
        for _ in range(WRITES):
            await activity.next_write(within)
        syncs = await self._syncs_since(before)
        if writes := activity.writes - first:
            self._per_write = syncs / writes
            self.write.total = max(round(self._per_write), min(syncs, 1))

    async def watch_start(self) -> None:
        """Count the syncs of the coming start, once. All nodes must be down."""
        if self.start.total is None and self.can_measure:
            counting = self._count_start(await self._counts(), self._cluster.now())
            self._watcher = asyncio.create_task(counting)

    async def stop_watching(self, *, has_started: bool) -> None:
        """Complete the count if a write has been acknowledged since, and otherwise abandon it."""
        watcher, self._watcher = self._watcher, None
        if watcher and has_started:
            await watcher
        elif watcher:
            watcher.cancel()

    def gaps(self) -> Iterator[Gap]:
        """Yield a gap for the syncs that were never interrupted, if any were counted."""
        start, write = self.start, self.write
        if not (start.total or write.total):
            return
        # A power loss that waits for more syncs than a write has interrupts a later write.
        in_writes = {sync % write.total for sync in write.interrupted} if write.total else ()
        missed = [*_missed("start", start.total, start.interrupted)]
        missed += _missed("write", write.total, in_writes)
        what = (
            f"never interrupted {', or '.join(missed)}"
            if missed
            else "tried few of the states that each sync can leave, and may have missed rare syncs"
        )
        remedy = "use jepsen-lite crash-test to crash a program at each sync"
        yield Gap(GapCode.METHOD_LIMIT, "power-loss", f"it {what}", remedy)

    async def _count_start(self, before: Mapping[str, int], since_ns: int) -> None:
        activity, first = self._activity, self._activity.writes
        while not activity.writers_since(since_ns):
            await activity.next_write(1)
        syncs = await asyncio.shield(self._syncs_since(before))
        later_writes = max(activity.writes - first - 1, 0)
        self.start.total = max(syncs - int(later_writes * self._per_write), min(syncs, 1))

    async def _counts(self) -> dict[str, int]:
        assert self._cluster.disks is not None
        return {node: one.syncs for node, one in (await self._cluster.disks.counts()).items()}

    async def _syncs_since(self, before: Mapping[str, int]) -> int:
        return max(syncs - before.get(node, 0) for node, syncs in (await self._counts()).items())


def _missed(activity: str, total: int | None, interrupted: Collection[int]) -> Iterator[str]:
    """Yield a phrase for the syncs of *activity* that were not *interrupted*, counting from 1."""
    if total != 0 and not interrupted:
        yield f"any sync of a {activity}"
    elif missed := [sync + 1 for sync in range(total or 0) if sync not in interrupted]:
        groups = groupby(enumerate(missed), lambda pair: pair[1] - pair[0])
        runs = [[sync for _, sync in group] for _, group in groups]
        names = [f"{run[0]}-{run[-1]}" if run[1:] else str(run[0]) for run in runs[:_RANGES_MAX]]
        if rest := sum(map(len, runs[_RANGES_MAX:])):
            names.append(f"{rest} more")
        noun = "syncs" if missed[1:] else "sync"
        yield f"{noun} {join_names(names, 'and')} of about {total} in a {activity}"
