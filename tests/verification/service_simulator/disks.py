"""A simulated disk whose reads are faster than its writes, which wait for a sync."""

import asyncio
from dataclasses import dataclass

from huffleraft.errors import StorageFull
from huffleraft.store.memory import MemoryStore
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk

_READS_PER_WRITE = 40


@dataclass(slots=True)
class Disk(SimulatedDisk):
    is_reading: bool = False
    refuses: object = None
    """The store whose latest log write found the disk full, if there is one."""

    async def wait(self):
        seconds = self.slowness / (_READS_PER_WRITE if self.is_reading else 1)
        self.is_reading = False
        await asyncio.sleep(self.rng.uniform(0, seconds))


def observe_stores():
    """Make every store of this process tell its `Disk` about reads and refused log writes."""
    begin, write = MemoryStore._begin, MemoryStore.write

    def announcing(store, *, writing):
        store._disk.is_reading = not writing
        return begin(store, writing=writing)

    async def recording(store, writes):
        try:
            await write(store, writes)
        except StorageFull:
            store._disk.refuses = store
            raise
        store._disk.refuses = None

    MemoryStore._begin, MemoryStore.write = announcing, recording
