"""The fault rates and delays of one simulation, which are chosen from its seed.

They vary because a lossy network with fast disks finds different bugs than slow disks with
membership changes. Times are in milliseconds, and probabilities are from 0 to 1.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from random import Random

from huffleraft.core import Limits, Timer

HEARTBEAT, STICKINESS, ELECTION_MAX = 40, 150, 300
LEASE = 130
"""Shorter than stickiness, even if two clocks drift apart by `DRIFT` (O5)."""
DRIFT = 0.05
"""The largest difference between the rates of two clocks."""
_DURATIONS = {
    Timer.HEARTBEAT: (HEARTBEAT, HEARTBEAT),
    Timer.STICKINESS: (STICKINESS, STICKINESS),
    Timer.ELECTION: (STICKINESS, ELECTION_MAX),
    Timer.CHECK_QUORUM: (ELECTION_MAX, ELECTION_MAX),
    Timer.TRANSFER: (STICKINESS, STICKINESS),
    Timer.LEASE: (LEASE, LEASE),
}


def duration(timer: Timer, rate: float, share: float) -> int:
    """Return how many milliseconds *timer* runs on a clock with this *rate*.

    *share* is 0 for the shortest duration and 1 for the longest. Leases are rounded down and other
    timers up, so that rounding never lets a lease outlast stickiness.
    """
    least, most = _DURATIONS[timer]
    real = (least + (most - least) * share) / rate
    return int(real) if timer is Timer.LEASE else int(real) + 1


@dataclass(frozen=True, slots=True)
class Conditions:
    """The environment of a simulated cluster.

    - ``loss``, ``repeats`` and ``slow``: the probability that a message is lost, is duplicated, or
      takes up to ``slow_delay`` instead of ``delay``.
    - ``disk``: the longest time for a write. ``late``: the probability that it is reported late.
    - ``flush``: the longest time between flushes of the state machine.
    - ``snapshot_every``: the number of entries between snapshots.
    - ``lasts``: how long faults are injected. ``faults``: the mean time between two of them.
    - ``changes`` and ``transfers``: the weights of membership changes and transfers among faults.
    - ``bandwidth``: the bytes per millisecond of each link, or 0 for no limit.
    - ``snapshot_time``: how long a snapshot takes to send. Other messages pass it.
    """

    founders: int
    spares: int
    limits: Limits
    loss: float
    repeats: float
    slow: float
    delay: int
    slow_delay: int
    disk: int
    late: float
    flush: int
    snapshot_every: int
    lasts: int
    faults: int
    changes: int
    transfers: int
    think: int
    bandwidth: int = 0
    snapshot_time: int = 0

    def calm(self) -> Conditions:
        """Return these conditions with a reliable network and fast disks."""
        return replace(
            self, loss=0.0, repeats=0.0, slow=0.0, delay=3, disk=2, late=0.0, flush=20
        )  # fmt: skip


def draw(dice: Random) -> Conditions:
    """Return random conditions."""
    founders = dice.choice([1, 2, 3, 3, 3, 3, 4, 5, 5, 7])
    churns = dice.random() < 0.5
    return Conditions(
        founders=founders,
        spares=min(7 - founders, dice.choice([1, 2, 3])) if churns else 0,
        limits=Limits(
            entries_per_append=dice.choice([1, 1, 3, 64]),
            appends_in_flight=dice.choice([1, 2, 8]),
            bytes_in_flight=dice.choice([100, 1 << 20]),
            trailing_entries=dice.choice([0, 1, 5]),
            promotion_lag=dice.choice([0, 5, 100]),
            lease=dice.random() < 0.5,
        ),
        loss=dice.choice([0.0, 0.02, 0.1]),
        repeats=dice.choice([0.0, 0.05, 0.2]),
        slow=dice.choice([0.0, 0.05, 0.15]),
        delay=dice.choice([3, 10, 30]),
        slow_delay=dice.choice([100, 400]),
        disk=dice.choice([2, 10, 40]),
        late=dice.choice([0.0, 0.2]),
        flush=dice.choice([20, 200, 1000]),
        snapshot_every=dice.choice([4, 12, 40, 1000]),
        lasts=dice.choice([500, 1_500, 4_000]),
        faults=dice.choice([100, 250, 600]),
        changes=3 if churns else 0,
        transfers=dice.choice([0, 1, 3]),
        think=dice.choice([10, 40, 100]),
    )
