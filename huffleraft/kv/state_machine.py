"""The key-value store as a state machine: its rules are `transitions`, its questions `queries`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from huffleraft.core.configuration import Configuration
from huffleraft.core.types import LogIndex
from huffleraft.errors import FrameInvalid
from huffleraft.kv import transitions
from huffleraft.kv.branches import reads_ranges
from huffleraft.kv.changes import KeyValue
from huffleraft.kv.history import History
from huffleraft.kv.key_rows import (
    HISTORY,
    LEASES,
    TICKETS,
    keys_of_lease,
    lease_in,
    plain,
    state_of,
)
from huffleraft.kv.lease_terms import LeaseTerms
from huffleraft.kv.lease_waits import LeaseWaits
from huffleraft.kv.leases import Leases
from huffleraft.kv.queries import (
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
from huffleraft.kv.scan import (
    SCANNED_ROWS,
    TOO_LARGE,
    first_key,
    is_in_range,
    merged,
    merged_page,
    read_range,
)
from huffleraft.kv.transactions import TRANSACTIONS_SINCE
from huffleraft.kv.watching import Watches
from huffleraft.machine.cache import UNKNOWN
from huffleraft.machine.engine import Engine
from huffleraft.machine.former_members import level_in
from huffleraft.machine.ranges import Range
from huffleraft.machine.results import Refused
from huffleraft.machine.transitions import Applied, may_run
from huffleraft.ports import Row


class KvStateMachine(Engine[transitions.Operation]):
    """Keys and versions of one node; implements `ports.DurableStateMachine`."""

    __slots__ = ("_waits", "lease_table", "lease_terms", "leases", "watches")

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self.watches: Watches | None = None
        """Who waits for changes; None below the level from which on these are remembered."""
        self.lease_table = Leases()
        self.leases: Mapping[int, int] = self.lease_table.seconds
        """The seconds of each lease, by its number; 0 where it ends."""
        self.lease_terms = LeaseTerms(self.leases)
        self._waits = LeaseWaits(self.lease_table, self._stands_at)

    # The rules.

    _decode = staticmethod(transitions.decode)
    _keys_of = staticmethod(transitions.keys_of)
    _with_ranges = transitions.Placed

    def _reads_ranges(self, operation: transitions.Operation | None) -> bool:
        return isinstance(operation, transitions.Placed) and reads_ranges(
            operation.asked.transaction
        )

    async def _rows_for(
        self, commands: Sequence[transitions.Operation | None]
    ) -> dict[str, Row | None]:
        """Fetch the rows of *commands*.  A transaction over ranges is also run, page by page."""
        rows = await super()._rows_for(commands)
        placed = commands[0]
        if (
            isinstance(placed, transitions.Placed)
            and self._reads_ranges(placed)
            and may_run(self._sessions, placed.asked.session)  # a retry must not read it all again
        ):
            running = transitions.transact(rows, self.lease_table, placed, self._level)
            try:
                wanted = next(running)
                while True:
                    wanted = running.send(await self._reader.page(wanted))
            except StopIteration as finished:
                placed.outcome = finished.value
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
                if isinstance(operation, transitions.Placed):
                    locks = self._take_leases(applied.rows)
            if self._waits.are_any:
                self._waits.changed(index, applied.rows, locks)
        elif isinstance(operation, Configuration) and operation.level >= TRANSACTIONS_SINCE:
            self.watches = Watches(History(index), self._stands_at)
        return applied

    def _take_leases(self, rows: Sequence[tuple[str, Row | None]]) -> list[str]:
        """Update the leases; return the locks whose queue a lease has left."""
        for key, _ in rows:
            if key.startswith(LEASES):
                self.lease_terms.forget(lease_in(key))
        return self.lease_table.update(rows)

    # Waiting.

    async def wait_for_lock(self, key: str, lease: int, after: LogIndex) -> None:
        """Return once *after* is applied, and *lease* can take the lock or has left its queue."""

        async def is_ready() -> bool:
            ticket = self.lease_table.tickets.get(lease)
            if ticket is None or ticket.key != key or ticket.is_holder:
                return True
            if self.lease_table.queue(key)[0][1] != lease:
                return False
            row = self._memtable.get(key)
            return (await self._fetched(key) if row is UNKNOWN else row) is None

        await self._waits.until(lease, after, is_ready)

    async def wait_for_end(self, lease: int, after: LogIndex) -> None:
        """Return once all keys are gone of the *lease* that the entry at *after* has ended."""

        async def is_ready() -> bool:
            return self.leases.get(lease) != 0

        await self._waits.until(lease, after, is_ready)

    # What memory has besides rows.

    def _stands_at(self) -> LogIndex:
        return self._last_applied

    def _save(self) -> None:
        if self.watches is not None:
            self._memtable.save(self.watches.history.unsaved_rows())

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        if level_in(members) < TRANSACTIONS_SINCE:
            return
        leases = await self._own_rows(LEASES) + await self._own_rows(TICKETS)
        history = History.of(await self._own_rows(HISTORY)) or History(index + 1)
        self.lease_table.clear()
        self._take_leases(leases)
        self._waits.wake_all()
        if self.watches is None:
            self.watches = Watches(history, self._stands_at)
        else:
            self.watches.restart(history, self._last_applied)

    async def _own_rows(self, prefix: str) -> list[tuple[str, Row]]:
        """The store's own rows whose keys begin with *prefix*, from the disk."""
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

    # Reading.

    def recall(self, query: bytes) -> bytes | None:
        """Answer a read from memory, as the state stands; None if only `query` can."""
        try:
            asked = decode_query(query)
        except FrameInvalid as fault:
            return encode_answer(Refused(fault.why))
        if isinstance(asked, Get):
            row = self._memtable.get(asked.key)
            return None if row is UNKNOWN else self._answer(row)
        if isinstance(asked, Renew):
            return encode_answer(Renewed(self.lease_terms.renew(asked.lease)))
        if isinstance(asked, TimeLeft):
            return encode_answer(Renewed(self.lease_terms.left(asked.lease)))
        if isinstance(asked, Select) and asked.only is not None:
            row = self._memtable.get(asked.only)
            return None if row is UNKNOWN else self._selected(asked, row)
        return None

    async def query(self, query: bytes) -> bytes:
        """Answer a read from the state as it stands just before this returns.

        A state hash flushes first, so it raises what `flush` does.  Bytes that are no query are
        answered `Refused`: whoever sent them is told, and nothing else is disturbed.
        """
        known = self.recall(query)
        if known is not None:
            return known
        match decode_query(query):
            case Get(key=key):
                return self._answer(await self._fetched(key))
            case StateHash():
                return encode_answer(Hashed(*await self.digest()))
            case Scan() as scan:
                return encode_answer(await self._page(scan))
            case Select(only=str(key)) as select:
                return self._selected(select, await self._fetched(key))
            case Select(limit=limit, values=values) as select:
                found = await self._within(select.keys, limit=limit, values=values)
                if found is None:
                    return encode_answer(Refused(TOO_LARGE))
                told = tuple(found[:limit] if limit else found)
                return encode_answer(Selected(told, len(found), self._last_applied))
            case LeaseKeys(lease=lease):
                names = keys_of_lease(lease)
                found = await self._within(Range.of_prefix(names), limit=0, values=False)
                if found is None:
                    return encode_answer(Refused(TOO_LARGE))
                keys = tuple(one.key.removeprefix(names) for one in found)
                return encode_answer(LeaseHeld(self.leases.get(lease, 0), keys))
            case LeaseOutside(leases=leases, prefix=prefix):
                return encode_answer(LeaseFound(await self._lease_outside(leases, prefix)))
            case Renew() | TimeLeft():
                raise AssertionError("memory knows the time of leases")

    async def _lease_outside(self, leases: Sequence[int], prefix: str) -> int:
        """Return the first of *leases* with a key or a lock outside *prefix*, or 0."""
        for lease in leases:
            ticket = self.lease_table.tickets.get(lease)
            if ticket is not None and not ticket.key.startswith(prefix):
                return lease
            names = keys_of_lease(lease)
            every, inside = Range.of_prefix(names), Range.of_prefix(names + prefix)
            for outside in (every._replace(end=inside.first), every._replace(first=inside.end)):
                if await self._within(outside, limit=0, values=False) != []:  # None is too many
                    return lease
        return 0

    def _answer(self, row: Row | None) -> bytes:
        if row is None:
            return encode_answer(Missing(self._last_applied))
        return encode_answer(Found(*plain(row), self._last_applied))

    def _selected(self, asked: Select, row: Row | None) -> bytes:
        """The answer where the range is one key, which has this *row*."""
        keys: tuple[KeyValue, ...] = ()
        if row is not None and asked.only is not None:
            keys = (KeyValue.of(asked.only, state_of(row), value=asked.values),)
        return encode_answer(Selected(keys, len(keys), self._last_applied))

    async def _within(self, keys: Range, *, limit: int, values: bool) -> list[KeyValue] | None:
        """All of *keys*, in order, as the state stands when this returns; None if it is too much.

        The first *limit* have their *values*, or all where it is 0.  The disk is also asked once
        more where so many keys have gone meanwhile that later ones move up.
        """
        while True:
            changes = self._memtable.changes
            disk = await read_range(self._reader, keys, (limit or None) if values else 0)
            if disk is None:
                return None
            if await self._disk_fits_memory(changes):
                found = merged(disk, self._memtable.changed(keys.holds), values=values)
                if not values or all(one.value is not None for one in found[: limit or None]):
                    return found

    async def _page(self, asked: Scan) -> Page:
        """Return the page as the state is when this returns.

        Rows on the disk may have been deleted since the last flush, so more are read to make up
        for them, and the scan goes on if all of them were.
        """
        is_wanted, first = partial(is_in_range, asked), first_key(asked)
        changes = self._memtable.changes
        while True:
            deleted = sum(row is None for row in self._memtable.changed(is_wanted).values())
            disk = await self._rows.scan(
                asked.prefix,
                first,
                rows_max=asked.limit + min(deleted, SCANNED_ROWS),
                bytes_max=PAGE_BYTES_MAX if asked.values else PAGE_READ_BYTES_MAX,
            )
            if not await self._disk_fits_memory(changes):
                first, changes = first_key(asked), self._memtable.changes
                continue
            page = merged_page(asked, disk, self._memtable.changed(is_wanted), self._last_applied)
            if page.keys or page.next is None:
                return page
            first = page.next + "\0"

    async def _fetched(self, key: str) -> Row | None:
        """The row of *key* as it stands when this returns."""
        while True:
            changes = self._memtable.changes
            fetched = await self._rows.fetch((key,))
            row = self._memtable.get(key)
            if row is not UNKNOWN:
                return row
            if await self._disk_fits_memory(changes):
                self._memtable.admit({key: fetched.get(key)})
                return fetched.get(key)

    async def _disk_fits_memory(self, changes: int) -> bool:
        """Whether what the disk has said since the memtable counted *changes* may be used now.

        If a flush has ended meanwhile, rows may have gone from memory that the disk did not have
        yet.  During a restore the disk may be ahead of memory, and its end is waited for.  True is
        returned without a pause.
        """
        if self._restoring:
            async with self._flushing:
                return False
        return changes == self._memtable.changes
