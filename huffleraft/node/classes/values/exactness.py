"""Check, without decoding, whether a value would survive encoding and decoding unchanged.

This is the fast path for saving a replicated object. The check is conservative. If a value fails
it, the value is decoded and compared with the original, which costs about five times as much.
"""

from __future__ import annotations

from collections import deque
from datetime import UTC, date, datetime, timedelta, tzinfo
from decimal import Decimal
from types import NoneType
from typing import Any, Final, TypeAlias
from uuid import UUID

from msgspec import inspect as info

from huffleraft.node.classes.values.columns import Column, group_by_type, pick
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.plain_models import describe_if_plain
from huffleraft.node.classes.values.type_tree import container_of

Groups: TypeAlias = list[tuple[type, Column]]
"""All the collections and records in a value, in groups of one type."""

_ANY: Final = info.AnyType()
_SCALARS: Final[dict[type, info.Type]] = {
    NoneType: info.NoneType(),
    bool: info.BoolType(),
    int: info.IntType(),
    float: info.FloatType(),
    str: info.StrType(),
    bytes: info.BytesType(),
}
"""The types that decode correctly without an annotation, each with its msgspec type info."""
_ANNOTATED: Final[dict[type, info.Type]] = {
    date: info.DateType(),
    timedelta: info.TimeDeltaType(),
    Decimal: info.DecimalType(),
    UUID: info.UUIDType(),
}
_COLLECTIONS: Final[dict[type, type]] = {
    info.ListType: list,
    info.SetType: set,
    info.FrozenSetType: frozenset,
    info.VarTupleType: tuple,
    info.DictType: dict,
}


def decodes_exactly(node: info.Type, column: Column, groups: Groups) -> bool:
    """Return whether all values in *column* have exactly the type that *node* describes.

    The values nested inside them are checked too. Those with contents are added to *groups*.
    """
    members = node.types if isinstance(node, info.UnionType) else (node,)
    for kind, positions in group_by_type(column):
        values = pick(column, positions)
        for member in members:
            inner = _inner_columns(member, kind, values)
            if inner is not None:
                break
        else:
            return False
        if inner or form_of(kind).fields is not None:
            groups.append((kind, values))
        for part_type, part in inner:
            if not decodes_exactly(part_type, part, groups):
                return False
    return True


def _inner_columns(node: Any, kind: type, values: Column) -> list[tuple[info.Type, Column]] | None:
    """Split *values* into columns of their contents, and pair each column with its expected type.

    Return None if the values do not have the type that *node* describes.
    """
    if isinstance(node, info.AnyType) and kind in (list, dict):
        return [(_ANY, part) for part in form_of(kind).split(values).values()]
    if _COLLECTIONS.get(type(node)) is kind and node.min_length is node.max_length is None:
        types = (node.key_type, node.value_type) if kind is dict else (node.item_type,)
        return list(zip(types, form_of(kind).split(values).values(), strict=True))
    if kind is deque and (container := container_of(node)) and container.kind is deque:
        return [(next(iter(container.inner), _ANY), form_of(kind).split(values)["items"])]
    if isinstance(node, info.TupleType) and kind is tuple:
        if set(map(len, values)) != {len(node.item_types)}:
            return None
        return list(zip(node.item_types, map(list, zip(*values, strict=True)), strict=True))
    if isinstance(node, info.CustomType) and node.cls is kind:
        node = describe_if_plain(kind) or node
    if isinstance(node, info.DataclassType | info.StructType) and node.cls is kind:
        form = form_of(kind)
        if form.runs_code or not form.hold_only_parts(values):
            return None
        parts = form.split(values)
        return [(field.type, parts[field.name]) for field in node.fields]
    return [] if _is_exact_scalar(node, kind, values) else None


def _is_exact_scalar(node: info.Type, kind: type, values: Column) -> bool:
    if isinstance(node, info.AnyType):
        return kind in _SCALARS
    if isinstance(node, info.EnumType):
        return node.cls is kind
    if isinstance(node, info.LiteralType):
        return kind in (int, str) and set(node.values).issuperset(values)
    if kind is datetime and node == info.DateTimeType():
        return {(None, None, 0), (UTC, "UTC", 0)}.issuperset(map(zone_of, values))
    return node == (_SCALARS.get(kind) or _ANNOTATED.get(kind))


def zone_of(value: Any) -> tuple[tzinfo | None, str | None, int]:
    """Return the time zone, zone name and `fold` of a datetime or time. `==` ignores these."""
    return value.tzinfo, value.tzname(), value.fold
