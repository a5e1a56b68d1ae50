"""Start requests at random times, as Maelstrom does."""

from __future__ import annotations

import asyncio
from random import Random

from jepsen_lite.workload.processes import RateLimit


class RandomArrivals(RateLimit):
    """Starts *rate* operations per second on average, with exponentially distributed gaps.

    Nodes respond so quickly that evenly spaced requests would never race with each other.
    """

    def __init__(self, rate: float, rng: Random) -> None:
        super().__init__()
        self._rate, self._rng = rate, rng

    async def turn(self) -> None:
        """Wait until another operation may start."""
        now = asyncio.get_running_loop().time()
        self._next = max(now, self._next + self._rng.expovariate(self._rate))
        await asyncio.sleep(self._next - now)
