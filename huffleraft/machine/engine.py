"""The base class that runs a state machine on one node, and writes its rows to disk lazily.

Writing each change straight to disk would cost several times as much as writing the log. It would
also gain nothing, because the log is already durable. Changes therefore stay in a memtable, and
reads check the memtable first. From time to time, a flush writes the changes to disk together with
the last applied index. After a crash, the node replays the entries after that index. Commands are
deterministic, so the node reaches the same state. The log must not be compacted beyond
`flushed_index`.

The rules for concurrent calls are:

- Only one task at a time may call `apply` or `apply_at_once`. `apply` awaits only once per batch,
  to fetch the missing rows before it changes anything. A reader or a flush thus sees all of a batch
  or none of it, and a cancelled batch has no effect. A command that reads a range of keys gets a
  batch of its own, because it must see the effects of all earlier commands.
- Any number of tasks may call `query` at any time. Its result reflects every entry that was applied
  before the call returned, and includes the `applied_index`.
- Any task may call `flush`, `digest` and `copy`. They wait for each other, but not for `apply`.
- `restore` must not overlap with `apply`. All other calls wait for a restore to finish. A reader
  sees the state before the restore or after it, never a mixture.

The engine has no task of its own. Its caller checks `needs_flush` after applying entries.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Generic, Protocol, Self, TypeVar

import anyio

from huffleraft.codec.keys import OWN
from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import LogIndex, NodeId
from huffleraft.errors import IndexMissed, MachineMismatch, StateNotSaved
from huffleraft.machine.flush_index import FlushIndex
from huffleraft.machine.former_members import MEMBERS_KEY, former_members, level_in
from huffleraft.machine.frozen_state import FrozenState, Slice, find_slice
from huffleraft.machine.memtable import Bounds, Memtable
from huffleraft.machine.row_reader import RowReader
from huffleraft.machine.sessions import Sessions
from huffleraft.machine.transitions import Applied
from huffleraft.ports import Flush, Row, Rows, SessionRow, SnapshotCopy


class DurableRows(Rows, Protocol):
    """A row store that also has `copy_rows` and `restore`, as defined in `ports.Snapshots`."""

    async def copy_rows(self) -> SnapshotCopy:
        """Take a snapshot of the stored rows. See `Snapshots.copy_rows`."""
        ...

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace the stored rows with a received snapshot. See `Snapshots.restore`."""
        ...


Operation = TypeVar("Operation")
"""The decoded payload of a log entry. Each subclass of `Engine` has its own type for it."""


class Engine(ABC, Generic[Operation]):
    """Keeps one node's rows and sessions. A subclass defines the commands that change them.

    A subclass also adds `recall` and `query`, and then implements `ports.DurableStateMachine`. The
    arguments *last_applied*, *sessions* and *members* must match what is stored in *rows*.
    """

    __slots__ = (
        "_applying",
        "_bounds",
        "_flush_index",
        "_flushed_index",
        "_flushing",
        "_former",
        "_last_applied",
        "_level",
        "_memtable",
        "_reader",
        "_restoring",
        "_rows",
        "_sessions",
    )

    def __init__(
        self,
        rows: DurableRows,
        last_applied: LogIndex,
        sessions: Mapping[LogIndex, SessionRow],
        bounds: Bounds | None = None,
        *,
        members: Row | None = None,
    ) -> None:
        self._rows = rows
        self._sessions = Sessions(sessions)
        self._last_applied = self._flushed_index = last_applied
        self._bounds = self._default_bounds if bounds is None else bounds
        self._memtable = Memtable(self._bounds)
        self._reader = RowReader(self._memtable, rows)
        # A flush begins without yielding. Otherwise it could invalidate a state that was frozen
        # after the node decided to flush.
        self._flushing = anyio.Lock(fast_acquire=True)
        self._applying = False
        self._restoring = False
        self._flush_index = FlushIndex()
        self._take_members(members)

    @classmethod
    async def open(
        cls,
        rows: DurableRows,
        last_applied: LogIndex,
        bounds: Bounds | None = None,
        **options: Any,
    ) -> Self:
        """Read the sessions and the members from *rows*, and return a state machine for them.

        Other keyword arguments are passed on to the subclass's constructor.
        """
        sessions, members = await rows.sessions(), await _fetch_members(rows)
        machine = cls(rows, last_applied, sessions, bounds, members=members, **options)
        await machine._load(last_applied, members)
        return machine

    # Hooks for subclasses.

    name = ""
    """The name under which the cluster's configuration records this state machine."""

    _default_bounds = Bounds()

    @abstractmethod
    def _decode(self, entry: Entry) -> Operation | None:
        """Decode the payload of *entry*. Return None for a no-op entry."""

    @abstractmethod
    def _keys_of(self, operation: Operation | None) -> tuple[str, ...]:
        """Return the keys whose rows must be fetched before *operation* can run."""

    _with_ranges: type | tuple[()] = ()
    """The type of the operations that may read ranges of keys."""

    def _reads_ranges(self, operation: Operation | None) -> bool:
        """Return whether *operation* reads a range of keys, and so needs a batch of its own."""
        del operation
        return False

    @abstractmethod
    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        """Run *operation* as the entry at log *index*.

        *rows* maps each key that the operation needs to its row, or to None if the key is missing.
        """

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        """Rebuild the subclass's in-memory state from the stored rows.

        The rows reflect the log up to *index*. *members* is the row that records the cluster's
        members, which the caller has already read.
        """

    def _save(self) -> None:
        """Add the subclass's in-memory state to the next flush. Raises StateNotSaved."""

    # Status.

    @property
    def last_applied(self) -> LogIndex:
        """The index of the last entry that was applied in memory."""
        return self._last_applied

    @property
    def flushed_index(self) -> LogIndex:
        """The index of the last entry whose changes are on disk. The log must keep later ones."""
        return self._flushed_index

    @property
    def former_members(self) -> frozenset[NodeId]:
        """The ids of the nodes that have been removed from the cluster. They are never reused."""
        return self._former

    @property
    def needs_flush(self) -> bool:
        """Whether it is time to call `flush`.

        Flushing limits both the memory in use and the number of entries to replay after a restart.
        """
        unflushed = self._last_applied - self._flushed_index
        return unflushed >= self._bounds.unflushed_entries or self._memtable.is_full

    # Applying.

    async def apply(self, entries: Sequence[Entry]) -> Sequence[bytes]:
        """Apply *entries*, and return the encoded result of each, in order.

        An entry that is not a command has an empty result. Raises ValueError if the entries do not
        directly follow `last_applied`, and RuntimeError if another `apply` or a `restore` is
        running. Errors from `Rows.fetch` propagate, and the batch that needed those rows is not
        applied.
        """
        commands = self._decode_next(entries)
        results: list[bytes] = []
        self._applying = True
        try:
            for begin, end in self._batches(commands):
                rows = await self._rows_for(commands[begin:end])
                results += self._run_batch(entries[begin:end], commands[begin:end], rows)
        finally:
            self._applying = False
        return results

    def apply_at_once(self, entries: Sequence[Entry]) -> Sequence[bytes] | None:
        """Apply *entries* without awaiting, and return their results.

        If they need rows from disk, apply nothing and return None.
        """
        commands = self._decode_next(entries)
        if any(self._reads_ranges(one) for one in commands if isinstance(one, self._with_ranges)):
            return None
        rows, unknown = self._memtable.known(chain.from_iterable(map(self._keys_of, commands)))
        return None if unknown else self._run_batch(entries, commands, rows)

    def _decode_next(self, entries: Sequence[Entry]) -> list[Operation | None]:
        """Check that *entries* may be applied now, and return their decoded payloads."""
        if self._restoring:
            raise RuntimeError("cannot apply entries while a snapshot is being restored")
        if self._applying:
            raise RuntimeError("cannot apply entries while another apply is still running")
        self._require_next(entries)
        return list(map(self._decode, entries))

    def _batches(self, commands: Sequence[Operation | None]) -> Iterator[tuple[int, int]]:
        """Split *commands* into batches, and yield the start and end position of each batch.

        The rows that one batch needs can be fetched together.
        """
        begin = 0
        for number, command in enumerate(commands):
            if isinstance(command, self._with_ranges) and self._reads_ranges(command):
                if begin < number:
                    yield begin, number
                yield number, number + 1
                begin = number + 1
        if begin < len(commands):
            yield begin, len(commands)

    def _run_batch(
        self,
        entries: Sequence[Entry],
        commands: Sequence[Operation | None],
        rows: dict[str, Row | None],
    ) -> list[bytes]:
        """Apply *entries*, and return their results.

        A task may be waiting for a flush that ends exactly at one of these entries. In that case,
        apply the entries up to that one, give the unflushed changes to the task, and then apply the
        remaining entries.
        """
        until = self._flush_index.within(self._last_applied, len(entries))
        if until is None:
            return self._run(entries, commands, rows)
        results = self._run(entries[:until], commands[:until], rows)
        try:
            self._flush_index.applied(self._begin_flush())
        except StateNotSaved:
            self._flush_index.give_up()
        return results + self._run(entries[until:], commands[until:], rows)

    def _run(
        self,
        entries: Sequence[Entry],
        commands: Sequence[Operation | None],
        rows: dict[str, Row | None],
    ) -> list[bytes]:
        """Apply *entries* without awaiting. *rows* must have every key that they need."""
        results: list[bytes] = []
        changed_rows: dict[str, Row | None] = {}
        changed_sessions: dict[LogIndex, SessionRow | None] = {}
        for entry, command in zip(entries, commands, strict=True):
            if command is None:
                results.append(b"")
                continue
            applied = self._execute(rows, entry.index, command)
            results.append(applied.result)
            for key, row in applied.rows:
                rows[key] = changed_rows[key] = row
            if isinstance(command, Configuration):
                self._require_same_machine(command)
                self._take_members(rows[MEMBERS_KEY])
            for session, session_row in applied.sessions:
                self._sessions.write(session, session_row)
                changed_sessions[session] = session_row
        self._memtable.write(changed_rows, changed_sessions)
        self._last_applied += len(entries)
        return results

    async def _rows_for(self, commands: Sequence[Operation | None]) -> dict[str, Row | None]:
        """Fetch all the rows that *commands* need."""
        return await self._reader.of(chain.from_iterable(map(self._keys_of, commands)))

    def _take_members(self, row: Row | None) -> None:
        """Update the former members and the cluster version from the members *row*."""
        self._former, self._level = former_members(row), level_in(row)

    def _require_same_machine(self, configuration: Configuration) -> None:
        if configuration.machine != self.name:
            raise MachineMismatch(configuration.machine, self.name)

    def _require_next(self, entries: Sequence[Entry]) -> None:
        expected = self._last_applied
        for entry in entries:
            expected += 1
            if entry.index != expected:
                raise ValueError(f"cannot apply entry {entry.index}: the next one is {expected}")

    # Flushing.

    async def flush(self) -> None:
        """Write all changes that were applied before this call to disk, in one transaction.

        Errors from `Rows.flush` propagate. After an error or a cancellation, the changes stay in
        memory for the next flush.
        """
        async with self._flushing:
            await self._flush()

    async def digest(self, index: LogIndex | None = None) -> tuple[bytes, LogIndex]:
        """Return the state hash at the log index *index*, together with that index.

        *index* defaults to the last applied index. The hash is computed from the stored rows right
        after a flush. No other flush can run until the hash is done. Entries that are applied
        meanwhile therefore stay in memory and do not affect the hash.

        Raises IndexMissed if the node is already past *index*, or does not reach it before a short
        timeout. Errors from `flush` propagate.
        """
        async with self._flushing:
            await self._flush(index)
            return await self._rows.digest(), self._flushed_index

    # Comparing the state with that of other nodes (see `frozen_state`).

    _compares_answers = True
    """Whether the results saved in sessions are identical on all nodes, and can be compared."""

    def row_parts(self) -> dict[str, str]:
        """Return the groups of rows that nodes compare, as a map from key prefix to group name."""
        return {OWN: "leases, locks and history", "": "keys"}

    def state_parts(self) -> dict[str, bytes]:
        """Return any state that the machine keeps outside its key-value rows, for nodes to compare.

        The result maps the name of each part of that state to its serialized value. The base class
        has no such state. An override may raise StateNotSaved.
        """
        return {}

    async def find_slice(self, first: bytes, skip_after: LogIndex | None) -> Slice:
        """Return the slice (range of keys) that starts at *first*, for nodes to compare.

        The slice is skipped if it is full of rows that were created after the index *skip_after*.
        """
        return await find_slice(
            self._rows,
            first,
            lambda row: skip_after is not None and self._get_creation_index(row) > skip_after,
        )

    def _get_creation_index(self, _row: Row, /) -> LogIndex:
        """Return the log index at which a row was created, or 0 if that is not recorded."""
        return 0

    def freeze(self, *, memory: bool) -> FrozenState:
        """Return a view of the rows as they are now, for hashing. Raises StateNotSaved.

        If *memory* is true, the view also has the sessions and the `state_parts`.
        """
        row_parts = self.row_parts()
        if row_parts and self._last_applied != self._flushed_index:
            self._save()
        generation = self._memtable.generation
        return FrozenState(
            stored=self._rows,
            unflushed=self._memtable.unflushed_and_saved(),
            is_valid=lambda: generation == self._memtable.generation and not self._restoring,
            row_parts=row_parts,
            sessions=self._sessions.items() if memory else (),
            compares_answers=self._compares_answers,
            memory_parts=self.state_parts() if memory else {},
        )

    # Snapshots.

    async def copy(
        self, copy_rows: Callable[[], Awaitable[SnapshotCopy]] | None = None
    ) -> SnapshotCopy:
        """Flush, and then take a snapshot of the state at exactly `flushed_index`.

        No other flush runs while the snapshot is written, but entries can still be applied in
        memory. *copy_rows* replaces the store's own `Snapshots.copy_rows`. Errors from that
        function and from `flush` propagate.
        """
        async with self._flushing:
            await self._flush()
            return await (copy_rows or self._rows.copy_rows)()

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole state with *snapshot*, whose data has already been received.

        Raises RuntimeError if entries are being applied. Errors from `Snapshots.restore` propagate.
        In both cases the state is unchanged.
        """
        if self._applying:
            raise RuntimeError("cannot restore a snapshot while entries are being applied")
        self._require_same_machine(snapshot.configuration)
        self._flush_index.give_up()
        async with self._flushing:
            self._restoring = True
            try:
                await self._rows.restore(snapshot)
                # The rows on disk have been replaced, so the state in memory must be updated to
                # match, even if the task is cancelled.
                with anyio.CancelScope(shield=True):
                    sessions, members = (
                        await self._rows.sessions(),
                        await _fetch_members(self._rows),
                    )
                    await self._load(snapshot.last_included_index, members)
                self._memtable.clear()
                self._take_members(members)
                self._sessions = Sessions(sessions)
                self._last_applied = self._flushed_index = snapshot.last_included_index
            finally:
                self._restoring = False

    async def _flush(self, index: LogIndex | None = None) -> None:
        """Flush the changes up to exactly *index*, or all applied changes if it is None.

        Raises IndexMissed if the flush cannot end at *index*.
        """
        is_there = index is None or index == self._last_applied
        if is_there and self._last_applied == self._flushed_index and not self._memtable.is_dirty:
            return
        try:
            if index is None or is_there:
                changes = self._begin_flush()
            else:
                changes = await self._changes_up_to(index)
            await self._rows.flush(changes)
        except BaseException:
            self._memtable.abandon_flush()
            raise
        self._memtable.end_flush()
        self._flushed_index = changes.last_applied

    def _begin_flush(self) -> Flush:
        self._save()
        return self._memtable.begin_flush(self._last_applied)

    async def _changes_up_to(self, index: LogIndex) -> Flush:
        changes = await self._flush_index.changes_up_to(index, self._last_applied)
        if changes is None:
            raise IndexMissed(index, self._last_applied)
        return changes


async def _fetch_members(rows: Rows) -> Row | None:
    return (await rows.fetch((MEMBERS_KEY,))).get(MEMBERS_KEY)
