"""Take back what a query changes, because it runs on only one node.

Copying the whole state for each query would be far too slow. Only the object's own attributes are
always noted. Beyond them, `flow` says which parts a query may change, and most change none.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from operator import is_
from random import Random
from types import MemberDescriptorType
from typing import Any, Final

from huffleraft.node.classes.columns import field_names
from huffleraft.node.classes.flow import Effects
from huffleraft.node.classes.flow.source import is_library
from huffleraft.node.classes.flow.values import CONTAINERS, EVERYTHING, SCALARS, Place, Step

_MISSING: Final = object()


class Undo:
    """Notes the parts of an object like *sample* that a query with *effects* may change."""

    def __init__(self, sample: object, effects: Effects) -> None:
        kind = type(sample)
        self._home = kind.__module__.partition(".")[0]
        self._changed = [(*place, EVERYTHING) for place in effects.changed]
        self._looked_up = effects.looked_up
        self._has_slots = bool(_slots(kind))
        self.is_needless = hasattr(sample, "__dict__") and not (
            self._has_slots or effects.assigned or effects.changed or effects.looked_up
        )
        """Whether the query seems to change nothing, so that comparing `__dict__` is enough."""

    def prepare(self, target: Any, arguments: Mapping[str, Any]) -> list[Callable[[], None]]:
        """Return the functions that put *target* back into its present state."""
        steps = [_note_slots(target)] if self._has_slots else []
        if (attributes := getattr(target, "__dict__", None)) is not None:
            steps.append(partial(_restore_dict, attributes, attributes.copy()))
        for place in self._looked_up:
            for one in self._reach(target, place, arguments):
                if isinstance(one, dict) and hasattr(one, "__missing__"):
                    steps += [partial(_truncate, one, len(one))]
        for place in self._changed:
            for one in self._reach(target, place, arguments):
                steps += self._note(one)
        return steps

    def _reach(self, target: Any, place: Place, arguments: Mapping[str, Any]) -> list[Any]:
        found = [target]
        for step in place:
            if step == EVERYTHING:
                return self._everything_in(found)
            found = [inner for one in found for inner in self._take(one, step, arguments)]
        return found

    def _take(self, one: Any, step: Step, arguments: Mapping[str, Any]) -> list[Any]:
        """Return what *step* leads to from the object *one*, without running any of its code."""
        key: Any = arguments.get(step.name) if step.kind == "argument" else step.name
        try:
            if step.kind == "attribute" and key in getattr(one, "__dict__", ()):
                return [vars(one)[key]]
            if step.kind == "attribute" and key in _slots(type(one)):
                return [getattr(one, key, None)]
            if step.kind == "attribute":
                return [getattr(type(one), key, None)]
            if step.kind != "any" and isinstance(one, dict):
                return [dict.get(one, key)]
            if step.kind != "any" and isinstance(one, list | tuple | deque):
                return [one[key]]
        except (TypeError, IndexError):  # The query will raise the same error.
            return []
        return self._contents(one)

    def _everything_in(self, roots: list[Any]) -> list[Any]:
        found: dict[int, Any] = {}
        while roots:
            one = roots.pop()
            if not isinstance(one, SCALARS) and id(one) not in found:
                found[id(one)] = one
                roots += self._contents(one)
        return list(found.values())

    def _contents(self, one: Any) -> list[Any]:
        if isinstance(one, CONTAINERS):
            return list(one.values() if isinstance(one, dict) else one)
        if not self._is_record(one):
            return []
        slots = [getattr(one, name, None) for name in _slots(type(one))]
        return [*getattr(one, "__dict__", {}).values(), *slots]

    def _is_record(self, one: Any) -> bool:
        """Return whether *one* is data. Other objects, such as loggers, are left alone."""
        kind = type(one)
        return field_names(kind) is not None or not is_library(kind.__module__, self._home)

    def _note(self, one: Any) -> Iterator[Callable[[], None]]:
        if isinstance(one, dict):
            yield partial(refill, one, dict(one.items()))
        elif isinstance(one, list | deque | bytearray):
            yield partial(refill, one, list(one))
        elif isinstance(one, set):
            yield partial(refill, one, set(one))
        elif type(one) is Random:
            yield partial(one.setstate, one.getstate())
        elif self._is_record(one):
            yield _note_slots(one)
            if hasattr(one, "__dict__"):
                yield partial(_restore_dict, vars(one), vars(one).copy())


def _slots(kind: type) -> dict[str, Any]:
    members = (item for base in kind.__mro__ for item in vars(base).items())
    return {name: one for name, one in members if type(one) is MemberDescriptorType}


def _note_slots(one: Any) -> Callable[[], None]:
    before = [(slot, getattr(one, name, _MISSING)) for name, slot in _slots(type(one)).items()]

    def restore() -> None:
        for slot, value in before:
            with suppress(AttributeError):  # The slot is read-only, or it is still empty.
                slot.__delete__(one) if value is _MISSING else slot.__set__(one, value)

    return restore


def _restore_dict(attributes: dict[str, Any], before: dict[str, Any]) -> None:
    if len(attributes) != len(before) or not all(map(is_, attributes.values(), before.values())):
        refill(attributes, before)


def refill(one: Any, before: Any) -> None:
    """Give the container *one* the items of *before*."""
    one.clear()
    one.update(before) if isinstance(one, dict | set) else one.extend(before)


def _truncate(one: dict[Any, Any], size: int) -> None:
    while len(one) > size:
        one.popitem()
