"""Tables: the state of a user's class that does not fit into memory.

    class Accounts:
        balances: Table[int]

        @command
        def pay(self, payer: str, payee: str, amount: int) -> None:
            self.balances[payer] -= amount
            self.balances[payee] = self.balances.get(payee, 0) + amount

A table is a dict whose rows lie on disk.  A method says nowhere which rows it needs: it runs, and
where one is not in memory, that is fetched and the method runs anew.  What it changes counts once
it has run to its end.  So an object with tables has no other state, which could not be taken back.
"""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping
from typing import Any, Final, Generic, TypeVar, get_args, get_origin, get_type_hints

import msgspec

from huffleraft.codec.fields import UNREADABLE
from huffleraft.errors import ConfigurationInvalid
from huffleraft.machine.class_changes import Changes, ClassMismatch
from huffleraft.machine.class_encoding import STRICT_SINCE, encode_at_level_4, encode_canonical
from huffleraft.machine.class_schema import Schema
from huffleraft.machine.methods import is_constant
from huffleraft.machine.table_rows import TableRows
from huffleraft.ports import Row

V = TypeVar("V")

KEY_BYTES_MAX: Final = 4_096
VALUE_BYTES_MAX: Final = 1 << 20

ROWS_PREFIX: Final = "table/"
"""The start of the key of every row. The table's stored name, a slash and its own key follow."""

_CHECKED: Final = 2
"""The version of a row written from level 5 on, which was readable by the class that wrote it."""


class RowFormat:
    """How the values of the table stored as *name*, with the annotation *hint*, become rows."""

    def __init__(self, name: str, hint: Any, changes: Changes) -> None:
        """Raises ConfigurationInvalid for an annotation that msgspec does not support."""
        self.prefix = f"{ROWS_PREFIX}{name}/"
        self._name, self._hint, self._changes = name, hint, changes
        try:
            self._decoder = msgspec.msgpack.Decoder(hint)
            self.schema = Schema(hint)
        except (TypeError, NameError) as error:
            raise ConfigurationInvalid(f"the table {name} cannot be stored: {error}") from None

    def encode(self, value: Any, index: int, level: int) -> Row:
        """Return the row for *value*. Raises TypeError if it could not be read back whole."""
        if level < STRICT_SINCE:
            return Row(encode_at_level_4(value, self._hint), 1, index)
        data = encode_canonical(value)
        misfit = f"the value does not fit the annotation of the table {self._name}"
        try:
            decoded = self._decoder.decode(data)
        except UNREADABLE as error:
            raise TypeError(f"{misfit}: {error}") from None
        if unknown := self.schema.unknown_fields(data, decoded):
            raise TypeError(f"{misfit}: there is no field {', '.join(sorted(unknown))}")
        return Row(data, _CHECKED, index)

    def decode(self, row: Row) -> Any:
        """Return the value of *row*. Raises ClassMismatch if it fits only another version."""
        if row.version < _CHECKED:
            return self._decoder.decode(row.value)
        try:
            value = self._decoder.decode(row.value)
        except msgspec.ValidationError as error:
            raise self._changes.unreadable(f"the table {self._name}", error) from error
        dropped = self.schema.unknown_fields(row.value, value)
        self._changes.report_unknown(dropped, f"the table {self._name}", refuse=True)
        return value

    def require_readable(self, rows: list[Row]) -> None:
        """Raise ClassMismatch if one of *rows* fits only another version of the class."""
        for row in rows:
            if row.version >= _CHECKED:
                self.decode(row)


class Table(MutableMapping[str, V], Generic[V]):
    """A dict with text for its keys, on disk: annotate an attribute of your class with it.

    Its values are of the type named.  It is in the order of its keys.  What it gives is a copy: a
    list that was changed has to be put back.
    """

    def __init__(self, row_format: RowFormat, rows: TableRows) -> None:
        self._format = row_format
        self._prefix = row_format.prefix
        self._rows = rows

    def __getitem__(self, key: str) -> V:
        row = self._rows.get(self._prefix + key)
        if row is None:
            raise KeyError(key)
        try:
            value: V = self._format.decode(row)
        except ClassMismatch as mismatch:
            self._rows.mismatch = mismatch
            raise
        return value

    def __setitem__(self, key: str, value: V) -> None:
        row = self._format.encode(value, self._rows.index or 0, self._rows.level)
        if len(key.encode()) > KEY_BYTES_MAX or len(row.value) > VALUE_BYTES_MAX:
            raise ValueError(
                f"a row of a table has a key of at most {KEY_BYTES_MAX} bytes and a value of at "
                f"most {VALUE_BYTES_MAX}"
            )
        self._rows.write(self._prefix + key, row)

    def __delitem__(self, key: str) -> None:
        if self._rows.get(self._prefix + key) is None:
            raise KeyError(key)
        self._rows.write(self._prefix + key, None)

    def __iter__(self) -> Iterator[str]:
        return self.keys_from("")

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def keys_from(self, prefix: str) -> Iterator[str]:
        """The keys that begin with *prefix*, in order; all rows of them are read."""
        for key in self._rows.keys_from(self._prefix + prefix):
            yield key.removeprefix(self._prefix)

    def clear(self) -> None:
        """Delete all rows. The inherited method would list the keys again for each row."""
        for key in self._rows.keys_from(self._prefix):
            self._rows.write(key, None)


def tables_of(kind: type) -> dict[str, Any]:
    """The tables of *kind*: the types of their values, by the names of the attributes.

    Raises ConfigurationInvalid for a class that has other state besides.
    """
    try:
        hints = get_type_hints(kind)
    except (TypeError, NameError):  # which is told where the class is looked at as a whole
        return {}
    tables = {
        name: next(iter(get_args(hint)), Any)
        for name, hint in hints.items()
        if Table in (hint, get_origin(hint))
    }
    others = sorted(name for name in hints.keys() - tables.keys() if not is_constant(hints[name]))
    if tables and others:
        raise ConfigurationInvalid(
            f"{kind.__name__} has tables and {', '.join(others)} besides, which a command could "
            "not take back; keep that in a table too"
        )
    return tables
