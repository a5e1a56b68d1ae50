"""Lets tasks on one node wait for a lease to change. None of this state is replicated."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable

import anyio

from huffleraft.core.types import LogIndex
from huffleraft.node.kv.key_rows import LEASES, TICKETS, parse_lease_id
from huffleraft.node.kv.leases import Leases
from huffleraft.node.ports import Row


class LeaseWaits:
    """Tracks the tasks that wait on leases, and wakes only those that a change affects.

    *applied* returns the index of the last entry that the state machine has applied.
    """

    def __init__(self, leases: Leases, applied: Callable[[], LogIndex]) -> None:
        self._leases = leases
        self._applied = applied
        self._by_lease: dict[int, dict[anyio.Event, None]] = {}
        self._behind: dict[anyio.Event, LogIndex] = {}
        """Maps each waiting task's event to the log index that the task is waiting for."""
        self.are_any = False

    async def until(
        self, lease: int, after: LogIndex, is_ready: Callable[[], Awaitable[bool]]
    ) -> None:
        """Wait until the entry at index *after* is applied and *is_ready* returns true.

        *is_ready* is called again whenever *lease* changes. If the lease is waiting for a lock,
        *is_ready* is also called whenever the lease may have become able to take that lock.
        """
        while True:
            wakeup = anyio.Event()
            self._by_lease.setdefault(lease, {})[wakeup] = None
            self.are_any = True
            try:
                if self._applied() < after:
                    self._behind[wakeup] = after
                elif await is_ready():
                    return
                await wakeup.wait()
            finally:
                self._behind.pop(wakeup, None)
                del self._by_lease[lease][wakeup]
                if not self._by_lease[lease]:
                    del self._by_lease[lease]
                self.are_any = bool(self._by_lease)

    def changed(
        self, index: LogIndex, rows: Iterable[tuple[str, Row | None]], locks: Iterable[str]
    ) -> None:
        """Wake the tasks that the log entry at *index* affects. The entry has just been applied.

        *rows* are the rows that the entry changed. *locks* has the key of each lock from whose
        queue the entry removed a lease.
        """
        for wakeup in [wakeup for wakeup, after in self._behind.items() if after <= index]:
            del self._behind[wakeup]
            wakeup.set()
        for key, row in rows:
            if key.startswith((LEASES, TICKETS)):
                self._wake(parse_lease_id(key))
            elif row is None:
                self._wake_first(key)
        for key in locks:
            self._wake_first(key)

    def wake_all(self) -> None:
        """Wake every waiting task. Call this after the whole state has been replaced."""
        for lease in self._by_lease:
            self._wake(lease)

    def _wake_first(self, key: str) -> None:
        if queue := self._leases.queue(key):
            self._wake(queue[0][1])

    def _wake(self, lease: int) -> None:
        for wakeup in self._by_lease.get(lease, ()):
            wakeup.set()
