"""The manual's rules for what arrives. This shares no code with the product."""

from __future__ import annotations

from collections import OrderedDict, deque
from datetime import UTC, date, datetime
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

from pydantic.alias_generators import to_snake

from tests.huffleraft.node.classes.generated import named_parts
from tests.huffleraft.node.classes.generated_annotations import ADDED

_SCALARS = (type(None), bool, int, float, str, bytes)
_SETS = (set, frozenset)
_SEQUENCES = (list, tuple, deque)


def fields_of(value: Any) -> dict[str, Any] | None:
    if hasattr(value, "_fields"):
        return value._asdict()
    return None if (parts := named_parts(value)) is None else dict(parts)


def has_arrived(sent: Any, got: Any, *, is_concrete: bool, may_lack: bool = False) -> bool:
    """Whether *got* equals *sent* and has its types, apart from the documented conversions.

    A caller with the older version *may_lack* the added field.
    """

    def same(one: Any, other: Any) -> bool:
        kind, fields, others = type(one), fields_of(one), fields_of(other)
        converts = is_concrete or kind in (*_SCALARS, list, tuple, dict)
        if fields is not None and others is not None:
            return kind.__name__ == type(other).__name__ and same_fields(fields, others)
        if isinstance(one, dict) and others is not None:
            public = {it: part for it, part in others.items() if it[0] != "_"}
            return same_fields({to_snake(it): part for it, part in one.items()}, public)
        if isinstance(one, dict) and isinstance(other, dict):
            return same_dicts(one, other)
        if fields is not None and isinstance(other, dict):
            return converts and same_fields(fields, other)
        if isinstance(one, _SETS + _SEQUENCES) and isinstance(other, _SETS + _SEQUENCES):
            are_sets = isinstance(one, _SETS) and isinstance(other, _SETS)
            return (kind is type(other) or are_sets or converts) and same_items(one, other)
        if kind is type(other) or (kind in _SCALARS and type(other) in _SCALARS):
            return bool(_in_utc(one) == other)
        return one == other or (converts and _plain(one) == _plain(other))

    def same_fields(fields: dict[str, Any], others: dict[str, Any]) -> bool:
        expected = {ADDED: 0} | fields if ADDED in others else dict(fields)
        if may_lack and ADDED not in others:
            expected.pop(ADDED, None)
        return expected.keys() == others.keys() and all(
            same(part, others[name]) for name, part in expected.items()
        )

    def same_dicts(one: dict[Any, Any], other: dict[Any, Any]) -> bool:
        if "cents" in one and not isinstance(one, OrderedDict):  # a TypedDict
            return same_fields(one, other)
        pairs = list(one.items()), list(other.items())
        return same_items(*pairs) if isinstance(one, OrderedDict) else is_paired(*pairs)

    def same_items(one: Any, other: Any) -> bool:
        if isinstance(one, _SETS) or isinstance(other, _SETS):
            return is_paired(one, other)
        if hasattr(other, "_fields") and len(other) > len(one):
            one = [*one, 0]
        has_limit = (
            type(one) is not type(other) or type(one) is not deque or one.maxlen == other.maxlen
        )
        return has_limit and len(one) == len(other) and all(map(same, one, other))

    def is_paired(one: Any, other: Any) -> bool:
        matches = [[same(item, counterpart) for counterpart in other] for item in one]
        return (
            all(map(any, matches))
            and all(map(any, zip(*matches, strict=True)))
            and bool(one) == bool(other)
        )

    return same(sent, got)


def _in_utc(value: Any) -> Any:
    return value.astimezone(UTC) if isinstance(value, datetime) and value.tzinfo else value


def _plain(value: Any) -> Any:
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, Decimal | int | float):
        return Decimal(str(value))
    return str(value) if isinstance(value, UUID | date) else value
