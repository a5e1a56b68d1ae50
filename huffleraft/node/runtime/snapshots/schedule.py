"""Decides when a node flushes its state machine, and when it takes a snapshot (§5.1).

A flush writes the state machine's changes to disk. Taking a snapshot requires only a flush, because
the state machine's data on disk serves as the snapshot. A snapshot covers only the entries that
have been *flushed*. After a crash, the later entries can be recovered only from the log (W11).

The node counts the entries and the command bytes that it has applied since it last took or
installed a snapshot. It takes a new snapshot when either count reaches its threshold.
"""

from __future__ import annotations

from huffleraft.core.log import bytes_of
from huffleraft.core.state import Server
from huffleraft.core.types import LogIndex
from huffleraft.driver.timers import NEVER
from huffleraft.node.ports import StateMachine
from huffleraft.node.settings import NodeSettings


def initial_bytes(server: Server, applied: LogIndex) -> int:
    """Return the initial value of the byte counter that triggers the next snapshot.

    When *server* starts, the counter is set to the larger of two amounts:

    - The size of the commands after the last snapshot, up to index *applied*.
    - The number of bytes by which the applied part of the log exceeds the `trailing_bytes` limit.
    """
    included = server.snapshot.last_included_index if server.snapshot else 0
    held = bytes_of(server.log.between(server.log.first_index, applied))
    since = bytes_of(server.log.between(included + 1, applied))
    return max(since, held - server.limits.trailing_bytes)


class SnapshotSchedule:
    """Requests a flush when a snapshot is due, and returns the snapshot's index after the flush."""

    __slots__ = ("_bytes", "_bytes_before", "_entries", "_wanted")

    def __init__(self, settings: NodeSettings, gathered: int = 0) -> None:
        """*gathered* is the initial value of the byte counter (see `initial_bytes`)."""
        self._entries = settings.snapshot_entries
        self._bytes = settings.snapshot_bytes
        self._bytes_before = -gathered
        self._wanted: tuple[LogIndex, int] | None = None

    def asks_for_flush(
        self, *, applied: LogIndex, bytes_applied: int, included: LogIndex, is_urgent: bool = False
    ) -> bool:
        """Return whether to flush because a snapshot is due. Return True only once per snapshot.

        *included* is the last index of the previous snapshot. *bytes_applied* is the total size of
        the commands applied since the node started. *is_urgent* overrides both thresholds.
        """
        due = is_urgent or (
            applied - included >= self._entries or bytes_applied - self._bytes_before >= self._bytes
        )
        if self._wanted is not None or applied <= included or not due:
            return False
        self._wanted = applied, bytes_applied
        return True

    def taken(self, flushed: LogIndex) -> LogIndex | None:
        """Return the new snapshot's last index if the requested flush has just completed."""
        if self._wanted is None or flushed < self._wanted[0]:
            return None
        self._bytes_before = self._wanted[1]
        self._wanted = None
        return flushed


class FlushSchedule:
    """Schedules a state machine flush *interval* seconds after the first unflushed change."""

    __slots__ = ("_asked", "_flushed", "_interval", "_machine", "due")

    def __init__(self, machine: StateMachine, interval: float) -> None:
        self._machine = machine
        self._interval = interval
        self._asked = self._flushed = machine.last_applied
        self.due = NEVER

    def is_due(self, now: float) -> bool:
        """Return whether to flush now. Return True only once for each scheduled flush."""
        # any flush restarts the interval
        if (flushed := self._machine.flushed_index) > self._flushed:
            self.due = NEVER
            self._asked = self._flushed = flushed
        if now >= self.due:
            self.due = NEVER
            self._asked = self._machine.last_applied
            return True
        if self.due == NEVER and self._machine.last_applied > self._asked:
            self.due = now + self._interval
        return False
