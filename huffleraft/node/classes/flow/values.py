"""What is known about a value without running the code that computes it."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import reduce
from types import NoneType, UnionType
from typing import (
    Any,
    ClassVar,
    Final,
    Literal,
    NamedTuple,
    TypeAlias,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)


class Step(NamedTuple):
    """A way from an object to objects in it."""

    kind: Literal["attribute", "key", "argument", "any", "everything"]
    """An attribute, a constant key, a key that is an argument of the call, any item, or anything
    at any depth."""
    name: Any = None


Place: TypeAlias = tuple[Step, ...]
"""The way from the replicated object to a part of its state."""

ANY: Final = Step("any")
EVERYTHING: Final = Step("everything")
SCALARS: Final = (NoneType, bool, int, float, str, bytes)
CONTAINERS: Final = (dict, list, tuple, set, frozenset, deque)

DEPTH_MAX: Final = 4
"""Places and nested values are followed to this depth, so that loops and recursion end."""


@dataclass(frozen=True, eq=False)
class Known:
    """An object that exists before the call, such as a module or a function."""

    thing: Any

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Known) and other.thing is self.thing

    def __hash__(self) -> int:
        return id(self.thing)


@dataclass(frozen=True)
class Value:
    """The facts about an expression. An empty field means that nothing is known."""

    hint: Any = None
    """Its type or annotation. This is `object` if it may have several types."""
    known: Known | None = None
    receiver: Value | None = None
    """The object that the function `known` is bound to."""
    places: frozenset[Place] = frozenset()
    """The parts of the state that it may be."""
    item: Value | None = None
    """What a container that the method has built may hold."""
    parts: tuple[Value, ...] = ()
    """The items of a tuple, by position."""
    as_key: Step = ANY
    is_present: bool = False
    """Whether it is a value of `At`, so that a helper's fallback for a missing time is not used."""
    cause: str = ""
    """Why it differs between nodes."""
    order: str = ""
    """Why the order of its items differs between nodes, although it is not a set."""
    is_each: bool = False
    """Whether it belongs to one round of a loop whose order differs between nodes."""

    @property
    def kind(self) -> type:
        """Its class, or `object` if that is not known."""
        kind = get_origin(self.hint) or self.hint
        return kind if isinstance(kind, type) and kind is not Any else object

    def is_a(self, *kinds: type) -> bool:
        """Return whether it is known to be an instance of one of *kinds*."""
        return issubclass(self.kind, kinds)

    @property
    def is_set(self) -> bool:
        """Whether it is a set, or is annotated as any kind of set."""
        return self.is_a(set, frozenset) or self.kind.__name__ in ("Set", "MutableSet")

    @property
    def difference(self) -> str:
        """Why it differs between nodes in any respect that is saved."""
        return self.cause or self.order or (self.item.difference if self.item else "")

    def influenced_by(self, *others: Value) -> Value:
        """Return this value, as it is if *others* have had a part in computing or choosing it."""
        cause = self.cause or next((one.cause for one in others if one.cause), "")
        is_each = self.is_each or any(one.is_each for one in others)
        is_same = (cause, is_each) == (self.cause, self.is_each)
        return self if is_same else replace(self, cause=cause, is_each=is_each)

    def annotated(self, hint: Any) -> Value:
        """Return this value with the annotation *hint*, unless its type is already known."""
        return replace(self, hint=plain(hint)) if self.kind is object else self

    def inner(self, step: Step = ANY) -> Value:
        """Return an item of this sequence or set, or a value of this mapping."""
        if self.parts and step.kind == "key" and step.name in range(len(self.parts)):
            part: Value = self.parts[step.name]
            return replace(part, is_each=self.is_each)
        hints = get_args(self.hint) if self.is_a(Iterable) else ()
        if self.is_a(tuple) and hints[-1:] != (...,):
            is_given = step.kind == "key" and step.name in range(len(hints))
            hints = (hints[step.name],) if is_given else ()
        elif self.is_a(Mapping) and self.kind.__name__ != "Counter":
            hints = hints[-1:]
        found = self.reached(step)
        return replace(found, hint=plain(hints[0])) if hints else found

    def reached(self, step: Step) -> Value:
        """Return what *step* leads to, without regard to annotations."""
        item = self.item or UNKNOWN
        places = item.places | {_extended(place, step) for place in self.places}
        return replace(item, places=places, as_key=ANY, is_present=False).influenced_by(self)

    def iterated(self) -> Value:
        """Return what a loop over this value yields."""
        if not self.is_a(Mapping):
            return self.inner()
        hints = get_args(self.hint)
        return Value(plain(hints[0]) if len(hints) == 2 else None).influenced_by(self)

    def holding(self, item: Value) -> Value:
        """Return this container after *item* has been put into it."""
        held = _shortened(replace(item, is_each=False), DEPTH_MAX)
        held = held if self.item is None else either(self.item, held)
        return replace(self, item=held, cause=self.cause or item.cause)


UNKNOWN: Final = Value()


def container(hint: Any, items: Iterable[Value]) -> Value:
    """Return a new container of the type *hint* that holds *items*."""
    items = list(items)
    return reduce(Value.holding, items, Value(hint)).influenced_by(*items)


def tuple_of(*parts: Value) -> Value:
    """Return a tuple whose items are known by position."""
    return replace(container(tuple, parts), parts=tuple(_shortened(it, 2) for it in parts))


def either(first: Value, second: Value) -> Value:
    """Return a value that may be *first* or *second*."""
    if first == second:
        return first
    hint = first.hint if get_args(first.hint) or second.hint is None else second.hint
    if None not in (first.hint, second.hint) and first.kind is not second.kind:
        hint = object
    callee = first if first.known else second
    item = either(first.item, second.item) if first.item and second.item else None
    is_alike = len(first.parts) == len(second.parts)
    return Value(
        hint,
        callee.known,
        callee.receiver,
        first.places | second.places,
        item or first.item or second.item,
        tuple(map(either, first.parts, second.parts)) if is_alike else (),
        first.as_key if first.as_key == second.as_key else ANY,
        first.is_present and second.is_present,
        order=first.order or second.order,
    ).influenced_by(first, second)


def describe(thing: Any, depth: int = DEPTH_MAX) -> Value:
    """Return the facts about an existing object. The first item of a container stands for all."""
    if isinstance(thing, SCALARS):
        return Value(None if thing is None else type(thing), as_key=Step("key", thing))
    if not isinstance(thing, CONTAINERS):
        return Value(type(thing), Known(thing))
    items: Collection[Any] = thing.values() if isinstance(thing, dict) else thing
    is_uniform = depth and len(set(map(type, items))) == 1
    return Value(type(thing), item=describe(next(iter(items)), depth - 1) if is_uniform else None)


def plain(hint: Any) -> Any:
    """Return the annotation *hint* without `| None`, aliases and qualifiers."""
    if get_origin(hint) in (Union, UnionType, ClassVar, Final):
        members = [one for one in get_args(hint) if one is not NoneType]
        return plain(members[0]) if len(members) == 1 else None
    if type(hint).__name__ in ("NewType", "TypeAliasType"):
        return plain(getattr(hint, "__supertype__", None) or hint.__value__)
    return hint if isinstance(get_origin(hint) or hint, type) and hint is not Any else None


def hints_of(owner: Any) -> dict[str, Any]:
    """Return the annotations of a class or function, or none if they cannot be evaluated."""
    try:
        return get_type_hints(owner)
    except Exception:  # noqa: BLE001  # an annotation can be any expression
        return {}


def _extended(place: Place, step: Step) -> Place:
    return (*place, step) if len(place) < DEPTH_MAX else (*place[: DEPTH_MAX - 1], EVERYTHING)


def _shortened(value: Value, depth: int) -> Value:
    item = _shortened(value.item, depth - 1) if value.item and depth else None
    parts = tuple(_shortened(one, depth - 1) for one in value.parts) if depth else ()
    return replace(value, item=item, parts=parts)
