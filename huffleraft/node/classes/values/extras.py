"""Check what a record holds beside its fields. That is not saved, so decoding must recreate it."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property
from itertools import chain
from typing import Any, Final

from huffleraft.node.classes.values.columns import Column, field_names, other_slots
from huffleraft.node.classes.values.likeness import are_alike
from huffleraft.node.classes.values.models import is_model

_MISSING: Final = object()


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
        if is_model(kind):
            self._models.append((field_names(kind) or (), values))

    def require_same(self, kind: type, values: Column, copies: Column) -> None:
        """Raise NotRepairableError if *values* hold something that their decoded *copies* lack."""
        fields = field_names(kind) or ()
        self.note(kind, values)
        if is_model(kind):
            self._require_same_in_models(kind, values, copies)
        names = set(other_slots(kind))
        if hasattr(values[0], "__dict__"):
            names.update(chain.from_iterable(map(vars, chain(values, copies))))
        # `Page[int](...)` notes its own annotation in `__orig_class__`, which is not state.
        for name in sorted(names.difference(fields, ["__orig_class__"])):
            # msgspec encodes all public attributes of such a class, but decodes only its fields.
            if (
                hasattr(kind, "__attrs_attrs__")
                and name[0] != "_"
                and name not in other_slots(kind)
            ):
                raise NotRepairableError(
                    f"{kind.__name__}.{name} is not a field, so it could not be loaded; begin "
                    "its name with an underscore"
                )
            for value, copy in zip(values, copies, strict=True):
                if not self._is_restored(name, value, copy):
                    raise NotRepairableError(why_lost(kind, name))

    def _require_same_in_models(self, kind: type, values: Column, copies: Column) -> None:
        for holder in ("__pydantic_private__", "__pydantic_extra__"):
            for value, copy in zip(values, copies, strict=True):
                own, other = getattr(value, holder) or {}, getattr(copy, holder) or {}
                for name in own | other:
                    if not self.are_alike(own.get(name, _MISSING), other.get(name, _MISSING)):
                        raise NotRepairableError(why_lost(kind, name))

    def _is_restored(self, name: str, value: Any, copy: Any) -> bool:
        own, other = getattr(value, "__dict__", {}), getattr(copy, "__dict__", {})
        if name in own and name not in other:
            self._caches.append((value, name))
            return is_cache(value, name)
        if name in own or name in other:
            return self.are_alike(own.get(name, _MISSING), other[name])
        kind: type = type(value)
        if name in other_slots(kind):
            return self.are_alike(getattr(value, name, _MISSING), getattr(copy, name, _MISSING))
        return True

    def forget(self) -> None:
        """Make the checked records what loading would make them, for the next command."""
        for value, name in self._caches:
            vars(value).pop(name, None)
        for fields, values in self._models:
            for value in values:
                value.__pydantic_fields_set__.update(fields)


class LenientExtras(Extras):
    """The checks for a state that no command has just changed, and for calls on every node.

    They accept what they cannot compare. A replayed call depends on them, so they must not change.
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
        fields = field_names(kind)
        if fields is None or not hasattr(values[0], "__dict__"):
            return
        names = set(chain.from_iterable(map(vars, values))).difference(fields)
        if is_model(kind):
            names.update(getattr(kind, "__private_attributes__", ()), ["model_extra"])
        for name in names:
            if isinstance(getattr(kind, name, None), cached_property):
                continue
            for value, copy in zip(values, copies, strict=True):
                if not self.are_alike(getattr(value, name, None), getattr(copy, name, None)):
                    raise NotRepairableError(
                        f"{kind.__name__}.{name} is not a field, so it is lost"
                    )


def is_cache(one: Any, name: str) -> bool:
    """Return whether the attribute *name* of *one* gets the same value again if it is deleted."""
    left = vars(one).pop(name)
    try:
        return are_alike(left, getattr(one, name))
    except Exception:  # noqa: BLE001  # a user's property may raise anything
        return False
    finally:
        vars(one)[name] = left


def why_lost(kind: type, name: str) -> str:
    """Explain that the attribute *name* of a *kind* would be lost, and say what to write."""
    if isinstance(getattr(kind, name, None), cached_property):
        return (
            f"{kind.__name__}.{name} is a cached_property that would not get the same value again; "
            "delete the value when its inputs change, or make it a property or an annotated field"
        )
    return (
        f"{kind.__name__}.{name} is not a field, so it is lost; make it an annotated field, or a "
        "ClassVar if it holds no state"
    )
