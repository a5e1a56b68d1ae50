"""Admission control: a node's log is given no more at once than it does in a moment.

Heartbeats' answers wait for the disk, and for the bytes that were sent before them, as everything
does that follows the log.  Were all that clients offer appended at once, many clients with large
values would put seconds of work before the next heartbeat, and the leader would be deposed for it.
So commands wait where nothing waits for them, and the log is fed as fast as it is committed.
"""

from __future__ import annotations

import math
from typing import Final

from huffleraft.core import Leader, Server
from huffleraft.ports import Clock
from huffleraft.settings import NodeSettings

ENTRY_BYTES: Final = 1_024
"""What any entry counts for besides its command: about as many bytes take as long."""

_LEAST: Final = 256 << 10
"""Bytes that may be under way in any case: some hundred small commands, as one group commit."""

_FIRST: Final = 3e6
"""Bytes a second, before anything is known."""

_MEMORY: Final = 1.0
"""Seconds: how long ago counts for a third, when the speed is judged."""


class Throughput:
    """Bytes done a second, by what is seen while more waits: else there is nothing to see."""

    __slots__ = ("_done", "_looked", "_seconds", "_since", "is_known", "is_watched")

    def __init__(self) -> None:
        self._done, self._seconds = _FIRST * _MEMORY / 4, _MEMORY / 4
        self._looked = 0.0
        self._since: float | None = None
        self.is_watched = False
        """Whether more waited at the last look."""
        self.is_known = False
        """Whether it was seen for long enough to refuse anybody for it."""

    @property
    def value(self) -> float:
        """Bytes a second; the recent ones count most."""
        return max(self._done, 1.0) / self._seconds

    def look(self, now: float, done: float, *, more: bool) -> None:
        """Note that *done* bytes were done since the last look, and whether *more* waits now."""
        if self._since is not None:
            passed = max(0.0, now - self._looked)
            kept = math.exp(-passed / _MEMORY)
            self._done = self._done * kept + done
            self._seconds = self._seconds * kept + passed
        self._looked = now
        if not more:
            self._since = None
        elif self._since is None:
            self._since = now
        self.is_watched = more
        self.is_known = self._since is not None and now - self._since >= _MEMORY


class Admission:
    """How many more commands a leader's log may be given, and how long others will wait."""

    __slots__ = ("_clock", "_done", "_most", "_span", "_speed", "_under_way")

    def __init__(self, settings: NodeSettings, clock: Clock) -> None:
        limits = settings.limits
        self._clock = clock
        self._span = settings.election_min / 2
        self._most = max(_LEAST, limits.uncommitted_bytes - limits.command_bytes)
        self._speed = Throughput()
        self._under_way = self._done = 0

    @property
    def is_watching(self) -> bool:
        """Whether it has to be told of each turn: commands waited after the last one."""
        return self._speed.is_watched

    def room(self, server: Server) -> float:
        """Bytes that *server* may be given now: all there are, if it does not lead."""
        under_way = _under_way(server)
        self._done = max(0, self._under_way - under_way)
        self._under_way = under_way  # who waits is judged by what is left, before more is given
        if not isinstance(server.role, Leader):
            return math.inf
        return max(_LEAST, min(self._most, self._speed.value * self._span)) - under_way

    def given(self, server: Server, *, more: bool) -> None:
        """Note what *server* has since been given, and whether *more* commands wait."""
        self._speed.look(self._clock.now(), self._done, more=more)
        self._under_way = _under_way(server)

    def wait(self, size: int) -> float:
        """Seconds until *size* bytes more are committed; 0 while that is not known."""
        return (self._under_way + size) / self._speed.value if self._speed.is_known else 0.0


def _under_way(server: Server) -> int:
    role = server.role
    if not isinstance(role, Leader):
        return 0
    return role.uncommitted_bytes + ENTRY_BYTES * (server.log.last_index - server.commit_index)
