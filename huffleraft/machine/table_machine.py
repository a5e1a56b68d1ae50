"""A class of a user's with tables as a state machine: its rows lie on disk."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NoReturn

import msgspec

from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex
from huffleraft.machine.cache import UNKNOWN
from huffleraft.machine.class_machine import Call, ClassMachine, Operation
from huffleraft.machine.ranges import Range
from huffleraft.machine.tables import Reached, RowsMissing, Table, tables_of
from huffleraft.machine.transitions import Applied
from huffleraft.ports import Row


def machine_of(kind: type) -> type[ClassMachine]:
    """What runs an object of *kind*.  Raises ConfigurationInvalid."""
    return TableMachine if tables_of(kind) else ClassMachine


def _refuse(target: object, name: str, value: object) -> NoReturn:
    del target, value
    raise TypeError(f"it has tables, and {name} besides would be lost; keep that in a table too")


class TableMachine(ClassMachine):
    """One object of a class with tables on one node; implements `ports.DurableStateMachine`."""

    _keeps_attributes = False

    def __init__(self, *arguments: Any, kind: type, **named: Any) -> None:
        self._reached = Reached()
        self._tables = {
            name: Table[Any](name, values, self._reached)
            for name, values in tables_of(kind).items()
        }
        self._ready: tuple[LogIndex, Applied, float] | None = None
        """What the command at that index does, and the time then: it has run, to find out which
        rows it needs."""
        self._kind_without_state = type(kind.__name__, (kind,), {"__setattr__": _refuse})
        super().__init__(*arguments, kind=kind, **named)

    # Its state.

    def _made(self) -> Any:
        target = self._kind_without_state()
        vars(target).update(self._tables)
        return target

    def _saved(self) -> bytes:
        return b""

    def _restore(self, target: Any, saved: bytes) -> None:
        del target, saved

    # Applying.

    def apply_at_once(self, entries: Sequence[Entry]) -> None:
        """Never: which rows a method needs is known once it has run."""

    def _batches(self, commands: Sequence[Operation | None]) -> Iterator[tuple[int, int]]:
        yield from ((number, number + 1) for number in range(len(commands)))

    async def _rows_for(self, commands: Sequence[Operation | None]) -> dict[str, Row | None]:
        """Run the one of *commands* until there is nothing that it lacks."""
        (command,), index = commands, self._last_applied + 1
        rows, ranges = await super()._rows_for(commands), dict[Range, dict[str, Row]]()
        while command is not None:
            self._reach(rows, ranges, index)
            time = self._time
            try:
                applied = super()._execute(rows, index, command)
                self._ready = index, applied, self._time
                break
            except RowsMissing as missing:
                wanted = missing.wanted
            finally:
                self._time = time  # until the command is applied: others may look before that
            if isinstance(wanted, Range):
                ranges[wanted] = await self._reader.within(wanted)
            else:
                rows |= await self._reader.of((wanted,))
        return rows

    def _reach(
        self,
        rows: Mapping[str, Row | None],
        ranges: Mapping[Range, dict[str, Row]],
        index: LogIndex | None,
    ) -> None:
        """Let a method that runs now reach *rows* and *ranges*."""

        def row(key: str) -> Row | None:
            if key not in rows:
                raise RowsMissing(key)
            return rows[key]

        def within(keys: Range) -> dict[str, Row]:
            if keys not in ranges:
                raise RowsMissing(keys)
            return ranges[keys]

        self._reached.row, self._reached.within = row, within
        self._reached.index, self._reached.changed = index, {}

    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        del rows, operation
        assert self._ready is not None, "it has run already"
        assert self._ready[0] == index, "as above"
        _, applied, self._time = self._ready
        return applied

    def _called(self, call: Call, index: LogIndex) -> Applied:
        applied = super()._called(call, index)
        return msgspec.structs.replace(applied, rows=tuple(self._reached.changed.items()))

    def _raised(self) -> None:
        self._reached.changed = {}

    # Reading.

    def recall(self, query: bytes) -> bytes | None:
        """Answer a query if all rows that it needs are in memory; else None."""
        try:
            return self._read(query, {}, {})
        except RowsMissing:
            return None

    async def query(self, query: bytes) -> bytes:
        """Answer a query from the state as it stands just before this returns.

        What was read from the disk holds until a flush ends: until then memory has all newer rows.
        """
        changes = -1
        rows: dict[str, Row | None] = {}
        ranges: dict[Range, dict[str, Row]] = {}
        while True:
            if changes != self._memtable.changes or self._restoring:
                async with self._flushing:
                    changes = self._memtable.changes
                rows, ranges = {}, {}
            try:
                return self._read(query, rows, ranges)
            except RowsMissing as missing:
                wanted = missing.wanted
            if isinstance(wanted, Range):
                ranges[wanted], _ = await self._reader.scanned(wanted)
            else:
                rows[wanted] = (await self._rows.fetch((wanted,))).get(wanted)

    def _read(
        self, query: bytes, rows: Mapping[str, Row | None], ranges: Mapping[Range, dict[str, Row]]
    ) -> bytes:
        """Answer *query* with memory, and where that has none, *rows* and *ranges* of the disk."""

        def row(key: str) -> Row | None:
            known = self._memtable.get(key)
            if known is not UNKNOWN:
                return known
            if key not in rows:
                raise RowsMissing(key)
            return rows[key]

        def within(keys: Range) -> dict[str, Row]:
            if keys not in ranges:
                raise RowsMissing(keys)
            found = ranges[keys] | self._memtable.changed(keys.holds)
            return {key: row for key, row in found.items() if row is not None}

        self._reached.row, self._reached.within = row, within
        self._reached.index, self._reached.changed = None, {}
        return self._answer(query)
