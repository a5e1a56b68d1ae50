"""Admission control: the leader appends only as many commands as it can commit in a short time.

A follower responds to a heartbeat only after it has written the entries that were sent before that
heartbeat. If the leader appended every command on arrival, many clients with large values could
delay the response by seconds, and the leader would lose its leadership. So commands wait in the
request queue, where they do not delay heartbeats. They enter the log only as fast as earlier
entries are committed.
"""

from __future__ import annotations

import math
from typing import Final

from huffleraft.core import Leader, Server
from huffleraft.node.ports import Clock
from huffleraft.node.settings import NodeSettings

ENTRY_BYTES: Final = 1_024
"""The fixed cost of processing a log entry, expressed in bytes.

An entry with an empty command takes about as long to process as this many bytes of command data.
"""

_IN_FLIGHT_MIN: Final = 256 << 10
"""The leader may always have this many uncommitted bytes, however low its throughput is.

This is enough for one group commit of a few hundred small commands.
"""

_INITIAL_THROUGHPUT: Final = 3e6
"""The throughput that is assumed before any has been measured, in bytes per second."""

_DECAY_SECONDS: Final = 1.0
"""The time constant of the throughput average, in seconds.

A sample this old has a weight of 1/e.
"""


class Throughput:
    """A moving average of the bytes committed per second.

    Samples are taken only while commands are queued, because the rate of an idle log does not show
    how fast the log could commit.
    """

    __slots__ = ("_done", "_recorded_at", "_seconds", "_since", "is_known", "is_measuring")

    def __init__(self) -> None:
        self._done, self._seconds = _INITIAL_THROUGHPUT * _DECAY_SECONDS / 4, _DECAY_SECONDS / 4
        self._recorded_at = 0.0
        self._since: float | None = None
        self.is_measuring = False
        """Whether commands were still queued when the last sample was recorded."""
        self.is_known = False
        """Whether the estimate is reliable enough to be used for rejecting requests.

        This is true once commands have been queued without a break for `_DECAY_SECONDS`.
        """

    @property
    def value(self) -> float:
        """The estimated bytes per second. Recent samples have the most weight."""
        return max(self._done, 1.0) / self._seconds

    def record(self, now: float, done: float, *, more: bool) -> None:
        """Record that *done* bytes were committed since the last call.

        *more* is true if commands are still queued.
        """
        if self._since is not None:
            passed = max(0.0, now - self._recorded_at)
            kept = math.exp(-passed / _DECAY_SECONDS)
            self._done = self._done * kept + done
            self._seconds = self._seconds * kept + passed
        self._recorded_at = now
        if not more:
            self._since = None
        elif self._since is None:
            self._since = now
        self.is_measuring = more
        self.is_known = self._since is not None and now - self._since >= _DECAY_SECONDS


class Admission:
    """Decides how many bytes of commands a leader may append, and estimates the queueing delay."""

    __slots__ = ("_clock", "_done", "_in_flight", "_in_flight_max", "_span", "_speed")

    def __init__(self, settings: NodeSettings, clock: Clock) -> None:
        limits = settings.limits
        self._clock = clock
        self._span = settings.election_min / 2
        self._in_flight_max = max(_IN_FLIGHT_MIN, limits.uncommitted_bytes - limits.command_bytes)
        self._speed = Throughput()
        self._in_flight = self._done = 0

    @property
    def is_measuring(self) -> bool:
        """Whether commands are still queued, so that the main loop must sample the throughput."""
        return self._speed.is_measuring

    def room(self, server: Server) -> float:
        """Return how many bytes of commands *server* may accept now. Only a leader has a limit."""
        in_flight = _in_flight(server)
        self._done = max(0, self._in_flight - in_flight)
        self._in_flight = in_flight  # so that `wait` counts only what is still uncommitted
        if not isinstance(server.role, Leader):
            return math.inf
        limit = min(self._in_flight_max, self._speed.value * self._span)
        return max(_IN_FLIGHT_MIN, limit) - in_flight

    def count_run(self, size: int) -> None:
        """Count *size* bytes of commands as done, because the log gets only their changes."""
        self._done += size

    def record_backlog(self, server: Server, *, more: bool) -> None:
        """Sample the throughput and the uncommitted bytes, after *server* has accepted commands.

        *more* is true if commands are still queued.
        """
        self._speed.record(self._clock.now(), self._done, more=more)
        self._in_flight = _in_flight(server)

    def wait(self, size: int) -> float:
        """Estimate how many seconds it would take to commit *size* more bytes, or 0 if unknown."""
        return (self._in_flight + size) / self._speed.value if self._speed.is_known else 0.0


def _in_flight(server: Server) -> int:
    role = server.role
    if not isinstance(role, Leader):
        return 0
    return role.uncommitted_bytes + ENTRY_BYTES * (server.log.last_index - server.commit_index)
