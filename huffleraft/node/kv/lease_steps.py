"""The transaction steps that grant leases, revoke leases and acquire locks."""

from __future__ import annotations

from huffleraft.core.types import LogIndex
from huffleraft.node.codec.keys import CLIENTS_END, key_bytes
from huffleraft.node.kv.commands import Transact
from huffleraft.node.kv.key_rows import (
    TICKETS,
    KeyState,
    lease_keys_prefix,
    lease_row,
    parse_lease_id,
    ticket_row,
)
from huffleraft.node.kv.leases import Leases, Ticket
from huffleraft.node.kv.limits import LEASE_IDS, LEASE_KEYS_AT_ONCE, STEPS_MAX
from huffleraft.node.kv.refusals import CannotRun
from huffleraft.node.kv.transactions import (
    LOCK_QUEUES_SINCE,
    LOCKED_KEYS_SINCE,
    Acquire,
    Done,
    End,
    named_leases,
)
from huffleraft.node.kv.workspace import Reading, Workspace
from huffleraft.node.machine.ranges import Range
from huffleraft.node.ports import Row


class LeaseSteps:
    """Runs the lease and lock steps of the transaction in *command*, writing the changes to *work*.

    *leases* holds the leases as they were before the transaction. The transaction may revoke a
    lease only if all of the lease's keys start with the command's prefix.
    """

    def __init__(self, work: Workspace, leases: Leases, level: int, command: Transact) -> None:
        self._work = work
        self._leases = leases
        self._level = level
        self._transaction = command.transaction
        self._prefix = command.prefix
        self._ids_generated = 0

    def require(self, lease: int) -> None:
        """Raise CannotRun unless *lease* exists and has not been revoked."""
        found = self._find(lease)
        if found is None or not found[0]:
            raise CannotRun("lease-unknown", lease=lease)

    def require_writable(self, key: str, state: KeyState | None) -> None:
        """Raise CannotRun if *key*, whose current state is *state*, is somebody else's held lock.

        A transaction counts as the holder's if it names the lock's lease.
        """
        if state is None or not state.lease or self._level < LOCKED_KEYS_SINCE:
            return
        ticket = self._ticket(state.lease)
        is_lock = ticket is not None and ticket.created(key, state)
        if is_lock and state.lease not in named_leases(self._transaction):
            raise CannotRun("key-locked", key)

    def grant(self, lease: int, ttl: int) -> int:
        """Grant a lease with the id *lease*, and return the id. If *lease* is 0, generate an id."""
        lease = lease or self._new_id()
        if self._find(lease) is not None:
            raise CannotRun("lease-taken", lease=lease)
        self._work.changed[lease_row(lease)] = Row(b"%d" % ttl, 1, self._work.index)
        return lease

    def end(self, step: End) -> Reading[Done]:
        """Revoke a lease and delete its keys.

        If the lease has more than LEASE_KEYS_AT_ONCE keys, later log entries delete the rest.
        """
        lease, work = step.lease, self._work
        found = self._find(lease)
        if found is None:
            return Done(succeeded=False)
        _, granted = found
        if step.granted not in (None, granted):
            return Done()
        released = yield from self._give_up_lock(lease)
        names = lease_keys_prefix(lease)
        rows = yield from work.first_keys(Range.of_prefix(names), LEASE_KEYS_AT_ONCE + 1)
        keys = [row.removeprefix(names) for row in rows]
        yield from self._require_within_prefix(lease, keys)
        # Only the number counts, so that a leader can always end the leases that have expired.
        work.coverage.add(keys=len(keys[:LEASE_KEYS_AT_ONCE]))
        for key in keys[:LEASE_KEYS_AT_ONCE]:
            work.delete(key, lease)
        if len(keys) <= LEASE_KEYS_AT_ONCE:
            work.changed[lease_row(lease)] = None
            return Done(released + len(keys))
        index = granted if self._level >= LOCK_QUEUES_SINCE else work.index
        work.changed[lease_row(lease)] = Row(b"0", 1, index)
        return Done(released + LEASE_KEYS_AT_ONCE, lease=lease)

    def acquire(self, step: Acquire) -> Done:
        """Acquire a lock, or join the lock's queue.

        The caller must add the lock's key to the result.
        """
        key, lease, work = step.key, step.lease, self._work
        self.require(lease)
        ticket, state = self._ticket(lease), work.state(key)
        if ticket is not None and ticket.key != key:
            raise CannotRun("lease-taken", key, lease)
        if ticket is not None and ticket.is_holder:
            if state is None or (state.created, state.lease) != (ticket.since, lease):
                raise CannotRun("lease-taken", key, lease)
            return Done(succeeded=True)
        if state is None and self._first_waiter(key) in (None, lease):
            work.put(key, step.value, lease)
            work.changed[ticket_row(lease)] = Ticket(key, work.index, is_holder=True).to_row()
            return Done(1, succeeded=True)
        if ticket is None:
            work.changed[ticket_row(lease)] = Ticket(key, work.index, is_holder=False).to_row()
        return Done(succeeded=False)

    def _new_id(self) -> int:
        lease = self._work.index * STEPS_MAX + self._ids_generated + self._leases.id_offset
        self._ids_generated += 1
        if self._level >= LOCK_QUEUES_SINCE:
            lease %= LEASE_IDS
            while not lease or self._find(lease) is not None:
                lease = (lease + 1) % LEASE_IDS
        return lease

    def _give_up_lock(self, lease: int) -> Reading[bool]:
        """Release the lock that *lease* holds, or remove *lease* from the lock's queue.

        Releasing a lock deletes the lock's key. Below LOCKED_KEYS_SINCE it does so even if a later
        write has detached the key from the lease.

        Return whether a key was deleted.
        """
        ticket = self._ticket(lease)
        if ticket is None:
            return False
        if not ticket.key.startswith(self._prefix):
            raise CannotRun("forbidden", self._prefix, lease)
        self._work.changed[ticket_row(lease)] = None
        state = (yield from self._work.fetch(ticket.key)) if ticket.is_holder else None
        if state is None or state.created != ticket.since:
            return False
        if state.lease != lease and self._level >= LOCKED_KEYS_SINCE:
            return False
        self._work.delete(ticket.key, state.lease)
        return True

    def _require_within_prefix(self, lease: int, first_keys: list[str]) -> Reading[None]:
        outside = [key for key in first_keys if not key.startswith(self._prefix)]
        if self._prefix and not outside and len(first_keys) > LEASE_KEYS_AT_ONCE:
            names = lease_keys_prefix(lease)
            after_prefix = key_bytes(names + self._prefix) + CLIENTS_END
            rest = Range.of_prefix(names)._replace(first=after_prefix)
            outside = yield from self._work.first_keys(rest, 1)
        if outside:
            raise CannotRun("forbidden", self._prefix, lease)

    # These lookups include the changes that the transaction has made so far.

    def _find(self, lease: int) -> tuple[int, LogIndex] | None:
        """Return the TTL of *lease* and the index of its grant, or None if it does not exist."""
        if (name := lease_row(lease)) in self._work.changed:
            row = self._work.changed[name]
            return None if row is None else (int(row.value), row.changed_index)
        seconds = self._leases.seconds.get(lease)
        return None if seconds is None else (seconds, self._leases.granted[lease])

    def _ticket(self, lease: int) -> Ticket | None:
        if (name := ticket_row(lease)) in self._work.changed:
            row = self._work.changed[name]
            return None if row is None else Ticket.from_row(row)
        return self._leases.tickets.get(lease)

    def _first_waiter(self, key: str) -> int | None:
        changed = self._work.changed
        for _, lease in self._leases.queue(key):
            if ticket_row(lease) not in changed:
                return lease
        joined = Ticket(key, self._work.index, is_holder=False).to_row()
        tickets = (name for name in changed if name.startswith(TICKETS))
        return min(
            (parse_lease_id(name) for name in tickets if changed[name] == joined), default=None
        )
