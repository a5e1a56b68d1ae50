"""Find the stored data that a version of the class has read, but could not write back."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator
from enum import Enum, auto
from itertools import chain, count
from typing import Any, Final, NamedTuple

import msgspec

from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.columns import SETS, field_names
from huffleraft.node.classes.values.encoding import encode, encode_canonical, sort_sets
from huffleraft.node.classes.values.hooks import new_encoder
from huffleraft.node.classes.values.schema import Schema, decode_untyped

_encode_part: Final = new_encoder(in_model=True)


class Purpose(Enum):
    """Why stored data is decoded. That decides how much of it may be lost."""

    QUERY = auto()
    """Nothing is written back, so anything may be ignored."""
    REPLAY = auto()
    """A call runs on every node, so the check is only `Schema.unknown_fields`, and stays so."""
    COMMAND = auto()
    """A command runs on the leader, so no field may be lost."""
    COMMAND_AFTER_ANOTHER_VERSION = auto()
    """The same, but another version of the class has led, so no value may change either."""


class _Loss(NamedTuple):
    field: str
    """The innermost field, as `Class.field`. It is empty outside a record."""
    stored: Any = None
    value: Any = None
    is_dropped: bool = False
    """Whether the field is gone. Otherwise it is lost only if *value* differs from *stored*."""


def require_whole(
    schema: Schema, data: bytes, value: Any, purpose: Purpose, changes: Changes, where: str
) -> None:
    """Raise ClassMismatch unless *value* has all of the *data* in *where* that *purpose* needs."""
    if purpose is Purpose.REPLAY:
        changes.report_unknown(schema.unknown_fields(data, value), where, refuse=True)
        return
    if purpose is Purpose.QUERY or _encodes_to(data, value, encode):
        return
    changes.report_unknown(dropped_fields(schema, data, value, changes.removed), where, refuse=True)
    if purpose is Purpose.COMMAND or _encodes_to(data, value, encode_canonical):
        return
    for loss in _losses(decode_untyped(data), value, ""):
        if not loss.is_dropped and loss.field not in changes.removed and _is_changed(loss):
            accept = f", or list {loss.field} in __removed__ to accept that" if loss.field else ""
            raise changes.mismatch(
                f"this version of the class would change {loss.field or 'a value'} in {where} by "
                f"reading it; run a version that keeps it{accept}"
            )


def dropped_fields(schema: Schema, data: bytes, value: Any, removed: Collection[str]) -> set[str]:
    """Return the fields of *data*, at any depth, that *value* lacks and that are not *removed*."""
    if not schema.has_records or _encodes_to(data, value, encode):
        return set()
    # Only the annotation knows the name of a TypedDict, and only outside a model.
    named = schema.unknown_fields(data, value)
    keys = {f"dict.{name.partition('.')[2]}" for name in (*named, *removed)}
    found = {one.field for one in _losses(decode_untyped(data), value, "") if one.is_dropped}
    return (named | (found - keys)).difference(removed)


def _encodes_to(data: bytes, value: Any, encoder: Callable[[Any], bytes]) -> bool:
    try:
        return encoder(value) == data
    except (TypeError, OverflowError):  # `__post_init__` may have stored anything.
        return False


def _is_changed(loss: _Loss) -> bool:
    is_equal = loss.stored == loss.value
    return not (is_equal or _encodes_to(_encode_part(loss.stored), loss.value, _encode_part))


def _losses(stored: Any, value: Any, field: str) -> Iterator[_Loss]:
    """Compare *value* with what is *stored*, which was decoded without an annotation."""
    if models.is_model(type(value)) and models.is_root(value):
        yield from _losses(stored, value.root, field)
    elif not isinstance(stored, dict | list | tuple):
        yield _Loss(field, stored, value)
    elif (fields := _fields_of(value)) is not None:
        if not isinstance(stored, dict):  # The record is stored by position.
            stored = dict(zip(chain(fields, map(str, count(len(fields)))), stored, strict=False))
        for name, part in stored.items():
            inner = f"{type(value).__name__}.{name}"
            if name in fields:
                yield from _losses(part, fields[name], inner)
            else:
                yield _Loss(inner, is_dropped=True)
    elif isinstance(stored, dict) and isinstance(value, dict):
        yield from _losses_in_dict(stored, value, field)
    elif isinstance(value, (list, tuple, deque, *SETS)) and not isinstance(stored, dict):
        yield _Loss(field, len(stored), len(value))
        items = sort_sets([value])[0] if isinstance(value, SETS) else value
        for part, item in zip(stored, items, strict=False):
            yield from _losses(part, item, field)
    else:
        yield _Loss(field, stored, value)


def _losses_in_dict(stored: dict[Any, Any], value: dict[Any, Any], field: str) -> Iterator[_Loss]:
    if len(stored) == len(value) and stored.keys() != value.keys():  # The keys were decoded too.
        yield from _losses(list(stored.items()), list(value.items()), field)
        return
    for key, part in stored.items():
        if key in value:
            yield from _losses(part, value[key], field)
        else:
            yield _Loss(f"dict.{key}", is_dropped=True)


def _fields_of(value: Any) -> dict[str, Any] | None:
    """Return the fields of a record by the names that they are stored under, or else None."""
    kind = type(value)
    if models.is_model(kind):
        return dict(models.contents(value))
    if isinstance(value, msgspec.Struct):
        options, parts = value.__struct_config__, msgspec.structs.astuple(value)
        tag = {} if options.tag_field is None else {options.tag_field: options.tag}
        return tag | dict(zip(value.__struct_encode_fields__, parts, strict=True))
    names = getattr(kind, "_fields", None) if isinstance(value, tuple) else field_names(kind)
    return None if names is None else {it: getattr(value, it, msgspec.UNSET) for it in names}
