"""Take nested values apart and put them together again, a column at a time.

A column is a list of the values at the same place in a structure, such as all keys of a dict, or
one field of all records in a list. Built-in functions handle a whole column in one call. A state of
some megabytes is saved in the event loop, where a Python call for each value would take seconds.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import fields, is_dataclass
from itertools import chain, compress, count, islice, repeat
from operator import is_
from typing import Any, Final, TypeAlias

import msgspec

Column: TypeAlias = list[Any]

SETS: Final = (set, frozenset)
COLLECTIONS: Final = (dict, list, tuple, *SETS)


def group_by_type(column: Column) -> list[tuple[type, Sequence[int]]]:
    """Return each type in *column*, in order of appearance, with the positions of its values."""
    if len(set(map(type, column))) == 1:
        return [(type(column[0]), range(len(column)))]
    types = list(map(type, column))
    distinct = dict.fromkeys(types)
    return [(one, list(compress(count(), map(is_, types, repeat(one))))) for one in distinct]


def pick(column: Column, positions: Sequence[int]) -> Column:
    """Return the values at *positions*, which are in ascending order."""
    if len(positions) == len(column):
        return column.copy()
    return list(map(column.__getitem__, positions))


def put(column: Column, positions: Sequence[int], values: Column) -> None:
    """Store *values* at *positions*."""
    for position, value in zip(positions, values, strict=True):
        column[position] = value


def field_names(kind: type) -> tuple[str, ...] | None:
    """Return the fields of a record (a dataclass, Struct or attrs class), or None."""
    if issubclass(kind, msgspec.Struct):
        return kind.__struct_fields__
    if is_dataclass(kind):
        return tuple(one.name for one in fields(kind))
    attributes = getattr(kind, "__attrs_attrs__", None)
    return None if attributes is None else tuple(one.name for one in attributes)


def split(kind: type, values: Column) -> dict[str, Column]:
    """Return the columns of the parts of *values*, which all have the type *kind*."""
    if issubclass(kind, dict):
        return {
            "keys": list(chain.from_iterable(values)),
            "values": list(chain.from_iterable(map(kind.values, values))),
        }
    if issubclass(kind, COLLECTIONS):
        return {"items": list(chain.from_iterable(values))}
    return {
        name: list(map(getattr, values, repeat(name), repeat(msgspec.UNSET)))
        for name in field_names(kind) or ()
    }


def join(kind: type, values: Column, parts: Mapping[str, Column]) -> Column:
    """Undo `split`: return *values* with *parts*. Records and dicts are changed in place."""
    if issubclass(kind, dict):
        pairs = zip(parts["keys"], parts["values"], strict=True)
        for value in values:
            own = dict(islice(pairs, len(value)))
            value.clear()
            value.update(own)
        return values
    if issubclass(kind, COLLECTIONS):
        make = getattr(kind, "_make", kind)  # a NamedTuple takes its items one by one
        return list(map(make, map(islice, repeat(iter(parts["items"])), map(len, values))))
    is_struct = issubclass(kind, msgspec.Struct)
    set_field: Any = msgspec.structs.force_setattr if is_struct else object.__setattr__
    for name, column in parts.items():
        list(map(set_field, values, repeat(name), column))
    return values
