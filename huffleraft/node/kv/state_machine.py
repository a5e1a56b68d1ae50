"""The key-value state machine, which applies commands and answers queries on one node.

`transitions` defines the effect of each command, and `queries` defines the queries.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

from huffleraft.core.configuration import Configuration
from huffleraft.core.types import LogIndex
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.keys import OWN
from huffleraft.node.kv import transitions
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.costs import Cost, Costs
from huffleraft.node.kv.history import History
from huffleraft.node.kv.key_rows import (
    HISTORY,
    LEASE_OFFSET,
    LEASES,
    TICKETS,
    decode_row,
    lease_keys_prefix,
    parse_lease_id,
    plain,
)
from huffleraft.node.kv.lease_deadlines import LeaseDeadlines
from huffleraft.node.kv.lease_waits import LeaseWaits
from huffleraft.node.kv.leases import Leases
from huffleraft.node.kv.queries import (
    PAGE_BYTES_MAX,
    PAGE_READ_BYTES_MAX,
    Found,
    Get,
    Hashed,
    LeaseFound,
    LeaseHeld,
    LeaseKeys,
    LeaseOutside,
    Missing,
    Page,
    Renew,
    Renewed,
    Scan,
    Select,
    Selected,
    StateHash,
    TimeLeft,
    decode_query,
    encode_answer,
)
from huffleraft.node.kv.scan import (
    SCANNED_ROWS,
    TOO_LARGE,
    first_key,
    is_in_range,
    merge_changes,
    merged_page,
    read_range,
)
from huffleraft.node.kv.transactions import TRANSACTIONS_SINCE, Transaction
from huffleraft.node.kv.watching import Watches
from huffleraft.node.machine.cache import UNKNOWN
from huffleraft.node.machine.engine import Engine
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.removed_members import level_in
from huffleraft.node.machine.results import Refused
from huffleraft.node.machine.transitions import Applied, may_run
from huffleraft.node.ports import Row

_CHANGE_LEASES: Final = (transitions.TxnEntry, Configuration)


class KvStateMachine(Engine[transitions.Operation]):
    """One node's copy of the key-value store. Implements `ports.StateMachine`."""

    __slots__ = ("_costs", "_waits", "lease_deadlines", "lease_table", "leases", "watches")

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self.watches: Watches | None = None
        """The node's watches. This is None before cluster version 4, when there is no history."""
        self.lease_table = Leases()
        self.leases: Mapping[int, int] = self.lease_table.seconds
        """Maps each lease id to its TTL. A revoked lease has TTL 0 until its keys are deleted."""
        self.lease_deadlines = LeaseDeadlines(self.leases)
        self._costs = Costs(self._reader)
        self._waits = LeaseWaits(self.lease_table, self._get_last_applied)

    # Applying commands.

    _decode = staticmethod(transitions.decode)
    _keys_of = staticmethod(transitions.keys_of)
    _with_ranges = transitions.TxnEntry

    def _reads_ranges(self, operation: transitions.Operation | None) -> bool:
        return isinstance(operation, transitions.TxnEntry) and operation.reads_ranges

    async def _rows_for(
        self, commands: Sequence[transitions.Operation | None]
    ) -> dict[str, Row | None]:
        """Fetch the rows that *commands* need.

        A transaction that reads key ranges is also run here, because it has to read those ranges
        from disk, page by page, as it runs.
        """
        rows = await super()._rows_for(commands)
        logged = commands[0]
        if (
            isinstance(logged, transitions.TxnEntry)
            and logged.reads_ranges
            # A retried transaction does not run again, so it needs no reads.
            and may_run(self._sessions, logged.command.session)
        ):
            running = transitions.transact(rows, self.lease_table, logged, self._level)
            try:
                wanted = next(running)
                while True:
                    wanted = running.send(await self._reader.page(wanted))
            except StopIteration as finished:
                logged.outcome = finished.value
        return rows

    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: transitions.Operation
    ) -> Applied:
        applied = transitions.execute(
            rows, self._sessions, self.lease_table, index, operation, self._level
        )
        if (watches := self.watches) is not None:
            locks: Sequence[str] = ()
            if applied.rows:
                watches.history.add(index, applied.rows)
                if watches.are_any:
                    watches.changed(index, applied.rows)
                if isinstance(operation, _CHANGE_LEASES):
                    locks = self._update_leases(applied.rows)
            if self._waits.are_any:
                self._waits.changed(index, applied.rows, locks)
        elif isinstance(operation, Configuration) and operation.level >= TRANSACTIONS_SINCE:
            self.watches = Watches(History(index), self._get_last_applied)
            self._update_leases(applied.rows)
        return applied

    def _update_leases(self, rows: Sequence[tuple[str, Row | None]]) -> list[str]:
        """Update the lease table from the changed *rows*.

        Return the keys of the locks whose queues a lease has left.
        """
        own = [one for one in rows if one[0][:1] == OWN]
        for key, _ in own:
            if key.startswith(LEASES):
                self.lease_deadlines.forget(parse_lease_id(key))
        return self.lease_table.update(own)

    # Waiting for locks and leases.

    async def wait_for_lock(self, key: str, lease: int, after: LogIndex) -> None:
        """Wait until *lease* can take the lock *key*, or is no longer in the lock's queue.

        This first waits for the entry at index *after* to be applied.
        """

        async def is_ready() -> bool:
            ticket = self.lease_table.tickets.get(lease)
            if ticket is None or ticket.key != key or ticket.is_holder:
                return True
            if self.lease_table.queue(key)[0][1] != lease:
                return False
            row = self._memtable.get(key)
            return (await self._fetch_row(key) if row is UNKNOWN else row) is None

        await self._waits.until(lease, after, is_ready)

    async def wait_for_end(self, lease: int, after: LogIndex) -> None:
        """Wait until all keys of the revoked *lease* have been deleted.

        *after* is the log index at which the lease was revoked.
        """

        async def is_ready() -> bool:
            return self.leases.get(lease) != 0

        await self._waits.until(lease, after, is_ready)

    # Saving and loading the in-memory history and leases.

    def _get_last_applied(self) -> LogIndex:
        return self._last_applied

    def _get_creation_index(self, row: Row, /) -> LogIndex:
        return decode_row(row).created

    def _save(self) -> None:
        if self.watches is not None:
            self._memtable.save(self.watches.history.unsaved_rows())

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        if level_in(members) < TRANSACTIONS_SINCE:
            return
        leases = await self._own_rows(LEASES) + await self._own_rows(TICKETS)
        leases += await self._own_rows(LEASE_OFFSET)
        history = History.of(await self._own_rows(HISTORY)) or History(index + 1)
        self.lease_table.clear()
        self._update_leases(leases)
        self._waits.wake_all()
        if self.watches is None:
            self.watches = Watches(history, self._get_last_applied)
        else:
            self.watches.restart(history, self._last_applied)

    async def _own_rows(self, prefix: str) -> list[tuple[str, Row]]:
        """Read from disk all of the store's internal rows whose keys start with *prefix*."""
        found: list[tuple[str, Row]] = []
        ended = False
        while not ended:
            first = found[-1][0] + "\0" if found else prefix
            page = await self._rows.scan(
                prefix, first, rows_max=SCANNED_ROWS, bytes_max=PAGE_READ_BYTES_MAX
            )
            found += page.rows
            ended = page.ended
        return found

    # Answering queries.

    async def cost(self, work: Transaction | Range, limit: int | None = None) -> Cost:
        """Estimate the cost of a transaction, or of reading at most *limit* keys of a range."""
        if isinstance(work, Transaction):
            return await self._costs.of_transaction(work)
        return await self._costs.of_read(work, limit)

    def recall(self, query: bytes) -> bytes | None:
        """Answer a query from memory, without waiting.

        Return None if that is not possible. The caller must then use the `query` method.
        """
        try:
            decoded = decode_query(query)
        except FrameInvalid as fault:
            return encode_answer(Refused(fault.why))
        if isinstance(decoded, Get):
            row = self._memtable.get(decoded.key)
            return None if row is UNKNOWN else self._answer(row)
        if isinstance(decoded, Renew):
            return encode_answer(Renewed(self.lease_deadlines.renew(decoded.lease)))
        if isinstance(decoded, TimeLeft):
            return encode_answer(Renewed(self.lease_deadlines.left(decoded.lease)))
        if isinstance(decoded, Select) and decoded.only is not None:
            row = self._memtable.get(decoded.only)
            return None if row is UNKNOWN else self._selected(decoded, row)
        return None

    async def query(self, query: bytes) -> bytes:
        """Answer a query.

        The answer includes every entry that was applied before this call returns.

        A `StateHash` query flushes first, so it can raise the same errors as `flush`. An invalid
        query does not raise an exception. It gets a `Refused` answer, so that only its sender is
        affected.
        """
        known = self.recall(query)
        if known is not None:
            return known
        match decode_query(query):
            case Get(key=key):
                return self._answer(await self._fetch_row(key))
            case StateHash():
                return encode_answer(Hashed(*await self.digest()))
            case Scan() as scan:
                return encode_answer(await self._page(scan))
            case Select(only=str(key)) as select:
                return self._selected(select, await self._fetch_row(key))
            case Select(limit=limit, values=values) as select:
                found = await self._read_range(select.keys, limit=limit, values=values)
                if found is None:
                    return encode_answer(Refused(TOO_LARGE))
                returned = tuple(found[:limit] if limit else found)
                return encode_answer(Selected(returned, len(found), self._last_applied))
            case LeaseKeys(lease=lease):
                names = lease_keys_prefix(lease)
                found = await self._read_range(Range.of_prefix(names), limit=0, values=False)
                if found is None:
                    return encode_answer(Refused(TOO_LARGE))
                keys = tuple(one.key.removeprefix(names) for one in found)
                return encode_answer(LeaseHeld(self.leases.get(lease, 0), keys))
            case LeaseOutside(leases=leases, prefix=prefix):
                return encode_answer(LeaseFound(await self._lease_outside(leases, prefix)))
            case Renew() | TimeLeft():
                raise AssertionError("recall() answers these queries from memory")

    async def _lease_outside(self, leases: Sequence[int], prefix: str) -> int:
        """Return the first lease in *leases* that has a key or lock outside *prefix*, or 0 if none.

        A key or lock is outside *prefix* if its name does not start with *prefix*.
        """
        for lease in leases:
            ticket = self.lease_table.tickets.get(lease)
            if ticket is not None and not ticket.key.startswith(prefix):
                return lease
            names = lease_keys_prefix(lease)
            every, inside = Range.of_prefix(names), Range.of_prefix(names + prefix)
            for outside in (every._replace(end=inside.first), every._replace(first=inside.end)):
                # `_read_range` returns None if the range has too many keys. None therefore also
                # means that the lease has keys outside the prefix.
                if await self._read_range(outside, limit=0, values=False) != []:
                    return lease
        return 0

    def _answer(self, row: Row | None) -> bytes:
        if row is None:
            return encode_answer(Missing(self._last_applied))
        return encode_answer(Found(*plain(row), self._last_applied))

    def _selected(self, select: Select, row: Row | None) -> bytes:
        """Encode the answer to a `Select` of a single key, given that key's *row*."""
        keys: tuple[KeyValue, ...] = ()
        if row is not None and select.only is not None:
            keys = (KeyValue.of(select.only, decode_row(row), value=select.values),)
        return encode_answer(Selected(keys, len(keys), self._last_applied))

    async def _read_range(self, keys: Range, *, limit: int, values: bool) -> list[KeyValue] | None:
        """Return all keys in the range, in order, or None if the range is too large.

        The result includes any changes that are applied while this method is reading.

        If *values* is true, the first *limit* keys include their values. A *limit* of 0 means all
        keys. Deletions during the read can move a key that was read without its value into the
        first *limit* keys. The range is then read again.
        """
        while True:
            changes = self._memtable.changes
            disk = await read_range(self._reader, keys, (limit or None) if values else 0)
            if disk is None:
                return None
            if (flushed := await self._flushed_since(changes)) is not None:
                changed = self._memtable.changed(keys.holds, flushed)
                found = merge_changes(disk, changed, values=values)
                if not values or all(one.value is not None for one in found[: limit or None]):
                    return found

    async def _page(self, scan: Scan) -> Page:
        """Return the page that *scan* requests, including changes applied during the read.

        The disk still has the rows of keys that were deleted since the last flush. This method
        reads extra rows to make up for those keys. If a read finds only deleted keys, the method
        reads on from where that read ended.
        """
        is_wanted, first = partial(is_in_range, scan), first_key(scan)
        changes = self._memtable.changes
        while True:
            deleted = sum(row is None for row in self._memtable.changed(is_wanted, {}).values())
            disk = await self._rows.scan(
                scan.prefix,
                first,
                rows_max=scan.limit + min(deleted, SCANNED_ROWS),
                bytes_max=PAGE_BYTES_MAX if scan.values else PAGE_READ_BYTES_MAX,
            )
            if (flushed := await self._flushed_since(changes)) is None:
                first, changes = first_key(scan), self._memtable.changes
                continue
            changed = self._memtable.changed(is_wanted, flushed)
            page = merged_page(scan, disk, changed, self._last_applied)
            if page.keys or page.next is None:
                return page
            first = page.next + "\0"

    async def _fetch_row(self, key: str) -> Row | None:
        """Read the row of *key* from disk. If the key changes meanwhile, return the newer row."""
        while True:
            changes = self._memtable.changes
            fetched = await self._rows.fetch((key,))
            row = self._memtable.get(key)
            if row is not UNKNOWN:
                return row
            if (flushed := await self._flushed_since(changes)) is not None and key not in flushed:
                self._memtable.admit({key: fetched.get(key)})
                return fetched.get(key)

    async def _flushed_since(self, changes: int) -> Mapping[str, Row | None] | None:
        """Return the rows that were flushed during a read from disk, or None to read again.

        *changes* is the value that the memtable's `changes` counter had before the read. The read
        may have run before these rows reached the disk, and they are no longer among the
        memtable's unflushed rows.

        While a snapshot is being restored, the disk may be ahead of memory. In that case, wait for
        the restore to finish and return None.

        This method never yields to the event loop before it returns rows, so they are still
        complete when the caller gets them.
        """
        if self._restoring:
            async with self._flushing:
                return None
        return self._memtable.flushed_since(changes)
