"""Convert between the values of a table and its stored rows."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import msgspec

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.values.encoding import (
    BATCHES_SINCE,
    STRICT_SINCE,
    encode,
    encode_as_before_9,
    encode_at_level_4,
    encode_canonical,
    needs_canonical,
)
from huffleraft.node.classes.values.exactness import Groups
from huffleraft.node.classes.values.extras import Extras, NotRepairableError
from huffleraft.node.classes.values.losses import Purpose, require_whole
from huffleraft.node.classes.values.repairs import (
    Repair,
    RepairFinder,
    Types,
    apply_repair,
)
from huffleraft.node.classes.values.replayed import LenientExtras, unknown_fields
from huffleraft.node.classes.values.schema import Schema
from huffleraft.node.codec.fields import UNREADABLE
from huffleraft.node.ports import Row

ROWS_PREFIX: Final = "table/"
"""The prefix of the keys of all table rows. A full key is `table/<stored name>/<user's key>`."""

_CHECKED: Final = 2
"""A row has this `version` if the node verified, when writing it, that it can be decoded.

From cluster version 5 on, nodes verify every table row that they write.
"""

_REPAIRED: Final = 3
_WITH_REPAIR: Final = msgspec.msgpack.Decoder(tuple[msgspec.Raw, Repair])
"""A row of this `version` holds a value, and what decoding would change in it.

From cluster version 9 on, a value comes back exactly as it was stored, as an attribute does.
"""


def table_prefix(key: str) -> str:
    """Return the start of the full *key* of a row, which all rows of its table share."""
    return key[: key.index("/", len(ROWS_PREFIX)) + 1]


def without_order(row: Row) -> Row:
    """Return *row* in a form that does not depend on the order of the sets in its value.

    Below cluster version 5, some sets are stored unsorted, so nodes may store the same bytes in a
    different order. Later rows are canonical, and are returned unchanged.
    """
    return row if row.version >= _CHECKED else row._replace(value=bytes(sorted(row.value)))


class RowFormat:
    """Converts between the values of one table and its stored rows.

    *name* is the name that the table is stored under, and *hint* is the type of its values.
    """

    def __init__(self, name: str, hint: Any, changes: Changes, types: Types) -> None:
        """Raise ConfigurationInvalid if msgspec does not support the annotation *hint*."""
        self.prefix = f"{ROWS_PREFIX}{name}/"
        self._name, self._hint, self._changes, self._types = name, hint, changes, types
        try:
            self.decode_as_before_9 = msgspec.msgpack.Decoder(hint).decode
            self.schema = Schema(hint)
        except (TypeError, NameError) as error:
            raise ConfigurationInvalid(f"the table {name} cannot be stored: {error}") from None

    def encode(self, value: Any, index: int, level: int, *, on_leader: bool) -> Row:
        """Encode *value* as a row, for a command that runs *on_leader* or on every node.

        From cluster version 5 on, raise TypeError if *value* does not fit the table's annotation.
        """
        if level < BATCHES_SINCE:
            encode_as_before_9(value)
        if level < STRICT_SINCE:
            return Row(encode_at_level_4(value, self._hint), 1, index)
        try:
            if level >= BATCHES_SINCE:
                return self._encode_exactly(value, index, on_leader=on_leader)
            data = encode_canonical(value)
            self._decode_whole(data, self.decode_as_before_9)
        except NotRepairableError as error:
            misfit = f"the value does not fit the annotation of the table {self._name}"
            raise TypeError(f"{misfit}: {error}") from None
        return Row(data, _CHECKED, index)

    def _encode_exactly(self, value: Any, index: int, *, on_leader: bool) -> Row:
        extras = Extras() if on_leader else LenientExtras()
        data, finder = encode(value), RepairFinder(self._types, extras, names_zones=True)
        groups: Groups = []
        if self.schema.fits_exactly(value, groups, is_replayed=not on_leader):
            data = encode_canonical(value, data) if needs_canonical(groups) else data
            finder.trust("", value, groups)
        else:
            data = encode_canonical(value, data)
            finder.compare("", value, self._decode_whole(data, self.schema.decode))
        if repairs := finder.finish():
            return Row(encode((msgspec.Raw(data), repairs[""])), _REPAIRED, index)
        return Row(data, _CHECKED, index)

    def _decode_whole(self, data: bytes, decode: Callable[[bytes], Any]) -> Any:
        """Return what *decode* makes of *data*. Raise NotRepairableError if it drops anything."""
        try:
            decoded = decode(data)
        except UNREADABLE as error:
            raise NotRepairableError(error) from None
        if unknown := unknown_fields(self.schema, data, decoded):
            raise NotRepairableError(f"there is no field {', '.join(sorted(unknown))}")
        return decoded

    def decode(self, row: Row, purpose: Purpose) -> tuple[Any, bool]:
        """Decode *row*. Raises ClassMismatch if this version cannot read it for that *purpose*.

        Return its value, and True only if storing that again would leave the row as it is.
        """
        is_replayed, where = purpose is Purpose.REPLAY, f"the table {self._name}"
        if row.version < _CHECKED and purpose in (Purpose.REPLAY, Purpose.QUERY):
            return self.decode_as_before_9(row.value), False
        data, repair = row.value, None
        try:
            if row.version == _REPAIRED:
                raw, repair = _WITH_REPAIR.decode(data)
                data = bytes(raw)
            column = [self.schema.decode(data) if is_replayed else self.schema.read(data)]
            if repair is not None:
                apply_repair(column, repair, self._types, {}, is_replayed=is_replayed)
        except Exception as error:
            if is_replayed and not isinstance(error, msgspec.ValidationError | LookupError):
                raise
            raise self._changes.unreadable(where, error) from error
        if row.version < _CHECKED:  # Its sets may be in any order, which would look like a change.
            purpose = Purpose.COMMAND
        purpose = purpose.given(repair)
        is_same = require_whole(self.schema, data, column[0], purpose, self._changes, where)
        return column[0], is_same and row.version >= _CHECKED

    def require_readable(self, rows: list[Row], purpose: Purpose) -> None:
        """Raise ClassMismatch if this version of the class cannot read one of *rows*."""
        for row in rows:
            if row.version >= _CHECKED:
                self.decode(row, purpose)
