"""Decode values according to an annotation, and detect data written for a different annotation."""

from __future__ import annotations

import hashlib
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import suppress
from types import NoneType
from typing import Any, Final

import msgspec
from msgspec import inspect as info

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.encoding import decode_array, encode, encode_canonical
from huffleraft.node.classes.values.exactness import Groups, decodes_exactly
from huffleraft.node.classes.values.hooks import BOUNDED_DEQUE, CONTAINERS, new_decoder
from huffleraft.node.classes.values.type_tree import (
    RECORDS,
    container_of,
    inner_types,
    is_flat,
    tree_of,
)
from huffleraft.node.codec.fields import UNREADABLE

_UNTYPED: Final = (NoneType, bool, int, float, str, bytes, list, dict)


class Schema:
    """Decodes values for one annotation, and describes the types and fields in that annotation."""

    def __init__(self, hint: Any) -> None:
        """Raise TypeError if msgspec does not support the annotation *hint*."""
        self.decode = new_decoder(hint)
        self._type = tree_of(hint)
        custom: list[Any] = []
        described = list(_describe(self._type, [], custom))
        self.hint = hint
        self.models = list(filter(models.is_model, custom))
        """The pydantic models in the annotation, apart from those inside another."""
        for kind in custom:
            models.require_supported(kind)
        self.has_any = "AnyType" in described
        self.is_flat = is_flat(self._type)
        """Whether a shallow copy of a value is independent of the original."""
        self.unsupported = [one for one in custom if not _is_decodable(one)]
        """The types in the annotation whose values could never be decoded."""
        # Work around a bug in msgspec 0.23: it does not recognize a non-ASCII field name until this
        # process has encoded that name once.
        encode(described)
        self.has_records = "record" in described
        has_sets = not {"SetType", "FrozenSetType"}.isdisjoint(described)
        self._has_floats = "FloatType" in described
        self.may_hide_sets = self.has_any or (has_sets and self.has_records)
        """Whether `encode_at_level_4` may leave sets unsorted."""
        self.fingerprint = fingerprint(described)
        """A hash of the annotation's structure. It does not depend on the names of classes."""

    def fits_exactly(self, value: Any, groups: Groups | None = None) -> bool:
        """Return True only if encoding and decoding *value* is certain to leave it unchanged.

        This does not check whether *value* contains several references to one object. For that, it
        fills *groups*.
        """
        return decodes_exactly(self._type, [value], [] if groups is None else groups)

    def turns_int_into_float(self, data: bytes, decoded: Any) -> bool:
        """Return whether an int that is stored in *data* became a float in *decoded*."""
        if not self._has_floats or (again := encode_canonical(decoded)) == data:
            return False
        # Count the ints and floats instead of comparing them position by position. The items of a
        # set may sort differently after they have become floats.
        with suppress(RecursionError):
            stored, loaded = (Counter(_scalar_types(decode_untyped(one))) for one in (data, again))
            gained = loaded - stored
            return any(kind is int and (path, float) in gained for path, kind in stored - loaded)
        return False

    def unknown_fields(self, data: bytes, decoded: Any) -> set[str]:
        """Return the fields in *data* that were dropped from *decoded*, each as `Class.field`.

        This misses some inside a model, which `losses` finds. Replayed calls depend on that.
        """
        if not self.has_records:
            return set()
        # `__post_init__` may have stored a value that cannot be encoded.
        with suppress(TypeError, OverflowError):
            if encode(decoded) == data:
                return set()
        try:
            value = decode_untyped(data)
        except UNREADABLE:  # For example, the value is nested too deeply.
            return set()
        return set(_unknown_fields(self._type, value))


class _HashableMap(dict[Any, Any]):
    """A dict that is hashable, for decoding a frozen record that is used as a dict key."""

    __hash__ = object.__hash__  # type: ignore[assignment]


def decode_untyped(data: bytes, *, is_key: bool = False) -> Any:
    """Decode *data* without an annotation. Unlike msgspec, accept map keys that are maps."""
    marker = data[0]
    is_map = marker >> 4 == 0x8 or marker in (0xDE, 0xDF)  # fixmap, map 16, map 32
    is_array = marker >> 4 == 0x9 or marker in (0xDC, 0xDD)
    if not (is_map or is_array):
        return msgspec.msgpack.decode(data, ext_hook=_items_of_extension)
    if not is_key:
        with suppress(*UNREADABLE):
            return msgspec.msgpack.decode(data, ext_hook=_items_of_extension)
    if is_array:
        return tuple(decode_untyped(bytes(one), is_key=is_key) for one in decode_array(data))
    # Replace the header, to read a map of n pairs as an array of 2n items.
    start = {0xDE: 3, 0xDF: 5}.get(marker, 1)
    size = int.from_bytes(data[1:start]) if start > 1 else marker & 0xF
    items = list(map(bytes, decode_array(b"\xdd" + (2 * size).to_bytes(4) + data[start:])))
    keys = (decode_untyped(one, is_key=True) for one in items[::2])
    return _HashableMap(zip(keys, map(decode_untyped, items[1::2]), strict=True))


def _items_of_extension(code: int, data: memoryview) -> Any:
    return decode_untyped(bytes(data))[1] if code == BOUNDED_DEQUE else bytes(data)


def _is_decodable(kind: type) -> bool:
    """Return whether a hook builds the type *kind*, or a value without a type can have it."""
    try:
        has_hook = kind in CONTAINERS or models.is_model(kind)
        return has_hook or any(issubclass(one, kind) for one in _UNTYPED)
    except TypeError:  # For example, it is a protocol with attributes.
        return True


def _scalar_types(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[Any, type]]:
    """Yield the path and the type of each scalar in *value*.

    A path consists of the field names and keys that lead to the scalar.
    """
    if isinstance(value, dict):
        for key, part in value.items():
            yield from _scalar_types(key, path)
            yield from _scalar_types(part, (*path, key) if isinstance(key, str) else path)
    elif isinstance(value, list | tuple):
        for part in value:
            yield from _scalar_types(part, path)
    else:
        yield path, type(value)


def fingerprint(words: list[str]) -> str:
    """Return a short hash of *words*."""
    return hashlib.sha256(" ".join(words).encode()).hexdigest()[:6]


def _describe(node: info.Type, seen: list[type], custom: list[Any]) -> Iterator[str]:
    """Yield words for the structure of *node*. Add the types that msgspec lacks to *custom*."""
    if isinstance(node, info.CustomType):
        container = container_of(node)
        custom.append(node.cls if container is None else container.kind)
    if isinstance(node, info.CustomType) and models.is_model(node.cls):
        yield "record"
        yield from models.describe(node.cls, seen)
    elif not isinstance(node, RECORDS):
        yield type(node).__name__
        for inner in inner_types(node):
            yield from _describe(inner, seen, custom)
    elif node.cls in seen:
        yield f"record {seen.index(node.cls)}"
    else:
        seen.append(node.cls)
        yield "record"
        for field in node.fields:
            yield field.encode_name
            if not field.required:
                yield "with a default"
            yield from _describe(field.type, seen, custom)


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
            yield from models.dropped_fields(value, models.build(node.cls, value))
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
