"""Time and chance of a whole process, by a seed.

To be installed before anything else is imported: some modules keep the clock that they find.

Each simulated machine has a clock of its own, which its nodes see; only the harness has true time.
"""

from __future__ import annotations

import random
import time
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from jepsen_lite.simulation.loop import Life

BEGINNING: Final = 1_800_000_000
"""When every simulation begins, in seconds since 1970."""

UP_SECONDS: Final = 100_000.0
"""How long a machine may have run by then."""

WALL_SECONDS: Final = 3_600.0
"""By how much a wall clock may be wrong."""

JUMP_SECONDS: Final = 10.0
"""After so long it is wrong by something else."""

NODE: ContextVar[Life | None] = ContextVar("node", default=None)
"""Whose code is running; None for the harness and its clients."""


class MachineClock:
    """What one machine takes for the time; *drift* is how far two may run apart (a fraction)."""

    def __init__(self, drift: float) -> None:
        chance = random.Random()
        self._rate = chance.uniform(1 - drift / 2, 1 + drift / 2)
        self._at_beginning = chance.uniform(0, UP_SECONDS)
        self._seed = chance.getrandbits(64)

    def shown(self, seconds: float) -> float:
        """Seconds since its boot, as it counts them, when it is truly *seconds*."""
        return self._at_beginning + self._rate * seconds

    def moment(self, shown: float) -> float:
        """When it shows *shown*, or a nanosecond later: never before."""
        return (shown - self._at_beginning) / self._rate + 1e-9

    def wall(self, seconds: float) -> float:
        """Seconds since 1970, as it has them: wrong, and by something else now and then."""
        wrong = random.Random(f"{self._seed} {seconds // JUMP_SECONDS}")
        return BEGINNING + seconds + wrong.uniform(-WALL_SECONDS, WALL_SECONDS)

    def go_on(self, rate: float, seconds: float) -> None:
        """Count *rate* seconds in each from now on, which is truly *seconds*."""
        self._at_beginning += (self._rate - rate) * seconds
        self._rate = rate


@dataclass(slots=True)
class Clock:
    """True time, and that of whoever asks."""

    seconds: float = 0.0
    """Truly since the beginning."""

    def now(self, _which: int = 0) -> float:
        """What whoever asks takes for the time: a node asks its machine."""
        life = NODE.get()
        return self.seconds if life is None else life.clock.shown(self.seconds)

    def wall(self) -> float:
        """Likewise, in seconds since 1970."""
        life = NODE.get()
        return BEGINNING + self.seconds if life is None else life.clock.wall(self.seconds)


_CHANCE: Final = random.Random()


def reseed(seed: int) -> None:
    """Let all chance, from now on, be that of *seed*."""
    _CHANCE.seed(f"chance {seed}")
    random.seed(_CHANCE.getrandbits(64))


def install() -> Clock:
    """Have all clocks tell the time of the one returned, and all chance come from `reseed`."""
    clock = Clock()
    for name in ("monotonic", "perf_counter"):
        setattr(time, name, clock.now)
        setattr(time, f"{name}_ns", lambda: round(clock.now() * 1e9))
    time.time = clock.wall
    time.time_ns = lambda: round(clock.wall() * 1e9)
    time.clock_gettime = clock.now

    class Seeded(random.Random):
        """As `random.Random`, which without a seed would ask the system."""

        def __init__(self, x: float | str | bytes | bytearray | None = None) -> None:
            super().__init__(_CHANCE.getrandbits(64) if x is None else x)

    random.Random = Seeded  # type: ignore[misc]  # in this process there is no other
    random.SystemRandom = Seeded  # type: ignore[misc, assignment]  # likewise
    return clock
