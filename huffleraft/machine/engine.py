"""What runs a state machine on one node: its rules, over rows kept write-behind.

Writing each applied row through to the disk costs several times what the log itself does, and
buys nothing: the log is durable already.  So changes stay in a memtable, reads look there
first, and from time to time one flush writes what was changed together with the index up to
which it stands.  After a crash the log applies the rest again, and as the machine is
deterministic, it comes to the same state; the log is compacted only below `flushed_index`.

What may be called when:

- `apply` by one task at a time, and `apply_at_once` while none does.  It suspends only to fetch
  rows that it lacks, all in one fetch, *before* it changes anything; then the whole batch takes
  effect without a pause.  So a concurrent reader or flush sees all of a batch or nothing of it, and
  a cancelled `apply` did nothing.  Only a command that is judged by ranges of keys is a batch of
  its own, since the state just before it has to be known.
- `query` by any number of tasks, beside everything else.  Its answer is the state at one
  moment, the one just before it returns, and `applied_index` says which.
- `flush`, `digest` and `copy` by any task; they wait for each other.  Changes go on meanwhile.
- `restore` while nothing is applied; the others wait for it.  A reader sees the state before it
  or after it, never some of both.

It has no task of its own: whoever drives it looks at `needs_flush` after applying.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import (
    Awaitable,
    Callable,
    Iterator,
    Mapping,
    Sequence,
)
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
from huffleraft.machine.frozen_state import FrozenState, find_slice_end
from huffleraft.machine.memtable import Bounds, Memtable
from huffleraft.machine.row_reader import RowReader
from huffleraft.machine.sessions import Sessions
from huffleraft.machine.transitions import Applied
from huffleraft.ports import Flush, Row, Rows, SessionRow, SnapshotCopy


class DurableRows(Rows, Protocol):
    """Rows that can be copied and replaced as a whole: what of `Snapshots` is needed here."""

    async def copy_rows(self) -> SnapshotCopy:
        """As `Snapshots.copy_rows`."""
        ...

    async def restore(self, snapshot: Snapshot) -> None:
        """As `Snapshots.restore`."""
        ...


Operation = TypeVar("Operation")
"""What the payload of an entry asks for, once it is read."""


class Engine(ABC, Generic[Operation]):
    """Rows and sessions of one node, by the rules that a subclass has.

    With `recall` and `query`, which are the subclass's too, it is a `ports.DurableStateMachine`.

    *last_applied*, *sessions* and *members* are as the durable *rows* stand.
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
        self._bounds = Bounds() if bounds is None else bounds
        self._memtable = Memtable(self._bounds)
        self._reader = RowReader(self._memtable, rows)
        self._flushing = anyio.Lock()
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
        **own: Any,
    ) -> Self:
        """The state machine over *rows*, whose sessions and members are read first.

        *own* is what else the subclass is made with.
        """
        sessions, members = await rows.sessions(), await _members_in(rows)
        machine = cls(rows, last_applied, sessions, bounds, members=members, **own)
        await machine._load(last_applied, members)
        return machine

    # The rules.

    name = ""
    """What the cluster's configuration calls it."""

    @abstractmethod
    def _decode(self, entry: Entry) -> Operation | None:
        """What *entry* asks for; None if it is no command."""

    @abstractmethod
    def _keys_of(self, operation: Operation | None) -> tuple[str, ...]:
        """The keys whose rows *operation* is judged by."""

    _with_ranges: type | tuple[()] = ()
    """The type of the operations that may read ranges of keys."""

    def _reads_ranges(self, operation: Operation | None) -> bool:
        """Whether *operation* reads a range of keys, and so has to be a batch of its own."""
        del operation
        return False

    @abstractmethod
    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        """What *operation*, which stands at *index*, does; *rows* has all that it names."""

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        """Take from the rows what else is kept in memory: they are as of *index* now.

        Their *members* are known already.
        """

    def _save(self) -> None:
        """Write into the memtable what is kept elsewhere: a flush begins.  Raises StateNotSaved."""

    # Where it stands.

    @property
    def last_applied(self) -> LogIndex:
        """The index of the last entry applied, in memory."""
        return self._last_applied

    @property
    def flushed_index(self) -> LogIndex:
        """The index up to which the durable rows stand; the log is needed above it."""
        return self._flushed_index

    @property
    def former_members(self) -> frozenset[NodeId]:
        """The ids that have left the cluster, by what is applied; none of them is used again."""
        return self._former

    @property
    def needs_flush(self) -> bool:
        """Whether memory, or the work of the next start, calls for a `flush`."""
        unflushed = self._last_applied - self._flushed_index
        return unflushed >= self._bounds.unflushed_entries or self._memtable.is_full

    # Applying.

    async def apply(self, entries: Sequence[Entry]) -> Sequence[bytes]:
        """Apply *entries*, which follow `last_applied`; the encoded result of each, in order.

        An entry that is no command has the empty result.  Raises ValueError for entries that do
        not follow, RuntimeError for a call while another, or a `restore`, runs, and whatever
        `Rows.fetch` does; then nothing was applied.
        """
        commands = self._commands_in(entries)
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
        """As `apply`, if memory has every row that it takes; else None, and nothing is done."""
        commands = self._commands_in(entries)
        if any(self._reads_ranges(one) for one in commands if isinstance(one, self._with_ranges)):
            return None
        rows, unknown = self._memtable.known(chain.from_iterable(map(self._keys_of, commands)))
        return None if unknown else self._run_batch(entries, commands, rows)

    def _commands_in(self, entries: Sequence[Entry]) -> list[Operation | None]:
        """What *entries* ask for, if they may be applied now."""
        if self._restoring:
            raise RuntimeError("nothing is applied while a state is restored")
        if self._applying:
            raise RuntimeError("entries are applied by one task; another apply is still running")
        self._require_next(entries)
        return list(map(self._decode, entries))

    def _batches(self, commands: Sequence[Operation | None]) -> Iterator[tuple[int, int]]:
        """Where parts of *commands* begin and end that can be judged by one look at the rows."""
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
        """All of *entries*, and between two of them what a flush has to write that ends there."""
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
        """All of *entries*, without a pause; *rows* holds every key that they concern."""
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
                self._require_own(command)
                self._take_members(rows[MEMBERS_KEY])
            for session, session_row in applied.sessions:
                self._sessions.write(session, session_row)
                changed_sessions[session] = session_row
        self._memtable.write(changed_rows, changed_sessions)
        self._last_applied += len(entries)
        return results

    async def _rows_for(self, commands: Sequence[Operation | None]) -> dict[str, Row | None]:
        """All rows that *commands* concern."""
        return await self._reader.of(chain.from_iterable(map(self._keys_of, commands)))

    def _take_members(self, row: Row | None) -> None:
        """Heed who has left, and the cluster's level, by their *row*."""
        self._former, self._level = former_members(row), level_in(row)

    def _require_own(self, configuration: Configuration) -> None:
        if configuration.machine != self.name:
            raise MachineMismatch(configuration.machine, self.name)

    def _require_next(self, entries: Sequence[Entry]) -> None:
        expected = self._last_applied
        for entry in entries:
            expected += 1
            if entry.index != expected:
                raise ValueError(f"entry {entry.index} was given to apply, {expected} is the next")

    # Becoming durable.

    async def flush(self) -> None:
        """Make all that was applied before this call durable, in one transaction.

        Raises what `Rows.flush` does; then, as when it is cancelled, everything is kept and
        belongs to the next flush.
        """
        async with self._flushing:
            await self._flush()

    async def digest(self, index: LogIndex | None = None) -> tuple[bytes, LogIndex]:
        """The state's hash and the index that it stands for: *index*, or wherever it stands.

        It is the hash of the durable rows just after a flush: entries applied meanwhile stay in
        memory, and no other flush comes between.  Raises what `flush` does, and IndexMissed where
        *index* has been passed, or is not applied soon.
        """
        async with self._flushing:
            await self._flush(index)
            return await self._rows.digest(), self._flushed_index

    # Comparing with other nodes: `frozen_state`.

    _compares_answers = True
    """Whether the answers that sessions keep are the same on all nodes, byte for byte."""

    def row_parts(self) -> dict[str, str]:
        """The names of the parts of the state that are rows, by key prefix."""
        return {OWN: "leases, locks and history", "": "keys"}

    def state_parts(self) -> dict[str, bytes]:
        """The parts of the state that are not rows, by name.  Raises StateNotSaved."""
        return {}

    async def find_slice_end(self, first: bytes) -> bytes | None:
        """Return the stored key that follows the slice from *first*; None after the last."""
        return await find_slice_end(self._rows, first)

    def freeze(self, *, memory: bool) -> FrozenState:
        """The rows as they are now; with *memory* also all else.  Raises StateNotSaved."""
        if self._last_applied != self._flushed_index:
            self._save()
        generation = self._memtable.generation
        return FrozenState(
            stored=self._rows,
            unflushed=self._memtable.unflushed_and_saved(),
            is_valid=lambda: generation == self._memtable.generation and not self._restoring,
            row_parts=self.row_parts(),
            sessions=self._sessions.items() if memory else (),
            compares_answers=self._compares_answers,
            memory_parts=self.state_parts() if memory else {},
        )

    # Snapshots.

    async def copy(
        self, copy_rows: Callable[[], Awaitable[SnapshotCopy]] | None = None
    ) -> SnapshotCopy:
        """A frozen copy of the state at exactly `flushed_index`, as all applied before stands.

        No flush comes between its pages; changes go on in memory.  It is made by *copy_rows*,
        that of the rows if None.  Raises what `flush` and `Snapshots.copy_rows` do.
        """
        async with self._flushing:
            await self._flush()
            return await (copy_rows or self._rows.copy_rows)()

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole state by the staged copy of *snapshot*.

        Raises RuntimeError while entries are applied, and what `Snapshots.restore` does; then
        the state is as before.
        """
        if self._applying:
            raise RuntimeError("nothing is restored while entries are applied")
        self._require_own(snapshot.configuration)
        self._flush_index.give_up()
        async with self._flushing:
            self._restoring = True
            try:
                await self._rows.restore(snapshot)
                with anyio.CancelScope(shield=True):  # the rows are new: so must be all else
                    sessions, members = await self._rows.sessions(), await _members_in(self._rows)
                    await self._load(snapshot.last_included_index, members)
                self._memtable.clear()
                self._take_members(members)
                self._sessions = Sessions(sessions)
                self._last_applied = self._flushed_index = snapshot.last_included_index
            finally:
                self._restoring = False

    async def _flush(self, index: LogIndex | None = None) -> None:
        """Flush what is applied; with *index* exactly up to there, or raise IndexMissed."""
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


async def _members_in(rows: Rows) -> Row | None:
    return (await rows.fetch((MEMBERS_KEY,))).get(MEMBERS_KEY)
