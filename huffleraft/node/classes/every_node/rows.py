"""The tables of a command that runs on every node. It lists all keys at once, or fails."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from huffleraft.node.classes import table_rows
from huffleraft.node.classes.every_node.loans import ChangeNotStored, Loans
from huffleraft.node.classes.table_rows import Fetched, TableRows
from huffleraft.node.classes.values.encoding import BATCHES_SINCE, CHECKED_SINCE
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.node.classes.values.row_format import RowFormat
from huffleraft.node.machine.memtable import Memtable
from huffleraft.node.ports import Row


def replayed_rows(memtable: Memtable, fetched: Fetched, index: int, level: int) -> TableRows:
    """Return the rows for one run of the command at *index*, at the cluster version *level*."""
    kind = _LentRows if CHECKED_SINCE <= level < BATCHES_SINCE else _ReplayedRows
    return kind(memtable, fetched, index, level, Purpose.REPLAY)


class _ReplayedRows(TableRows):
    def keys_from(self, prefix: str, after: str | None) -> Iterator[str]:
        if after is not None:
            raise TypeError("keys_from takes no `after` in a command that runs on every node")
        listing, most = self._fetched.listing(prefix, prefix), table_rows.ROWS_MAX
        listing.wanted = most + 1
        if listing.unread is not None:
            self._read(listing)
        if len(listing.keys) > most:
            raise ValueError(
                f"cannot list more than {most} keys of a table at once; use keys_from with a "
                "longer prefix, and keep a count instead of using len"
            )
        own = {key: row for key, row in self.changed.items() if key.startswith(prefix)}
        added = {key for key, row in own.items() if row is not None}
        return iter(sorted(added.union(key for key in listing.keys if key not in own)))


class _LentRows(_ReplayedRows):
    """The rows at cluster version 8, where a change in place fails the command."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._loans = Loans()

    def value_of(self, table: RowFormat, key: str) -> Any:
        value = super().value_of(table, key)
        self._loans.read(key, value, self._data_of(key), table.decode_as_before_9)
        return value

    def default_for(self, key: str, default: Any) -> Any:
        self._loans.defaulted(key, default)
        return default

    def store(self, table: RowFormat, key: str, value: Any) -> None:
        super().store(table, key, value)
        self._loans.stored(key, value, self._data_of(key))

    def write(self, key: str, row: Row | None) -> None:
        super().write(key, row)
        if row is None:
            self._loans.replaced(key)

    def finish(self) -> None:
        if (lost := self._loans.find_lost(self._written)) is not None:
            _, table, key = lost.split("/", 2)
            raise ChangeNotStored(
                f"the value of {key[:100]!r} in the table {table} was changed in place, which "
                "changes only a copy; run `huffleraft cluster upgrade` before you edit the command"
            )

    def _data_of(self, key: str) -> bytes:
        row = self.get(key)
        assert row is not None, "the command has just read or stored it"
        return row.value

    def _written(self, key: str) -> bytes | None:
        row = self.changed.get(key)
        return None if row is None else row.value
