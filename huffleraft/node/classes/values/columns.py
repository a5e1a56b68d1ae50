"""Work on nested values one column at a time.

A column is a list of the values at the same position in a structure, such as all keys of a dict, or
one field of all records in a list. Built-in functions can process a whole column in one call. This
matters because a replicated object is saved in the event loop, and with several megabytes of state,
a Python call for each value would take seconds.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from itertools import compress, count, repeat
from operator import is_
from types import NoneType
from typing import Any, Final, TypeAlias
from uuid import UUID

Column: TypeAlias = list[Any]

SCALARS: Final = frozenset({NoneType, bool, int, float, str, bytes})
IMMUTABLE: Final = SCALARS | {date, datetime, time, timedelta, Decimal, UUID}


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
