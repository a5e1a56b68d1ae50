"""A node's settings and their defaults.

Settings control one node's timeouts and buffer sizes. No setting affects the result of a command,
because nodes with different settings would then diverge. Durations are in seconds, and sizes are in
bytes unless the name says otherwise.
"""

from __future__ import annotations

import math
import sys
from dataclasses import dataclass, fields
from typing import Final, SupportsFloat

from huffleraft.core.types import Limits

_NOT_GIVEN: Final = Limits()


def default_trailing_entries(snapshot_entries: int) -> int:
    """Return how many entries a node keeps after a snapshot, unless it is told otherwise.

    They cover a whole interval between snapshots, because sending them to a follower costs far less
    than sending a large store.
    """
    return max(snapshot_entries, Limits().trailing_entries)


def _to_count(name: str, value: object) -> int:
    """Return *value*, which was given for the count or size *name*, as a positive `int`."""
    if isinstance(value, int) and value > 0:
        return int(value)
    if not isinstance(value, SupportsFloat):
        raise TypeError(f"{name} is {value!r}; it must be a number")
    if not float(value) >= 0:
        raise ValueError(f"{name} is {value}; it must be a number above 0")
    return max(1, math.ceil(min(float(value), sys.maxsize)))


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSettings:
    """The timeouts and limits of one node.

    - ``heartbeat < election_min <= election_max`` must hold, or healthy leaders would be replaced.
    - Give every node of a cluster the same election timeouts. While they differ, lease reads may
      need a round trip. On a `MemoryHub` or a network of your own, they may instead be stale
      (obligation O5 in docs/generated/rules.md).

    A count or size may be any kind of number, such as ``1e5``. It is rounded up to an `int`.

    Raises ValueError for values that cannot work, and TypeError if a count is not a number.
    """

    # Elections.

    heartbeat: float = 0.1
    """How often the leader sends heartbeats."""
    election_min: float = 0.6
    """The shortest election timeout."""
    election_max: float = 1.2
    """The longest election timeout. The leader also checks its quorum this often."""

    # Leases (§6.4.1).

    lease_reads: bool = False
    """Whether the leader uses leases, which let it serve reads without contacting its peers.

    Lease reads are linearizable only if the nodes' clock rates differ by at most ``clock_drift``,
    and if each clock keeps running while its machine is suspended. Use the same value on every
    node.
    """
    clock_drift: float = 0.1
    """The largest fraction by which the rates of two nodes' clocks may differ.

    A leader's lease is shorter than ``election_min`` by this fraction, so that it expires before
    another leader can be elected (obligation O5 in docs/generated/rules.md).
    """

    # The core's limits.

    limits: Limits = _NOT_GIVEN
    """By default these are the core's, but with at least ``snapshot_entries`` trailing entries.

    They are chosen when the settings are created, so `dataclasses.replace` keeps them as they are.
    """

    # Requests.

    request_timeout: float = 5.0
    """The default timeout of a request."""
    forward: bool = False
    """Whether a follower forwards HTTP requests to the leader, instead of redirecting the client.

    A request can override this with ``?leader=``.
    """
    requests_outstanding: int = 16_384
    """The maximum number of unanswered requests. Further ones are rejected as overloaded."""
    bytes_waiting: int = 32 << 20
    """The maximum total size of the commands that are waiting to be appended to the log.

    Further commands are rejected as overloaded.
    """
    messages_waiting: int = 4_096
    """The maximum number of peer messages waiting for the main loop. Further ones are dropped."""
    sends_held: int = 16_384
    """The maximum number of outgoing messages that are held back until a write is durable.

    Further messages are dropped. See obligation O3 in docs/generated/rules.md.
    """
    entries_unapplied: int = 65_536
    """If this many committed entries are waiting to be applied, new writes are rejected."""

    # Storage.

    storage_retry: float = 0.25
    """The delay before retrying a write that failed because the disk was full."""
    flush_interval: float = 2.0
    """The longest time before applied changes are flushed from memory to the disk.

    After a restart, unflushed changes are replayed from the log.
    """

    # Snapshots.

    snapshot_entries: int = 30_000
    """Take a snapshot after this many entries have been applied since the last one.

    Each snapshot delays writes while the log is compacted. A lower value shortens that delay, but a
    follower that lags behind then needs to be sent a snapshot sooner.
    """
    snapshot_bytes: int = 64 << 20
    """Take a snapshot after this many bytes of commands have been applied since the last one.

    It is also how much may be written while a flush has to wait, as for a snapshot's installation.
    """

    # The state check.

    verify_interval: float | None = 20.0
    """The time between two state checks, or None to disable the state check.

    In a state check, the leader compares the members' states. It compares a large state one key
    range at a time, and then waits at most this long between two ranges.
    """

    # Links to peers.

    dial_timeout: float = 2.0
    """The timeout for connecting to a peer, and for each side's handshake message."""
    redial_min: float = 0.05
    redial_max: float = 0.5
    """The longest delay before reconnecting to a peer.

    The delay starts at ``redial_min`` and doubles after each failure, with jitter.
    """
    link_idle: float = 5.0
    """A node sends a keepalive on a peer connection that has been idle for this long."""
    link_dead: float = 15.0
    """A node replaces its connections with a peer that sends or accepts no data for this long."""
    frames_waiting: int = 4_096
    """The maximum number of frames queued for one peer. Further ones are dropped."""
    frame_bytes_waiting: int = 32 << 20
    """The maximum bytes queued for one peer. Further frames are dropped.

    Raft messages and forwarded client requests each have a budget of this size.
    """
    newcomers_heard: int = 16
    """The maximum number of connections from nodes that are not in any known configuration."""
    founding_patience: float = 1.0
    """How long an initial member that starts with no data waits for answers from its peers.

    The member asks its peers whether they have seen its node id before. If they have, the member
    has run before and lost its data.
    """
    join_patience: float = 10.0
    """How long a joining node tries to reach a member before it gives up."""

    # Shutdown.

    stop_timeout: float = 5.0
    """The longest time that a shutdown may spend finishing or failing the requests in flight."""

    @property
    def stickiness(self) -> float:
        """How long a node ignores vote requests after it has heard from the leader.

        See obligation O5 in docs/generated/rules.md.
        """
        return self.election_min

    @property
    def lease(self) -> float:
        """How long a leader's lease lasts: `stickiness`, minus an allowance for clock drift.

        See obligation O5 in docs/generated/rules.md.
        """
        return self.stickiness * (1 - self.clock_drift)

    @property
    def check_quorum(self) -> float:
        """How often the leader checks that a quorum is still responding."""
        return self.election_max

    @property
    def transfer(self) -> float:
        """How long a leader waits for the target of a leadership transfer to take over (§3.10)."""
        return self.election_min

    def __post_init__(self) -> None:
        for name in self.__slots__:
            value = getattr(self, name)
            is_number = isinstance(value, int | float) and not isinstance(value, bool)
            if is_number and not 0 < value < math.inf:
                raise ValueError(f"{name} is {value}; it must be a number above 0")
        space = self.bytes_waiting
        for field in fields(NodeSettings):
            if field.type == "int":
                count = _to_count(field.name, getattr(self, field.name))
                object.__setattr__(self, field.name, count)
        if space is True or space < 1:
            raise ValueError(f"bytes_waiting is {space}; no command would fit")
        if self.limits is _NOT_GIVEN:
            trailing = default_trailing_entries(self.snapshot_entries)
            object.__setattr__(self, "limits", Limits(trailing_entries=trailing))
        if self.limits.lease and not self.lease_reads:
            raise ValueError("limits.lease is set and lease_reads is not; set lease_reads alone")
        if self.clock_drift >= 1:
            raise ValueError(
                f"clock_drift is {self.clock_drift:g}; expected a fraction below 1, such as 0.1"
            )
        if not self.heartbeat < self.election_min:
            raise ValueError(
                f"the heartbeat ({self.heartbeat:g} s) must be shorter than the minimum election "
                f"timeout ({self.election_min:g} s); a sixth of that timeout works well"
            )
        if self.election_min > self.election_max:
            raise ValueError(
                f"the election timeout's bounds are {self.election_min:g} and "
                f"{self.election_max:g} s; give the lower one first"
            )
        if self.redial_min > self.redial_max:
            raise ValueError(
                f"the reconnect delay's bounds are {self.redial_min:g} and {self.redial_max:g} s; "
                "give the lower one first"
            )
        if 2 * self.link_idle > self.link_dead:
            raise ValueError(
                f"link_idle ({self.link_idle:g} s) must be at most half of link_dead "
                f"({self.link_dead:g} s), or idle connections will be closed"
            )
