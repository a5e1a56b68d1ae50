"""Limits how long one kind of test may search for one planted bug."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from itertools import count


class Budget:
    """A limit in CPU seconds, or in Raft steps, whose count is the same on every machine."""

    def __init__(
        self, seconds: float = math.inf, steps: float = math.inf, first_seed: int | None = None
    ) -> None:
        """Start counting. *first_seed* is a seed that has caught the bug before."""
        self.seconds, self.steps, self.first_seed = seconds, steps, first_seed
        self._began = time.process_time()

    def seeds(self, start: int) -> Iterator[int]:
        """Yield the first seed, if there is one, and then all others from *start* on."""
        if self.first_seed is not None:
            yield self.first_seed
        yield from (seed for seed in count(start) if seed != self.first_seed)

    def spent(self) -> float:
        """Return the CPU seconds used so far."""
        return time.process_time() - self._began

    def is_empty(self, steps: int) -> bool:
        """Whether the budget is used up after *steps* steps."""
        return steps >= self.steps or self.spent() >= self.seconds

    def share(self, of: int) -> Budget:
        """Split the remaining budget into *of* equal parts, and return one."""
        return Budget(max(0.0, self.seconds - self.spent()) / of, self.steps / of)
