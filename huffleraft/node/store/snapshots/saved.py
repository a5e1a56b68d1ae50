"""A table that keeps old rows or sessions for a copy that has yet to read them. See `frozen`."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Generator, Mapping
from typing import Any, Final

from sqlalchemy import Connection, MetaData, Table, func, insert, inspect, select
from sqlalchemy.schema import CreateTable

from huffleraft.errors import StorageCorrupt
from huffleraft.node.codec.checksums import checksum_for
from huffleraft.node.store import keyspace, schema
from huffleraft.node.store.directory import DATABASE

_INFIX: Final = "_saved_"

_AT_ONCE: Final = 512
"""The most keys in one statement."""

_ABSENT: Final = b"", -1, b""
"""The values that are saved for a key that did not exist. No record has a negative number."""


class SavedRecords:
    """The old records of the table *live*, for the copy *number*.

    A record is a row or a session, and begins with its key or id. *long* names the column that can
    be large. Only the first record that is saved for a key is kept.
    """

    def __init__(self, connection: Connection, live: Table, long: str, number: int) -> None:
        self._connection, self._live = connection, live
        self._checksum = checksum_for(live.name)
        self.table = live.to_metadata(MetaData(), name=f"{live.name}{_INFIX}{number}")
        self.long = self.table.c[long]
        self.exists = False
        self.read_up_to: Any = None
        """The last key that the copy has read, or None before the first."""

    def create(self) -> None:
        """Create the table, unless it `exists`. Set that attribute after the commit."""
        if not self.exists:
            self._connection.execute(CreateTable(self.table))

    def drop_read(self, keys: list[Any]) -> None:
        """Remove the keys that the copy has read from the sorted *keys*."""
        if self.read_up_to is not None:
            del keys[: bisect_right(keys, self.read_up_to)]

    def choose(self, keys: list[Any], room: int) -> tuple[list[Any], int]:
        """Take some of the last *keys*, and return them with the size of their unsaved records.

        That size exceeds *room* only for a single key. The copy comes from the other end, and may
        well read the first keys before they have to be saved.
        """
        total = select(func.coalesce(func.sum(func.length(self._live.c[self.long.name])), 0))
        count = min(len(keys), _AT_ONCE)
        while True:
            chosen = keys[-count:]
            size = self._connection.execute(total.where(*self._unsaved(chosen))).scalar_one()
            if size <= room or count == 1:
                del keys[-count:]
                return chosen, size
            count = max(1, count * room // size)

    def save_live(self, keys: list[Any]) -> None:
        """Save the live table's records for *keys* with their checksums, or that there is none."""
        live = select(self._live).where(*self._unsaved(keys))
        self._connection.execute(insert(self.table).from_select(self.table.c.keys(), live))
        self.save(dict.fromkeys(keys))

    def save(self, records: Mapping[Any, tuple[Any, ...] | None]) -> None:
        """Save these keys with their values. None means that the key did not exist."""
        whole = [(key, *(values or _ABSENT)) for key, values in records.items()]
        sql = schema.compiled(insert(self.table).prefix_with("OR IGNORE"))
        keyspace.execute_many(self._connection, sql, [(*it, self._checksum(it)) for it in whole])

    def _unsaved(self, keys: list[Any]) -> tuple[Any, Any]:
        return self._live.c[0].in_(keys), self._live.c[0].not_in(select(self.table.c[0]))

    def unread(self, last: Any) -> Generator[Any]:
        """Lazily yield the unread records up to the key *last*, or all of them if it is None."""
        key, bounds = self.table.c[0].name, {">": self.read_up_to, "<=": last}
        bounds = {operator: bound for operator, bound in bounds.items() if bound is not None}
        where = " AND ".join(f"{key} {operator} ?" for operator in bounds) or "1"
        # This runs for each page, and SQLAlchemy would take as long to build it as a page takes.
        query = f"SELECT * FROM {self.table} WHERE {where} ORDER BY {key}"  # noqa: S608
        with self._connection.exec_driver_sql(query, tuple(bounds.values())) as found:
            for one in found:
                if self._checksum(record := one[:4]) != one[4]:
                    place = f"{record[0]!r} in {self.table}"
                    raise StorageCorrupt(DATABASE, place, "it does not match its checksum")
                yield record


def has_existed(record: tuple[Any, ...]) -> bool:
    """Return whether *record* is a row or a session, and not the note that there was none."""
    return record[1:] != _ABSENT


def drop_all(connection: Connection) -> None:
    """Drop the tables that an earlier process has left behind."""
    for name in inspect(connection).get_table_names():
        if name.partition(_INFIX)[2].isdecimal():
            connection.exec_driver_sql(f"DROP TABLE {name}")
