"""All leases, and the queues of locks, indexed in memory.

This is replicated state: it is built from the store's own rows, and from nothing else.  Each lease
has a row, whose index is where it was granted.  A lease that waits for a lock or holds it also has
a *ticket* row: its value is the lock's key, its version is 1 while the lease waits and 2 once it
holds the lock, and its index is where that began.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from huffleraft.core.types import LogIndex
from huffleraft.kv.key_rows import LEASES, TICKETS, lease_in
from huffleraft.ports import Row

_WAITS: Final = 1
_HOLDS: Final = 2


class Ticket(NamedTuple):
    """A lease's claim on the lock *key*."""

    key: str
    since: LogIndex
    """Where the lease joined the queue; for the holder, where it created the key."""
    is_holder: bool

    @classmethod
    def from_row(cls, row: Row) -> Ticket:
        """Decode a ticket."""
        return cls(row.value.decode(), row.changed_index, row.version == _HOLDS)

    def to_row(self) -> Row:
        """Encode the ticket."""
        return Row(self.key.encode(), _HOLDS if self.is_holder else _WAITS, self.since)


class Leases:
    """The leases and tickets of one state machine, by lease id."""

    def __init__(self) -> None:
        self.seconds: dict[int, int] = {}
        """Each lease's TTL; 0 if it has ended and some of its keys remain to be removed."""
        self.granted: dict[int, LogIndex] = {}
        self.tickets: dict[int, Ticket] = {}
        self._queues: dict[str, list[tuple[LogIndex, int]]] = {}

    def queue(self, key: str) -> Sequence[tuple[LogIndex, int]]:
        """The leases that wait for the lock *key*, in order, each after the index of its ticket."""
        return self._queues.get(key, ())

    def clear(self) -> None:
        """Forget everything."""
        for table in (self.seconds, self.granted, self.tickets, self._queues):
            table.clear()

    def update(self, rows: Iterable[tuple[str, Row | None]]) -> list[str]:
        """Take in changed *rows*, of which None is a deleted one.

        Returns the keys of the locks whose queue a lease has left.
        """
        locks = []
        for key, row in rows:
            if key.startswith(LEASES):
                self._update_lease(lease_in(key), row)
            elif key.startswith(TICKETS):
                lease = lease_in(key)
                old = self.tickets.pop(lease, None)
                if old is not None and not old.is_holder:
                    self._leave_queue(lease, old)
                    locks.append(old.key)
                if row is not None:
                    self._add_ticket(lease, Ticket.from_row(row))
        return locks

    def _update_lease(self, lease: int, row: Row | None) -> None:
        if row is None:
            self.seconds.pop(lease, None)
            self.granted.pop(lease, None)
        else:
            self.seconds[lease], self.granted[lease] = int(row.value), row.changed_index

    def _leave_queue(self, lease: int, ticket: Ticket) -> None:
        queue = self._queues[ticket.key]
        del queue[bisect_left(queue, (ticket.since, lease))]
        if not queue:
            del self._queues[ticket.key]

    def _add_ticket(self, lease: int, ticket: Ticket) -> None:
        self.tickets[lease] = ticket
        if not ticket.is_holder:
            insort(self._queues.setdefault(ticket.key, []), (ticket.since, lease))
