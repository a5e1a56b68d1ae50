"""A simulated disk whose reads are faster than its writes, which wait for a sync."""

import asyncio
from dataclasses import dataclass

from huffleraft.store.memory import MemoryStore
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk

_READS_PER_WRITE = 40


@dataclass(slots=True)
class Disk(SimulatedDisk):
    is_reading: bool = False

    async def wait(self):
        seconds = self.slowness / (_READS_PER_WRITE if self.is_reading else 1)
        self.is_reading = False
        await asyncio.sleep(self.rng.uniform(0, seconds))


def announce_reads():
    """Make every store of this process tell its `Disk` whether it waits for a read."""
    begin = MemoryStore._begin

    def announcing(store, *, writing):
        store._disk.is_reading = not writing
        return begin(store, writing=writing)

    MemoryStore._begin = announcing
