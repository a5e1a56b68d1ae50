"""An in-memory table of all leases, and the queue of waiting leases for each lock.

The table is built only from the store's internal rows, so it is part of the replicated state. Each
lease has a row, whose `index` field is the log index at which the lease was granted.

A lease that waits for a lock or holds one also has a *ticket* row. The ticket's `value` is the
lock's key. Its `version` is 1 while the lease waits and 2 once the lease holds the lock. Its
`index` is the log index at which the lease joined the queue or took the lock.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from huffleraft.core.types import LogIndex
from huffleraft.node.kv.key_rows import LEASE_OFFSET, LEASES, TICKETS, KeyState, parse_lease_id
from huffleraft.node.ports import Row

_WAITS: Final = 1
_HOLDS: Final = 2


class Ticket(NamedTuple):
    """Records that a lease holds the lock *key*, or is waiting in that lock's queue."""

    key: str
    since: LogIndex
    """The log index at which the lease took the lock, or joined the queue if it is waiting."""
    is_holder: bool

    @classmethod
    def from_row(cls, row: Row) -> Ticket:
        """Decode a ticket from its row."""
        return cls(row.value.decode(), row.changed_index, row.version == _HOLDS)

    def created(self, key: str, state: KeyState) -> bool:
        """Return whether this ticket's lease holds the lock *key*, and has created *state*."""
        return self.is_holder and (self.key, self.since) == (key, state.created)

    def to_row(self) -> Row:
        """Encode the ticket as a row."""
        return Row(self.key.encode(), _HOLDS if self.is_holder else _WAITS, self.since)


class Leases:
    """Tracks all leases of a state machine, and which lock each lease holds or waits for."""

    def __init__(self) -> None:
        self.seconds: dict[int, int] = {}
        """The TTL of each lease. A revoked lease has a TTL of 0 until all its keys are deleted."""
        self.granted: dict[int, LogIndex] = {}
        self.tickets: dict[int, Ticket] = {}
        self.id_offset = 0
        """The number that is added to generated ids, so that another cluster's ids are unknown."""
        self._queues: dict[str, list[tuple[LogIndex, int]]] = {}

    def is_held_lock(self, key: str, state: KeyState) -> bool:
        """Return whether *key*, whose current state is *state*, is the key of a held lock."""
        ticket = self.tickets.get(state.lease)
        return ticket is not None and ticket.created(key, state)

    def queue(self, key: str) -> Sequence[tuple[LogIndex, int]]:
        """Return the leases waiting for the lock *key*, in order.

        Each item is a pair: the log index at which the lease joined the queue, and the lease id.
        """
        return self._queues.get(key, ())

    def clear(self) -> None:
        """Remove all leases, tickets and queues."""
        for table in (self.seconds, self.granted, self.tickets, self._queues):
            table.clear()
        self.id_offset = 0

    def update(self, rows: Iterable[tuple[str, Row | None]]) -> list[str]:
        """Update the leases and lock queues from the changed *rows*. None marks a deleted row.

        Return the keys of the locks whose queues a lease has left.
        """
        locks = []
        for key, row in rows:
            if key.startswith(LEASES):
                self._update_lease(parse_lease_id(key), row)
            elif key.startswith(TICKETS):
                lease = parse_lease_id(key)
                old = self.tickets.pop(lease, None)
                if old is not None and not old.is_holder:
                    self._leave_queue(lease, old)
                    locks.append(old.key)
                if row is not None:
                    self._add_ticket(lease, Ticket.from_row(row))
            elif key == LEASE_OFFSET and row is not None:
                self.id_offset = int(row.value)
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
