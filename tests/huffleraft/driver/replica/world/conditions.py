"""How long links and disks take, and how often they fail."""

from dataclasses import dataclass, replace


@dataclass(frozen=True)
class Conditions:
    """Each pair is the shortest and the longest delay, in seconds."""

    link: tuple[float, float]
    disk: tuple[float, float]
    slow: tuple[float, float] = (0, 0)
    slow_chance: float = 0
    """The chance that a delay is drawn from `slow` instead."""
    copies: tuple[int, ...] = (1,)
    """The choices for how many times a packet arrives."""
    write_error_chance: float = 0
    task_error_chance: float = 0

    def draw(self, usual, rng):
        """Return a delay whose *usual* range is `link` or `disk`."""
        least, most = self.slow if happens(self.slow_chance, rng) else usual
        return least if least == most else rng.uniform(least, most)


def happens(chance, rng):
    return chance > 0 and rng.random() < chance


INSTANT = Conditions(link=(0, 0), disk=(0, 0))
STEADY = Conditions(link=(0.002, 0.002), disk=(0.002, 0.002))
CALM = Conditions(link=(0, 0.01), disk=(0, 0.01))
FAULTY = replace(
    CALM,
    slow=(0, 0.8),
    slow_chance=0.05,
    copies=(0, 2, *[1] * 10),
    write_error_chance=0.004,
    task_error_chance=0.02,
)
