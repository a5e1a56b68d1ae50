"""A simulated disk is slow or full for a while, and keeps what it has acknowledged."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from huffleraft.core import Entry, Persist
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import open_memory
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop
from jepsen_lite.targets.huffleraft.simulation.system import Clock


@pytest.mark.parametrize(
    "killed_after,entries,is_acknowledged", [(0.0, 0, False), (0.2, 2, False), (1.0, 2, True)]
)
def test_a_kill_leaves_a_write_whole_or_not_at_all_and_all_that_was_acknowledged(
    killed_after: float, entries: int, is_acknowledged: bool
) -> None:
    disk = SimulatedDisk(rng=Random(1), slowness=0.4)
    acknowledged = asyncio.Event()

    async def write() -> None:
        store, _ = await open_memory(disk, found=Founding("n1", "c0ffee", None))
        group = (Persist(1, entries=(Entry(1, 1, b"a"),)), Persist(2, entries=(Entry(1, 2, b"b"),)))
        await store.write(group)
        acknowledged.set()

    async def kill() -> None:
        writing = asyncio.create_task(write())
        await asyncio.sleep(killed_after)
        writing.cancel()

    loop = SimulatedLoop(Clock())
    loop.run_until_complete(kill())
    loop.close()

    assert (len(disk.entries), acknowledged.is_set()) == (entries, is_acknowledged)


@pytest.mark.parametrize("is_starting", [False, True])
def test_it_is_healthy_slow_or_full_at_random_but_never_full_during_a_start(is_starting) -> None:
    disk, seen = SimulatedDisk(rng=Random(1), is_starting=is_starting), set()
    for _ in range(200):
        disk._start_period()
        seen.add((disk.slowness > 0, disk.full))

    assert seen == {(False, False), (True, False), (False, not is_starting)}
