"""Plan faults in rounds. A round contains each kind of fault once, in a seeded random order.

If each fault were drawn independently, a one-minute run could miss the only kind that exposes a
bug. Rounds prevent that. In addition, a fault that had no effect is queued again.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from random import Random
from statistics import fmean
from typing import Final

from jepsen_lite.nemeses.kinds import Kind, fits
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.support.randomness import derive_rng

FAULT_SECONDS: Final = 3.2
FAULT_TIMEOUTS: Final = 2.5
"""The minimum length of a fault, in election timeouts. A shorter fault could go unnoticed."""


@dataclass(frozen=True, slots=True)
class Pace:
    """The durations of faults and of the gaps between them, as (minimum, maximum) in seconds.

    - *fault* is the usual duration of a fault.
    - *calm* is the gap between a fault and the next fault on the same track.
    - *outage* is the duration of a fault that leaves no quorum. It is short because the cluster can
      do nothing without a quorum.
    - *rest* is the gap after a membership change. It is long because each change starts a new node,
      which must receive a snapshot.
    """

    fault: tuple[float, float] = (3.2, 4.0)
    outage: tuple[float, float] = (2.0, 2.5)
    calm: tuple[float, float] = (1.0, 2.0)
    rest: tuple[float, float] = (3.0, 5.0)

    @classmethod
    def of(cls, election_timeout: float) -> Pace:
        """Return fault durations that suit a cluster with the given *election_timeout*.

        Pass the cluster's longest election timeout, in seconds.
        """
        least = max(FAULT_SECONDS, FAULT_TIMEOUTS * election_timeout)
        return cls(fault=(least, max(least * 1.25, least + 0.5)))

    @classmethod
    def lasting(cls, seconds: float) -> Pace:
        """Return a pace at which every fault lasts for at least *seconds*."""
        fault = (seconds, seconds * 1.25)
        return cls(fault=fault, outage=fault, calm=(seconds / 6, seconds / 3), rest=fault)


@dataclass(frozen=True, slots=True)
class PlannedFault:
    """A fault whose kind and timing are fixed, but whose targets have not been chosen yet.

    It lasts for *seconds* and is followed by a gap of *calm* seconds. *roll* is the seed for its
    random choices.
    """

    kind: Kind
    seconds: float
    calm: float
    roll: int

    def dice(self) -> Random:
        """Return this fault's random number generator.

        It picks the fault's targets, and decides whether cut links deliver or drop their held data.
        """
        return Random(self.roll)

    def __str__(self) -> str:
        return f"{self.kind.name} {self.seconds:.1f}s"


class FaultQueue:
    """The queue of planned faults on one track. Faults that cannot start yet are skipped over."""

    def __init__(self, rounds: Iterator[tuple[PlannedFault, ...]]) -> None:
        self._rounds = rounds
        self._faults: deque[PlannedFault] = deque()

    def take(self, may_begin: Callable[[PlannedFault], bool]) -> PlannedFault | None:
        """Remove and return the first queued fault that satisfies *may_begin*, or return None."""
        for fault in self._faults:
            if may_begin(fault):
                self._faults.remove(fault)
                return fault
        return None

    def put_back(self, fault: PlannedFault) -> None:
        """Requeue a *fault* that had no effect, at the end of the current round."""
        self._faults.append(fault)

    def keep_only(self, wanted: Callable[[PlannedFault], bool]) -> None:
        """Drop the faults that are not *wanted*. If none are left, refill from the next round.

        Every round must contain at least one wanted fault.
        """
        self._faults = deque(fault for fault in self._faults if wanted(fault))
        while not self._faults:
            self._faults.extend(fault for fault in next(self._rounds) if wanted(fault))


def fault_rounds(
    track: Track, seed: int, kinds: Sequence[Kind], size: int, pace: Pace
) -> Iterator[tuple[PlannedFault, ...]]:
    """Yield an endless series of rounds, each containing every kind of fault on *track* once.

    *size* is the number of nodes. The same *seed* always gives the same series.
    """
    own = [kind for kind in kinds if kind.track is track and fits(kind, size)]
    rng = derive_rng(seed, track.value)
    while True:
        order = _paired(rng.sample(own, len(own)))
        yield tuple(_planned(kind, rng, size, pace) for kind in order)


def _paired(order: list[Kind]) -> list[Kind]:
    """Reorder a round so that each kind comes before the kind that its `before` names."""
    for kind in tuple(order):
        names = [one.name for one in order]
        if kind.before in names:
            own, other = names.index(kind.name), names.index(kind.before)
            if other < own:
                order[own], order[other] = order[other], kind
    return order


def usual_turn(kind: Kind, size: int, pace: Pace) -> PlannedFault:
    """Return a turn of *kind* whose fault and gap have their average lengths."""
    lengths, gaps = _ranges(kind, size, pace)
    return PlannedFault(kind, fmean(lengths), fmean(gaps), roll=0)


def _ranges(kind: Kind, size: int, pace: Pace) -> tuple[tuple[float, float], tuple[float, float]]:
    lengths = pace.outage if kind.breaks_quorum(size) else pace.fault
    gaps = pace.rest if kind.track is Track.MEMBERS else pace.calm
    return (0.0, 0.0) if kind.momentary else lengths, gaps


def _planned(kind: Kind, rng: Random, size: int, pace: Pace) -> PlannedFault:
    lengths, gaps = _ranges(kind, size, pace)
    return PlannedFault(
        kind,
        seconds=round(rng.uniform(*lengths), 2),
        calm=round(rng.uniform(*gaps), 2),
        roll=rng.getrandbits(32),
    )
