"""Where a cluster runs: its size, distances, disks and settings, and what these let it promise."""

import math
from dataclasses import dataclass, fields

ROUND_TRIPS_PER_ELECTION = 4
"""The manual's lower bound on `election_min`."""
ROUND_TRIPS_PER_TTL = 60
"""The manual's lower bound on the TTL of a lock that must stay held.

A renewal makes two reads within two thirds of the TTL, and a handover may delay them. With 30, a
client whose reads went through a busy follower lost its lock in one run of six.
"""


@dataclass(frozen=True)
class Environment:
    voters: int = 3
    learners: int = 0
    has_class: bool = False
    """Whether the nodes are `RaftMachine`s instead of `RaftStore`s."""
    editions: tuple[str, ...] = ("Counters",)
    """The names in `raffle.EDITIONS` of the first class, and of each later one."""
    part_bytes: int | None = None
    """The size of the entries into which a leader splits a change, if it is not the usual one."""
    level: int | None = None
    """An older cluster version, from which the cluster must first raise itself."""
    latency: float = 0.0
    """The seconds that the slowest link takes in one direction."""
    layout: str = "some"
    """Which links are so slow: `some`, `all`, those of `one` machine, or a `random` part."""
    disk_seconds: float = 0.0
    busy_seconds: float = 0.0
    """How long the application may keep a node's event loop from running."""
    drift: float = 0.0
    heartbeat: float = 0.1
    election_min: float = 0.6
    snapshot_entries: int | None = None
    """If it is set, the log is also short, so that a member soon needs a snapshot."""
    forward: bool = False
    lease_reads: bool = False
    has_small_limits: bool = False
    scarce_polls: str | None = None
    """Whether a `node` or a client's `process` has room for only a few long polls."""
    has_hasty_readers: bool = False
    """Whether `watches` has many readers, which cancel each wait before a client's pause ends."""
    verify_interval: float = 20.0
    has_firewall: bool = False
    """Whether a cut can end with its connections forgotten, while new ones work."""

    @property
    def round_trip(self):
        """The longest time until a peer has stored and acknowledged an entry."""
        return 2 * (self.latency + self.disk_seconds + self.busy_seconds)

    @property
    def has_slow_messages(self):
        """Whether a message can take over half a heartbeat interval until it is handled."""
        return self.latency + self.busy_seconds > self.heartbeat / 2

    @property
    def pace(self):
        """The factor by which timeouts, faults and pauses are longer here than by default."""
        return max(1.0, self.election_min / 0.6)

    @property
    def prompt(self):
        """The seconds within which something must happen when nothing disturbs it.

        A read through a busy follower takes up to seven round trips. On long links, a client may
        first spend twice as long on attempts that it abandons.
        """
        return 1.0 + 21 * self.round_trip

    @property
    def notice(self):
        """How many seconds before an event the callers hear of it, which is enough for a call."""
        return 0.012 + 2 * self.round_trip

    @property
    def timeout(self):
        """The timeout of calls, which outlasts an election."""
        return 5 * self.pace

    @property
    def ttl(self):
        """The shortest TTL with which locks and leases must survive planned changes."""
        return math.ceil(max(3 * self.pace, ROUND_TRIPS_PER_TTL * self.round_trip))

    @property
    def failover_ttl(self):
        """The shortest TTL with which a lock must survive the failure of the leader."""
        return math.ceil(10 * self.pace)

    def expiry(self, ttl):
        """Return the seconds in which a steady leader ends a lease that is not renewed."""
        return 1.25 * ttl + 2 + 12 * self.round_trip

    @property
    def poll_pause(self):
        """How long a client may pause between polls, because there is no room for long ones."""
        return 1.6 if self.scarce_polls else 0.0

    def __str__(self):
        chosen = [one.name for one in fields(self)[1:] if getattr(self, one.name) != one.default]
        return ", ".join(f"{name}={getattr(self, name)}" for name in ["voters", *chosen])


def draw_environment(rng):
    latency = rng.choice([0, 0, 0, 0, 0.01, 0.01, 0.02, 0.04, 0.1, 0.25])
    disk_seconds = rng.choice([0, 0, 0.001, 0.004, 0.01, 0.03, 0.08])
    busy_seconds = rng.choice([0, 0, 0.01])
    shortest = round(ROUND_TRIPS_PER_ELECTION * 2 * (latency + disk_seconds + busy_seconds), 3)
    election_min = max(shortest, rng.choice([0.3, 0.6, 0.6, 0.6, 0.6, 1.5, 3]))
    return Environment(
        voters=rng.choice([1, 2, 3, 3, 3, 3, 3, 4, 5, 5]),
        learners=rng.choice([0, 0, 0, 1]),
        has_class=rng.random() < 0.3,
        level=rng.choice([4, 5, 6]) if rng.random() < 0.2 else None,
        latency=latency,
        layout=rng.choice(["some", "all", "one", "random"]),
        disk_seconds=disk_seconds,
        busy_seconds=busy_seconds,
        drift=rng.choice([0, 0.1]),
        heartbeat=round(election_min / rng.choice([4, 6, 6, 10]), 3),
        election_min=election_min,
        snapshot_entries=rng.choice([None, None, 6, 15, 40]),
        forward=rng.random() < 0.4,
        lease_reads=rng.random() < 0.4,
        has_small_limits=rng.random() < 0.4,
        scarce_polls=rng.choice(["node", "process"]) if rng.random() < 0.1 else None,
        verify_interval=rng.choice([2.0, 20.0]),
    )
