"""Derive all the randomness of a run from a single seed, which the run prints.

Each component gets its own RNG, identified by a path, as in `derive_rng(7, "network")`. If timing
makes one component draw more or fewer numbers, the other components are unaffected. So differences
in real timing cannot change the fault schedule.
"""

from random import Random


def derive_rng(seed: int, *path: str) -> Random:
    """Return an RNG whose sequence depends only on *seed* and *path*, on any machine."""
    return Random("/".join((str(seed), *path)))
