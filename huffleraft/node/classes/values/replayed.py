"""The checks of a call that runs on every node. Old logs depend on them, so they must not change.

They miss some losses. Commands that run on the leader get the full checks instead.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from itertools import chain
from typing import Any

from msgspec import inspect as info

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.columns import Column
from huffleraft.node.classes.values.encoding import encode
from huffleraft.node.classes.values.extras import Extras, NotRepairableError
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.hooks import decode_untyped
from huffleraft.node.classes.values.schema import Schema
from huffleraft.node.classes.values.type_tree import RECORDS, container_of, inner_types
from huffleraft.node.codec.fields import UNREADABLE


class LenientExtras(Extras):
    """The checks for a state that no command has just changed, and for calls on every node.

    They accept what they cannot compare.
    """

    def are_alike(self, value: Any, copy: Any) -> bool:
        """Return whether *copy* seems to equal *value*, which was not saved."""
        if type(value) is not type(copy):
            return False
        if hasattr(value, "__code__"):
            return value.__code__ is copy.__code__
        if isinstance(value, type):
            return value is copy
        kind: Any = type(value)
        return kind.__eq__ is object.__eq__ or bool(value == copy)

    def forget(self) -> None:
        """Leave the records as they are."""

    def require_same(self, kind: type, values: Column, copies: Column) -> None:
        """Raise NotRepairableError if *values* clearly hold something that their *copies* lack."""
        fields = form_of(kind).fields
        if fields is None or not hasattr(values[0], "__dict__"):
            return
        names = set(chain.from_iterable(map(vars, values))).difference(fields)
        if models.is_model(kind):
            names.update(getattr(kind, "__private_attributes__", ()), ["model_extra"])
        for name in names:
            if isinstance(getattr(kind, name, None), cached_property):
                continue
            for value, copy in zip(values, copies, strict=True):
                if not self.are_alike(getattr(value, name, None), getattr(copy, name, None)):
                    raise NotRepairableError(
                        f"{kind.__name__}.{name} is not a field, so it is lost"
                    )


def unknown_fields(schema: Schema, data: bytes, decoded: Any) -> set[str]:
    """Return the fields in *data* that *schema* has dropped from *decoded*, as `Class.field`."""
    if not schema.has_records:
        return set()
    # `__post_init__` may have stored a value that cannot be encoded.
    with suppress(TypeError, OverflowError):
        if encode(decoded) == data:
            return set()
    try:
        value = decode_untyped(data)
    except UNREADABLE:  # For example, the value is nested too deeply.
        return set()
    return set(_unknown_fields(schema.tree, value))


def _unknown_fields(node: info.Type, value: Any) -> Iterator[str]:
    """Yield the fields that are present in *value* but missing from the type *node*.

    *value* must have been decoded without a type, so that it still has all of its fields.
    """
    if isinstance(value, tuple):  # Arrays inside the key of a map are decoded as tuples.
        value = list(value)
    if not isinstance(value, dict | list):
        return
    if isinstance(node, RECORDS):
        yield from _unknown_in_record(node, value)
        return
    if isinstance(node, info.CustomType) and models.is_model(node.cls):
        with suppress(ValueError):  # The value may belong to another member of a union.
            yield from _dropped_in_model(value, models.build(node.cls, value))
        return
    inner = inner_types(node)
    is_deque = bool(inner) and getattr(container_of(node), "kind", None) is deque
    if isinstance(node, info.Metadata | info.UnionType):
        pairs = [(one, value) for one in inner]
    elif isinstance(node, info.TupleType) and isinstance(value, list):
        pairs = list(zip(inner, value, strict=False))
    elif (is_deque or isinstance(node, info.CollectionType)) and isinstance(value, list):
        pairs = [(inner[0], one) for one in value]
    elif isinstance(node, info.DictType | info.CustomType) and inner and isinstance(value, dict):
        pairs = [(inner[0], key) for key in value] + [(inner[-1], one) for one in value.values()]
    else:
        return
    for one, part in pairs:
        yield from _unknown_fields(one, part)


def _unknown_in_record(node: Any, value: dict[Any, Any] | list[Any]) -> Iterator[str]:
    by_position = isinstance(node, info.NamedTupleType) or getattr(node, "array_like", False)
    if by_position is not isinstance(value, list):
        return  # The value belongs to another member of a union.
    types = {field.encode_name: field.type for field in node.fields}
    tag = getattr(node, "tag", None)
    if tag is not None:
        types = {node.tag_field: info.AnyType(), **types}
    if isinstance(value, list):
        names = [*types, *map(str, range(len(types), len(value)))]
        value = dict(zip(names, value, strict=False))
    if tag is not None and value.get(node.tag_field, tag) != tag:
        return  # The tag shows that the value belongs to another member of a union.
    for name, part in value.items():
        if name in types:
            yield from _unknown_fields(types[name], part)
        else:
            yield f"{node.cls.__name__}.{name}"


def _dropped_in_model(stored: Any, built: Any) -> Iterator[str]:
    """Yield each field of the *stored* contents that the models in *built* lack."""
    if form_of(type(built)).is_root:
        yield from _dropped_in_model(stored, built.root)
    elif hasattr(built, "__dict__") and isinstance(stored, dict) and not isinstance(built, dict):
        for name, part in stored.items():
            if hasattr(built, name):
                yield from _dropped_in_model(part, getattr(built, name))
            else:
                yield f"{type(built).__name__}.{name}"
    elif isinstance(built, dict) and isinstance(stored, dict):
        yield from _dropped_in_model(list(stored.values()), list(built.values()))
    elif form_of(type(built)).collection not in (None, dict) and isinstance(stored, list):
        for part, own in zip(stored, built, strict=False):
            yield from _dropped_in_model(part, own)
