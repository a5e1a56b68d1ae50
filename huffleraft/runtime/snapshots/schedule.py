"""When a node takes a snapshot of its own state machine.  §5.1

A snapshot costs nothing but a flush: the durable rows are the copy.  So it is taken whenever
enough has been applied since the last one, from here or from a leader, counted in entries or in
bytes of commands.  It stands for what is *flushed*, and never for more: the log above it is all
that a crash would leave of the rest (W11).

While snapshots are being sent it may wait for a few times as long, since a peer that has just
installed one goes on from the log that follows it, and would need another if that were gone.
"""

from __future__ import annotations

from huffleraft.core.log import bytes_of
from huffleraft.core.state import Server
from huffleraft.core.types import LogIndex
from huffleraft.ports import DurableStateMachine
from huffleraft.runtime.timers import NEVER
from huffleraft.settings import NodeSettings

_PATIENCE = 4
"""How many times as much may gather while a snapshot is being sent."""


def gathered_before(server: Server, applied: LogIndex) -> int:
    """The bytes that count towards the next snapshot of *server*, which starts at *applied*.

    Those applied since the last one; or, where that is more, what the log holds beyond what may
    stay behind a snapshot.
    """
    included = server.snapshot.last_included_index if server.snapshot else 0
    held = bytes_of(server.log.between(server.log.first_index, applied))
    since = bytes_of(server.log.between(included + 1, applied))
    return max(since, held - server.limits.trailing_bytes)


class SnapshotSchedule:
    """Asks for a flush when a snapshot is due, and says which index to report once it has come."""

    __slots__ = ("_bytes", "_bytes_before", "_entries", "_wanted")

    def __init__(self, settings: NodeSettings, gathered: int = 0) -> None:
        """Begin with *gathered* bytes, as `gathered_before` counts them."""
        self._entries = settings.snapshot_entries
        self._bytes = settings.snapshot_bytes
        self._bytes_before = -gathered
        self._wanted: tuple[LogIndex, int] | None = None

    def asks_for_flush(
        self, *, applied: LogIndex, bytes_applied: int, included: LogIndex, sending: bool
    ) -> bool:
        """Whether to flush now; said once for each snapshot that falls due.

        *included* is where the last snapshot ends, *bytes_applied* is counted since the start.
        """
        patience = _PATIENCE if sending else 1
        due = (
            applied - included >= patience * self._entries
            or bytes_applied - self._bytes_before >= patience * self._bytes
        )
        if self._wanted is not None or applied <= included or not due:
            return False
        self._wanted = applied, bytes_applied
        return True

    def taken(self, flushed: LogIndex) -> LogIndex | None:
        """The index up to which a snapshot may be reported as taken, if one was waited for."""
        if self._wanted is None or flushed < self._wanted[0]:
            return None
        self._bytes_before = self._wanted[1]
        self._wanted = None
        return flushed


class FlushSchedule:
    """A flush falls due an *interval* (seconds) after the first change since the last one."""

    __slots__ = ("_asked", "_flushed", "_interval", "_machine", "due")

    def __init__(self, machine: DurableStateMachine, interval: float) -> None:
        self._machine = machine
        self._interval = interval
        self._asked = self._flushed = machine.last_applied
        self.due = NEVER

    def is_due(self, now: float) -> bool:
        """Whether to flush now; said once for each time that falls due."""
        if (flushed := self._machine.flushed_index) > self._flushed:  # for whatever reason
            self.due = NEVER
            self._asked = self._flushed = flushed
        if now >= self.due:
            self.due = NEVER
            self._asked = self._machine.last_applied
            return True
        if self.due == NEVER and self._machine.last_applied > self._asked:
            self.due = now + self._interval
        return False
