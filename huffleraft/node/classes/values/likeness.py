"""Compare two objects of any kind by their contents.

`==` is not enough. It compares most objects by identity, and a class's own `__eq__` may ignore a
part of its state. So objects are taken apart in the way that `copy` and `pickle` do it.
"""

from __future__ import annotations

from collections.abc import Iterable
from types import FunctionType, ModuleType
from typing import Any, Final

from huffleraft.node.classes.values.forms import form_of

_BY_EQUALITY: Final = frozenset({bool, int, str, bytes, set, frozenset})


def are_alike(one: Any, other: Any, counterparts: Iterable[tuple[Any, Any]] = ()) -> bool:
    """Return whether *one* is known to have the type and the contents of *other*.

    That is false for what cannot be compared, such as two locks. Each pair of *counterparts* counts
    as alike, wherever it occurs.
    """
    pending = [(one, other)]
    # The values keep temporary objects alive, so that their ids are not used again.
    seen = {(id(left), id(right)): (left, right) for left, right in counterparts}
    while pending:
        left, right = pair = pending.pop()
        if left is right or (id(left), id(right)) in seen:
            continue
        seen[id(left), id(right)] = pair
        try:
            parts = _parts(left, right) if type(left) is type(right) else None
        except Exception:  # noqa: BLE001  # a user's __eq__ or __getstate__ may raise anything
            return False
        if parts is None:
            return False
        pending += parts
    return True


def _parts(one: Any, other: Any) -> list[tuple[Any, Any]] | None:
    """Return the pairs that must be alike too, or None if these two of one type differ."""
    kind = type(one)
    if kind in _BY_EQUALITY or isinstance(one, type | ModuleType):
        return [] if one == other else None
    if kind in (list, tuple):
        return list(zip(one, other, strict=True)) if len(one) == len(other) else None
    if kind is dict:
        return [(one[key], other[key]) for key in one] if one.keys() == other.keys() else None
    try:
        return [(_contents(one), _contents(other))]
    except TypeError:  # It cannot be taken apart, so only its own `__eq__` can know.
        return [] if one == other else None


def _contents(value: Any) -> Any:
    if type(value) is float:
        return value.hex()
    if isinstance(value, FunctionType):
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
        return id(value.__code__), value.__defaults__, value.__kwdefaults__, cells
    if (form := form_of(type(value))).is_model:  # This leaves out which fields count as set.
        return form.parts(value), form.beside(value)
    reduced = value.__reduce_ex__(4)
    if isinstance(reduced, str):
        raise TypeError("it is known only by its name")
    items = [list(one or ()) for one in reduced[3:5]]
    return reduced[:3], items, getattr(value, "__dict__", None)  # A Struct leaves the last out.
