"""Encode the values of a replicated class so that every node produces the same bytes."""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Iterable
from copy import copy
from dataclasses import fields, is_dataclass
from functools import partial
from itertools import chain, repeat
from operator import contains
from typing import Any, Final

import msgspec

from huffleraft.node.classes.values.columns import SCALARS, Column, group_by_type, pick, put
from huffleraft.node.classes.values.forms import SETS, form_of
from huffleraft.node.classes.values.hooks import new_encoder, refuse

STRICT_SINCE: Final = 5
"""The first cluster version with the stricter format for replicated classes.

From this version on:

- Values are encoded canonically.
- A restart restores the state exactly.
- Callers receive exception messages.
- Commands have Unix timestamps.
"""

CHECKED_SINCE: Final = 8
"""The first cluster version that guards against the usual mistakes in a replicated class.

From this version on:

- A command fails if it changes a value of a table without storing it (`loans`).
- The log holds the initial values of the attributes (`initial`).
"""

BATCHES_SINCE: Final = 9
"""The first cluster version in which the leader runs the commands, and logs their `batches`.

From this version on, also in a class that runs on every node:

- A change in place to a value of a table is stored.
- A method that another method calls gets the running call's `At`.
- Values may be deques and pydantic's models.
"""

encode: Final = new_encoder()
encode_as_before_9: Final = msgspec.msgpack.Encoder(enc_hook=refuse).encode
"""Like `encode`, but without the types that `BATCHES_SINCE` has added."""


def encode_canonical(value: Any, encoded: bytes | None = None) -> bytes:
    """Encode *value* so that all nodes produce the same bytes, chiefly by sorting its sets.

    *encoded* is what `encode` returns for it, if the caller already has that.

    Raises TypeError or OverflowError for a value that msgspec cannot encode, and RecursionError for
    a value that contains itself.
    """
    # Encode first: this raises for a cyclic value, which `_ordered` would not notice.
    encoded = encoded or encode(value)
    if type(value) in SCALARS:
        return encoded
    ordered = _ordered([value])
    return encoded if ordered is None else encode(ordered[0])


def needs_canonical(groups: Iterable[tuple[type, Column]]) -> bool:
    """Return whether plain `encode` could differ between nodes, for an exact value's *groups*."""
    return any(kind in SETS or omit_defaults(kind, values) for kind, values in groups)


def sort_sets(sets: Column) -> Column:
    """Return the items of each set in *sets*, sorted by their encoded bytes."""
    are_scalars = SCALARS.issuperset(map(type, chain.from_iterable(sets)))
    return list(map(partial(sorted, key=encode if are_scalars else encode_canonical), sets))


def _ordered(column: Column) -> Column | None:
    """Return a copy of *column* in which every set is replaced by a sorted tuple.

    Return None if *column* can be encoded as it is.
    """
    result = None
    for kind, positions in group_by_type(column):
        if kind in SCALARS:
            continue
        form, values = form_of(kind), pick(column, positions)
        if form.collection in SETS:
            values = sort_sets(values)
        # Always copy an OrderedDict, because msgspec would ignore any order set by `move_to_end`.
        is_changed = issubclass(kind, (*SETS, OrderedDict)) or omit_defaults(kind, values)
        parts = form.split(values)
        for label, part in parts.items():
            if (ordered := _ordered(part)) is not None:
                parts[label], is_changed = ordered, True
        if not is_changed:
            continue
        if form.collection is dict:
            form, values = form_of(dict), list(map(dict, values))
        elif form.collection is not None:
            form = form_of(deque if form.collection is deque else tuple)
        elif issubclass(kind, msgspec.Struct) or form.is_model:
            values = list(map(copy, values))
        else:
            values = [object.__new__(kind) for _ in values]
        result = result or column.copy()
        put(result, positions, form.join(values, parts))
    return result


def omit_defaults(kind: type, values: Column) -> bool:
    """Return whether any record in *values* has a field that is missing from its `__dict__`.

    If msgspec decodes data that lacks a field, it leaves that field out of the record's `__dict__`,
    and the record inherits the default from its class. msgspec later omits the field when it
    encodes the record. Two equal records could therefore have different encodings.
    """
    inherited = form_of(kind).class_defaults if hasattr(values[0], "__dict__") else ()
    return any(not all(map(contains, map(vars, values), repeat(name))) for name in inherited)


def encode_at_level_4(value: Any, hint: Any) -> bytes:
    """Encode *value* in the format of cluster version 4.

    That format sorts sets only if the annotation *hint* mentions a set type.
    """
    return encode(_ordered_at_level_4(value) if _names_a_set(hint) else value)


def _names_a_set(hint: Any) -> bool:
    return "set[" in repr(hint) or hint in SETS


def _ordered_at_level_4(value: Any) -> Any:
    match value:
        case set() | frozenset():
            encoded = sorted(encode(_ordered_at_level_4(one)) for one in value)
            return list(map(msgspec.Raw, encoded))
        case dict():
            return {key: _ordered_at_level_4(one) for key, one in value.items()}
        case list() | tuple():
            return [_ordered_at_level_4(one) for one in value]
        case _ if is_dataclass(value):
            named = ((one.name, getattr(value, one.name)) for one in fields(value))
            return {
                name: _ordered_at_level_4(one) for name, one in named if one is not msgspec.UNSET
            }
        case _:
            return value
