"""Compare an argument or a result with what its receiver would decode.

It must arrive equal, apart from these conversions:

- A datetime with a time zone arrives in UTC, and a tuple may arrive as a list.
- A plain value, such as a string or a dict, becomes what the annotation asks for.
- So does any other value, but only if no part of the annotation is `Any`. There it would lose its
  type without anyone having asked for that.

A pydantic model has converted its fields when it was made, so none is converted in it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from datetime import UTC, datetime, time
from enum import Enum, auto
from typing import Any, Final

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.columns import SCALARS, SETS, field_names
from huffleraft.node.classes.values.encoding import sort_sets
from huffleraft.node.classes.values.extras import Extras, NotRepairableError
from huffleraft.node.classes.values.likeness import are_alike

_SEQUENCES: Final = (list, tuple, deque)


class ValueChanged(TypeError):  # noqa: N818  # our style omits the Error suffix
    """An argument or a result would arrive with another value than it has."""


class _Converts(Enum):
    NOTHING = auto()
    PLAIN_VALUES = auto()
    ALL_VALUES = auto()


def require_equal(sent: Any, arrived: Any, where: str, *, is_annotated: bool = False) -> None:
    """Raise ValueChanged unless *sent*, which is in *where*, has *arrived* as it was.

    *is_annotated* says that no part of its annotation is `Any`.
    """
    _compare(sent, arrived, where, _Converts.ALL_VALUES if is_annotated else _Converts.PLAIN_VALUES)


def _compare(sent: Any, arrived: Any, where: str, converts: _Converts) -> None:
    kind, other = type(sent), type(arrived)
    if kind in SCALARS and kind is other and sent == arrived:
        return
    if field_names(kind) is not None and field_names(other) is not None:
        _compare_records(sent, arrived, where, converts)
    elif isinstance(sent, dict) and isinstance(arrived, dict):
        _compare_dicts(sent, arrived, where, converts)
    elif isinstance(sent, SETS) and isinstance(arrived, SETS):
        _compare_sets(sent, arrived, where, converts)
    elif isinstance(sent, _SEQUENCES) and isinstance(arrived, _SEQUENCES):
        if kind is not other and not _may_become(sent, arrived, converts):
            raise _changed(sent, arrived, where)
        _compare_items(sent, arrived, where, converts)
    elif kind is not other and _may_become(sent, arrived, converts):
        if kind is dict:
            _compare_given_records(sent.items(), arrived, where, converts)
    elif not _is_equal(sent, arrived):
        raise _changed(sent, arrived, where)


def _may_become(sent: Any, arrived: Any, converts: _Converts) -> bool:
    kind, other = type(sent), type(arrived)
    if kind is tuple and other is list:
        return True
    if converts is _Converts.NOTHING or {kind, other} <= SCALARS:
        return False
    return converts is _Converts.ALL_VALUES or kind in SCALARS or kind in (dict, list, tuple)


def _is_equal(sent: Any, arrived: Any) -> bool:
    if isinstance(sent, datetime) and isinstance(arrived, datetime) and sent.tzinfo is not None:
        sent = sent.astimezone(UTC)  # In the hour that occurs twice, `==` is false across zones.
    if isinstance(sent, time) and isinstance(arrived, time) and sent.tzinfo and not arrived.tzinfo:
        return False  # `==` ignores a zone whose offset depends on the date.
    return bool(sent == arrived) or are_alike(sent, arrived)


def _compare_records(sent: Any, arrived: Any, where: str, converts: _Converts) -> None:
    kind, other = type(sent), type(arrived)
    # The receiver has its own import of the class, and perhaps another version of it.
    if kind.__name__ != other.__name__ and converts is not _Converts.ALL_VALUES:
        raise _changed(sent, arrived, where)
    is_model = models.is_model(kind)
    for name in field_names(kind) or ():
        inner = f"{kind.__name__}.{name}"
        if name not in (field_names(other) or ()):
            raise ValueChanged(f"{inner} would be lost, because the annotation lacks that field")
        parts = getattr(sent, name, None), getattr(arrived, name, None)
        _compare(*parts, inner, _Converts.NOTHING if is_model else converts)
    if is_model == models.is_model(other):
        try:
            Extras().require_same(kind, [sent], [arrived])
        except NotRepairableError as error:
            raise ValueChanged(str(error)) from None


def _compare_given_records(
    given: Iterable[tuple[Any, Any]], record: Any, where: str, converts: _Converts
) -> None:
    """Compare the records among the fields that were *given* for a new *record*."""
    for name, part in given:
        if field_names(type(part)) is not None and name in (field_names(type(record)) or ()):
            _compare(part, getattr(record, name), where, converts)


def _compare_dicts(
    sent: dict[Any, Any], arrived: dict[Any, Any], where: str, converts: _Converts
) -> None:
    if sent.keys() == arrived.keys():  # pydantic puts the keys of a TypedDict in their own order.
        _compare_items(list(sent.values()), [arrived[key] for key in sent], where, converts)
    else:
        _compare_items(list(sent.items()), list(arrived.items()), where, converts)


def _compare_sets(sent: Any, arrived: Any, where: str, converts: _Converts) -> None:
    """Pair the items that are equal, and the rest in the order of their bytes."""
    counterparts, equal = {one: one for one in arrived}, [one for one in sent if one in arrived]
    rest, others = sort_sets([sent.difference(equal), arrived.difference(equal)])
    _compare_items(equal + rest, [*map(counterparts.get, equal), *others], where, converts)


def _compare_items(sent: Any, arrived: Any, where: str, converts: _Converts) -> None:
    if len(sent) != len(arrived):
        raise ValueChanged(f"{where} would arrive with {len(arrived)} of {len(sent)} items")
    for one, other in zip(sent, arrived, strict=True):
        _compare(one, other, where, converts)


def _changed(sent: Any, arrived: Any, where: str) -> ValueChanged:
    if type(sent) is type(arrived):
        return ValueChanged(
            f"{where} would arrive with another value; no validator or serializer may change it"
        )
    return ValueChanged(
        f"a {type(sent).__name__} in {where} would arrive as a {type(arrived).__name__}; annotate "
        "its exact type, without Any or a union that would read it as something else"
    )
