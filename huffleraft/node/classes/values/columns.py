"""Take nested values apart and put them together again, one column at a time.

A column is a list of the values at the same position in a structure, such as all keys of a dict, or
one field of all records in a list. Built-in functions can process a whole column in one call. This
matters because a replicated object is saved in the event loop, and with several megabytes of state,
a Python call for each value would take seconds.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import fields, is_dataclass
from functools import lru_cache
from itertools import chain, compress, count, islice, repeat
from operator import is_
from types import MemberDescriptorType, NoneType
from typing import Any, Final, TypeAlias

import msgspec

from huffleraft.node.classes.values.models import is_model

Column: TypeAlias = list[Any]

SCALARS: Final = frozenset({NoneType, bool, int, float, str, bytes})
SETS: Final = (set, frozenset)
COLLECTIONS: Final = (dict, list, tuple, deque, *SETS)


def group_by_type(column: Column) -> list[tuple[type, Sequence[int]]]:
    """Group *column* by type. Return (type, positions) pairs in order of first appearance."""
    if len(set(map(type, column))) == 1:
        return [(type(column[0]), range(len(column)))]
    types = list(map(type, column))
    distinct = dict.fromkeys(types)
    return [(one, list(compress(count(), map(is_, types, repeat(one))))) for one in distinct]


def pick(column: Column, positions: Sequence[int]) -> Column:
    """Return the values of *column* at *positions*, which must be in ascending order."""
    if len(positions) == len(column):
        return column.copy()
    return list(map(column.__getitem__, positions))


def put(column: Column, positions: Sequence[int], values: Column) -> None:
    """Store *values* in *column* at *positions*."""
    for position, value in zip(positions, values, strict=True):
        column[position] = value


def field_names(kind: type) -> tuple[str, ...] | None:
    """Return the field names of a dataclass, Struct, attrs class or model, or else None."""
    if issubclass(kind, msgspec.Struct):
        return kind.__struct_fields__
    if is_dataclass(kind):
        return tuple(one.name for one in fields(kind))
    if is_model(kind):
        return tuple(kind.model_fields)  # type: ignore[attr-defined]
    attributes = getattr(kind, "__attrs_attrs__", None)
    return None if attributes is None else tuple(one.name for one in attributes)


def is_frozen(kind: Any) -> bool:
    """Return whether the fields of the record class *kind* cannot be assigned."""
    if is_model(kind):
        return bool(kind.model_config.get("frozen"))
    options = getattr(kind, "__struct_config__", getattr(kind, "__dataclass_params__", None))
    # An attrs class is hashable by value only if it is frozen.
    return kind.__hash__ not in (None, object.__hash__) if options is None else options.frozen


@lru_cache(maxsize=1024)
def other_slots(kind: type) -> frozenset[str]:
    """Return the slots of the record class *kind* that are not fields."""
    if (names := field_names(kind)) is None:
        return frozenset()
    members = (one for base in kind.__mro__ for one in vars(base).items())
    slots = {name for name, member in members if type(member) is MemberDescriptorType}
    return frozenset(it for it in slots.difference(names) if not it.startswith("__"))


def split(kind: type, values: Column) -> dict[str, Column]:
    """Split *values*, which all have the type *kind*, into columns of their contents.

    Dicts give the columns "keys" and "values", other collections give "items", and records give one
    column for each field.
    """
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
    """Undo `split`: rebuild *values* from the columns in *parts*.

    Records and dicts are changed in place.
    """
    if issubclass(kind, dict):
        pairs = zip(parts["keys"], parts["values"], strict=True)
        for value in values:
            own = dict(islice(pairs, len(value)))
            value.clear()
            value.update(own)
        return values
    if issubclass(kind, deque):
        items = iter(parts["items"])
        return [deque(islice(items, len(value)), value.maxlen) for value in values]
    if issubclass(kind, COLLECTIONS):
        make = getattr(kind, "_make", kind)  # A NamedTuple is built from an iterable by `_make`.
        return list(map(make, map(islice, repeat(iter(parts["items"])), map(len, values))))
    is_struct = issubclass(kind, msgspec.Struct)
    set_field: Any = msgspec.structs.force_setattr if is_struct else object.__setattr__
    for name, column in parts.items():
        list(map(set_field, values, repeat(name), column))
    return values
