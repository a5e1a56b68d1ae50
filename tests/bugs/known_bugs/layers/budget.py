"""Limits how long one kind of test may search for one planted bug."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from itertools import count


class Budget:
    """A limit on a search, in CPU seconds or in Raft steps. Steps do not depend on the machine."""

    def __init__(
        self, seconds: float = math.inf, steps: float = math.inf, first_seed: int | None = None
    ) -> None:
        """Start counting. *first_seed* is a seed that has caught the bug before."""
        self.seconds, self.steps, self.first_seed = seconds, steps, first_seed
        self._began = time.process_time()

    def seeds(self, start: int) -> Iterator[int]:
        """Yield `first_seed`, if it is set, and then the remaining seeds from *start* upwards."""
        if self.first_seed is not None:
            yield self.first_seed
        yield from (seed for seed in count(start) if seed != self.first_seed)

    def spent(self) -> float:
        """Return the CPU seconds used so far."""
        return time.process_time() - self._began

    def is_empty(self, steps: int) -> bool:
        """Whether the budget is used up, given the number of steps taken so far."""
        return steps >= self.steps or self.spent() >= self.seconds

    def share(self, of: int) -> Budget:
        """Return an equal share of the remaining budget. *of* is the number of shares."""
        return Budget(max(0.0, self.seconds - self.spent()) / of, self.steps / of)
