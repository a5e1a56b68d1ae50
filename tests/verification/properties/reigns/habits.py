"""The choices that hold for a whole schedule.

Each schedule leaves out some kinds of event and has many of others (swarm testing). A bug that
needs three rare events of one kind is then likely in some schedules, and not unlikely in all.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from random import Random

from huffleraft.scripts.cluster import ONE_AT_A_TIME
from huffleraft.scripts.options import ClusterOptions


@dataclass(frozen=True, slots=True)
class Habits:
    """The cluster's options, and the probability of each kind of event when it has a chance.

    ``leaps`` are the changes of more than one voter, ``absences`` cut a server off for a reign or
    more, and ``endings`` end a reign. The last four set up the `scenes`.
    """

    options: ClusterOptions
    writes: float
    reads: float
    changes: float
    leaps: float
    transfers: float
    snapshots: float
    restarts: float
    slow_disks: float
    late_messages: float
    rivals: float
    absences: float
    endings: float
    disk_failures: float
    company: float
    lingering: float
    overtaking: float
    late_repairs: float

    @classmethod
    def draw(cls, dice: Random) -> Habits:
        """Return random habits."""

        def maybe(share: float, *probabilities: float) -> float:
            return dice.choice(probabilities) if dice.random() < share else 0

        changes, reads = maybe(0.55, 0.4, 0.9), maybe(0.45, 0.3, 0.7)
        company = maybe(0.2, 0.5, 0.9)
        servers = dice.choice([3, 4, 4, 4, 5, 5, 6] if changes else [2, 3, 3, 3, 3, 3, 4, 5, 5])
        spares = min(
            dice.choice([0, 0, 0, 1, 2, 3] if changes else [0, 0, 0, 0, 0, 1]), servers - 1
        )
        if company:  # a quorum must be able to do without two servers
            servers, spares = dice.choice([(4, 1), (4, 1), (5, 0), (5, 0), (5, 2), (6, 1)])
        batch = dice.choice([1, 1, 1, 2, 8])
        limits = replace(
            ONE_AT_A_TIME,
            entries_per_append=batch,
            catch_up_entries=batch,
            trailing_entries=dice.choice([0, 0, 0, 1, 2]),
            lease=bool(reads) and dice.random() < 0.5,
        )
        return cls(
            ClusterOptions(servers - spares, spares, limits, sticky=True),
            writes=maybe(0.8, 0.2, 0.6),
            reads=reads,
            changes=changes,
            leaps=maybe(0.65, 0.5, 0.9),
            transfers=maybe(0.5 if limits.lease else 0.3, 0.15, 0.5),
            snapshots=maybe(0.4, 0.3, 0.8),
            restarts=maybe(0.6, 0.1, 0.4),
            slow_disks=maybe(0.4, 0.2, 0.5),
            late_messages=maybe(0.65, 0.15, 0.5),
            rivals=maybe(0.45, 0.15, 0.5),
            absences=dice.choice([0.2, 0.6, 0.9]),
            endings=dice.choice([0.15, 0.3, 0.5]),
            disk_failures=maybe(0.2, 0.1, 0.3),
            company=company,
            lingering=maybe(0.3, 0.8) if changes else 0,
            overtaking=maybe(0.15, 0.2, 0.4),
            late_repairs=maybe(0.2, 0.3, 0.7),
        )
