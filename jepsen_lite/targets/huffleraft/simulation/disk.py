"""The disk of a simulated node, which is occasionally slow or full.

The disk stores a write first and acknowledges it afterwards. If a node is killed while its disk is
slow, an unacknowledged write may or may not have been stored. An acknowledged write is never lost.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import dataclass, field
from random import Random
from typing import ClassVar, Final

from anyio.lowlevel import checkpoint

from huffleraft.node.store.memory import MemoryDisk

PERIOD_SECONDS: Final = 2.0
"""The maximum length of a period in which a disk stays healthy, slow or full.

At the end of each period, the disk's next state is chosen at random.
"""

SLOW: Final = 0.1
"""The probability that the disk is slow during a period."""
SLOWNESS: Final = (0.01, 0.05, 0.2)
"""The choices for a slow disk's maximum write latency, in seconds.

One of them is picked at random each time the disk becomes slow.
"""
FULL: Final = 0.03
"""The probability that the disk is full during a period."""


@dataclass(slots=True)
class SimulatedDisk(MemoryDisk):
    """An in-memory disk with random faults. Its contents survive restarts of its node."""

    faults_disabled: ClassVar[bool] = True
    """Whether random faults are turned off on all simulated disks.

    Only the default schedule turns disk faults on, and only while it injects faults.
    """

    rng: Random = field(default_factory=Random)
    slowness: float = 0.0
    changes_at: float = 0.0
    is_starting: bool = False
    """Whether the node is starting. It would rightly exit on a full disk, so the disk has room."""

    async def wait(self) -> None:
        """Sleep for a random time if the disk is slow, and otherwise just yield to the loop."""
        if not self.faults_disabled and time.monotonic() >= self.changes_at:
            self._start_period()
        if self.slowness:
            await asyncio.sleep(self.rng.uniform(0.0, self.slowness))
        else:
            await checkpoint()

    def reset_faults(self) -> None:
        """Make the disk healthy for `PERIOD_SECONDS`."""
        self.full, self.slowness = False, 0.0
        self.changes_at = time.monotonic() + PERIOD_SECONDS

    def _start_period(self) -> None:
        """Choose at random whether the disk is now healthy, slow or full, and for how long."""
        self.changes_at = time.monotonic() + self.rng.uniform(0.0, PERIOD_SECONDS)
        draw = self.rng.random()
        self.full = draw < FULL and not self.is_starting
        self.slowness = self.rng.choice(SLOWNESS) if FULL <= draw < FULL + SLOW else 0.0
