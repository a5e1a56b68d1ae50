"""Check what a record holds beside its fields. That is not saved, so decoding must recreate it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import chain
from typing import Any

from huffleraft.node.classes.values.columns import Column
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.likeness import are_alike


class NotRepairableError(ValueError):
    """Raised if a restart would change a value in a way that cannot be corrected on loading."""


class Extras:
    """The checks for one value or state that a command has left on the leader.

    A function in the value may refer to the replicated object, and the same function in a decoded
    copy to another such object. *counterparts* has those pairs.
    """

    def __init__(self, counterparts: Iterable[tuple[Any, Any]] = ()) -> None:
        self._counterparts = list(counterparts)
        self._caches: list[tuple[Any, str]] = []
        self._models: list[tuple[tuple[str, ...], Column]] = []

    def are_alike(self, value: Any, copy: Any) -> bool:
        """Return whether *copy* can stand for *value*, which was not saved."""
        return are_alike(value, copy, self._counterparts)

    def note(self, kind: type, values: Column) -> None:
        """Remember *values* for `forget`."""
        if (form := form_of(kind)).is_model:
            self._models.append((form.fields or (), values))

    def require_same(self, kind: type, values: Column, copies: Column) -> None:
        """Raise NotRepairableError if *values* hold something that their decoded *copies* lack."""
        self.note(kind, values)
        if not form_of(kind).hold_only_parts(values + copies):
            for name in chain.from_iterable(map(self.lost_beside, values, copies)):
                raise NotRepairableError(why_lost(kind, name))

    def lost_beside(self, value: Any, copy: Any) -> Iterator[str]:
        """Yield the name of each attribute that is not a field, and is not the same in *copy*."""
        own, other = form_of(type(value)).beside(value), form_of(type(copy)).beside(copy)
        for name in sorted(own | other if type(value) is type(copy) else own):
            if _is_written_only(type(value), name) and name in getattr(value, "__dict__", ()):
                yield name
            elif name not in other and is_cache(value, name):
                self._caches.append((value, name))
            elif not (name in own and name in other and self.are_alike(own[name], other[name])):
                yield name

    def forget(self) -> None:
        """Make the checked records what loading would make them, for the next command."""
        for value, name in self._caches:
            vars(value).pop(name, None)
        for fields, values in self._models:
            for value in values:
                value.__pydantic_fields_set__.update(fields)


def _is_written_only(kind: type, name: str) -> bool:
    # msgspec encodes all public attributes of an attrs class, but decodes only its fields.
    return hasattr(kind, "__attrs_attrs__") and name[0] != "_"


def is_cache(one: Any, name: str) -> bool:
    """Return whether the attribute *name* of *one* gets the same value again if it is deleted."""
    if name not in getattr(one, "__dict__", ()):
        return False
    left = vars(one).pop(name)
    try:
        return are_alike(left, getattr(one, name))
    except Exception:  # noqa: BLE001  # a user's property may raise anything
        return False
    finally:
        vars(one)[name] = left


def why_lost(kind: type, name: str) -> str:
    """Explain that the attribute *name* of a *kind* would be lost, and say what to write."""
    if _is_written_only(kind, name):
        return (
            f"{kind.__name__}.{name} is not a field, so it could not be loaded; begin its name "
            "with an underscore"
        )
    if isinstance(getattr(kind, name, None), cached_property):
        return (
            f"{kind.__name__}.{name} is a cached_property that would not get the same value again; "
            "delete the value when its inputs change, or make it a property or an annotated field"
        )
    return (
        f"{kind.__name__}.{name} is not a field, so it is lost; make it an annotated field, or a "
        "ClassVar if it holds no state"
    )
