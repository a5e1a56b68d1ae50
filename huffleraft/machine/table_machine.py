"""A class of a user's with tables as a state machine: its rows lie on disk."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NoReturn

import msgspec

from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex
from huffleraft.machine.attributes import saved_names
from huffleraft.machine.class_changes import Changes
from huffleraft.machine.class_encoding import STRICT_SINCE
from huffleraft.machine.class_machine import ClassMachine, Operation
from huffleraft.machine.class_messages import Outcome, Returned
from huffleraft.machine.table_rows import Fetched, RowsMissing, TableRows
from huffleraft.machine.tables import ROWS_PREFIX, RowFormat, Table, tables_of
from huffleraft.machine.transitions import Applied
from huffleraft.ports import Row

_SAMPLE_ROWS: Final = 100
_SAMPLE_BYTES: Final = 1 << 20
"""How much of each table is read at the start, to see whether it fits the class."""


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
        hints, changes = tables_of(kind), Changes(kind)
        self._formats = {
            attribute: RowFormat(name, hints[attribute], changes)
            for attribute, name in changes.stored_names(hints).items()
        }
        self._table_rows = TableRows()
        self._ready: tuple[LogIndex, Applied, float, float] | None = None
        """What the command at that index does, and the times then: it has run, to find out which
        rows it needs."""
        self._kind_without_state = type(kind.__name__, (kind,), {"__setattr__": _refuse})
        super().__init__(*arguments, kind=kind, **named)

    # Its state.

    def _made(self) -> Any:
        target = self._kind_without_state()
        for attribute, row_format in self._formats.items():
            vars(target)[attribute] = Table[Any](row_format, self._table_rows)
        return target

    def _saved(self) -> bytes:
        return b""

    def _restore(self, target: Any, saved: bytes) -> None:
        """Refuse the state of a version without tables, which the next save would overwrite."""
        del target
        if not saved:
            return
        try:
            names = ", ".join(saved_names(saved))
        except msgspec.MsgspecError:
            names = "what its save method returned"
        raise self._changes.mismatch(
            f"{self.name} has tables, but its stored state is not in tables ({names}); start the "
            "node with the former class"
        )

    async def _check_rows(self, level: int) -> None:
        """Check that each stored table has its attribute, and that its first rows fit it."""
        formats = {one.prefix: one for one in self._formats.values()}
        unknown, first = [], ROWS_PREFIX
        while True:
            page = await self._rows.scan(
                ROWS_PREFIX, first, rows_max=_SAMPLE_ROWS, bytes_max=_SAMPLE_BYTES
            )
            if not page.rows:
                break
            name = page.rows[0][0].split("/")[1]
            prefix = f"{ROWS_PREFIX}{name}/"
            if prefix in formats:
                formats[prefix].require_readable(
                    [row for key, row in page.rows if key.startswith(prefix)]
                )
            else:
                unknown.append(name)
            first = f"{ROWS_PREFIX}{name}0"  # "0" is the character after "/"
        self._changes.report_unknown(unknown, "the stored state", refuse=level >= STRICT_SINCE)

    def row_parts(self) -> dict[str, str]:
        """Return the names under which stored rows are compared, by the prefix of their keys."""
        return {
            one.prefix: f"table {attribute}#{one.schema.fingerprint}"
            for attribute, one in self._formats.items()
            if not one.schema.may_hide_sets  # rows written at level 4 differ harmlessly, for good
        }

    # Applying.

    def apply_at_once(self, entries: Sequence[Entry]) -> None:
        """Never: which rows a method needs is known once it has run."""

    def _batches(self, commands: Sequence[Operation | None]) -> Iterator[tuple[int, int]]:
        yield from ((number, number + 1) for number in range(len(commands)))

    async def _rows_for(self, commands: Sequence[Operation | None]) -> dict[str, Row | None]:
        """Run the one of *commands* until there is nothing that it lacks."""
        (command,), index = commands, self._last_applied + 1
        rows, fetched = await super()._rows_for(commands), Fetched()
        while command is not None:
            self._table_rows.begin(self._memtable, fetched, index, self._level)
            times = self._time, self._timestamp
            try:
                with suppress(RowsMissing):
                    applied = super()._execute(rows, index, command)
                    self._ready = index, applied, self._time, self._timestamp
            finally:
                self._time, self._timestamp = times  # until it is applied: others may look before
            if fetched.missing is None:
                if self._table_rows.mismatch is not None:
                    raise self._table_rows.mismatch
                break
            await fetched.read_missing(self._reader, self._reader.of)
        return rows

    def _execute(
        self, rows: Mapping[str, Row | None], index: LogIndex, operation: Operation
    ) -> Applied:
        del rows, operation
        assert self._ready is not None, "it has run already"
        assert self._ready[0] == index, "as above"
        _, applied, self._time, self._timestamp = self._ready
        return applied

    def _rows_changed_by(self, outcome: Outcome) -> tuple[tuple[str, Row | None], ...]:
        return tuple(self._table_rows.changed.items()) if isinstance(outcome, Returned) else ()

    # Reading.

    def recall(self, query: bytes) -> bytes | None:
        """Answer a query if all rows that it needs are in memory; else None."""
        return self._read(query, Fetched())

    async def query(self, query: bytes) -> bytes:
        """Answer a query from the state as it stands just before this returns.

        What was read from the disk holds until a flush ends: until then memory has all newer rows.
        """
        changes, fetched = -1, Fetched()
        while True:
            if changes != self._memtable.changes or self._restoring:
                async with self._flushing:
                    changes = self._memtable.changes
                fetched = Fetched()
            answer = self._read(query, fetched)
            if answer is not None:
                return answer
            await fetched.read_missing(self._reader, self._rows.fetch)

    def _read(self, query: bytes, fetched: Fetched) -> bytes | None:
        """Answer *query* from memory and what is *fetched*, or return None if it needs more."""
        self._table_rows.begin(self._memtable, fetched, None, self._level)
        try:
            answer = self._answer(query)
        except RowsMissing:
            return None
        return answer if fetched.missing is None else None
