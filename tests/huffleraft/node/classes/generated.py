"""Random annotations with random values, and a description of values that uses no codec."""

from __future__ import annotations

import enum
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, fields, is_dataclass, make_dataclass
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from random import Random
from typing import Annotated, Any, Literal, NamedTuple, Optional
from uuid import UUID

import msgspec


class Colour(enum.Enum):
    RED = 1
    GREEN = 2


class Mode(enum.StrEnum):
    ON = "on"
    OFF = "off"


class Point(NamedTuple):
    x: int
    y: float


@dataclass(frozen=True)
class Money:
    amount: float
    tags: frozenset[str] = frozenset()


@dataclass
class Animal:
    names: list[str]


@dataclass
class Dog(Animal):
    tricks: int = 0


@dataclass
class Shape:
    """An annotation, and how to draw values for it."""

    hint: Any
    draw: Callable[[], Any]


NAMES = ("a", "b", "cd", "é", "key", "other key")
TYPES = (Colour, Mode, Point, Money, Animal)
"""The classes that a generated class has to be able to find by name."""

_NOON = datetime(2024, 2, 29, 12, tzinfo=UTC)
_LOCAL = _NOON.astimezone(timezone(timedelta(hours=2)))
_ZONED = [_NOON.astimezone(timezone(timedelta(hours=hours), "HERE")) for hours in (0, 1)]
_ODD = [(1, 2.5), frozenset(NAMES), Decimal("1.50"), UUID(int=7), Colour.RED, Point(1, 2)]
SCALARS = [
    (int, [0, 8, 16, -(1 << 63)], [], [True, 2.5, None, 1 << 64]),
    (float, [0.5, -0.0, 2.5, float("inf")], [0, 3], ["x"]),
    (str, list(NAMES), [Mode.ON], [5]),
    (str, list(NAMES), [], []),
    (bytes, [b"", b"\xff"], [], []),
    (Annotated[int, msgspec.Meta(ge=0)], [0, 8], [], [-1]),
    (Literal["a", "b"], ["a", "b"], [], ["c"]),
    (Colour, list(Colour), [1], [3]),
    (Mode, list(Mode), ["on"], []),
    (Decimal, [Decimal("1.50"), Decimal(0)], [2], []),
    (datetime, [_NOON, _NOON.replace(tzinfo=None)], [_LOCAL], [*_ZONED, _NOON.replace(fold=1)]),
    (Point, [Point(1, 2.5)], [Point(1, 2), (3, 4.0)], [(1,)]),
    (Money, [Money(1.5, frozenset(NAMES))], [Money(2)], []),
    (Any, [None, 1, "a", 2.5], [*_ODD, date(2024, 1, 1)], [object()]),
]
"""Annotations, each with values of exactly that type, of a similar type, and that may not fit."""


class Generator:
    """Draws shapes. With *exact*, values have exactly their annotated types and are not shared.

    Otherwise they are what Python programs put there anyway, such as an int in a float. With
    *wrong*, some also cannot be saved at all.
    """

    def __init__(
        self, random: Random, *, exact: bool = False, wrong: bool = False, scalars: Any = SCALARS
    ) -> None:
        self._random, self._exact, self._wrong, self._scalars = random, exact, wrong, scalars
        self._has_records_as_keys = False

    def shape(self, depth: int = 3, *, hashable: bool = False) -> Shape:
        random = self._random
        if depth == 0 or random.random() < 0.2:
            return self._scalar()
        if hashable:
            return random.choice([self._tuple, self._set])(depth - 1, hashable=True)
        make = random.choice([self._list, self._dict, self._dict, self._tuple, self._set])
        shape = random.choice([make, make, self._record])(depth - 1)
        if not self._exact:
            shape = self._shared(shape)
        if random.random() < 0.15:
            draw = shape.draw
            return Shape(Optional[shape.hint], lambda: random.choice([None, draw(), draw()]))  # noqa: UP045
        return shape

    def _choose(self, hint: Any, exact: list[Any], loose: list[Any], wrong: list[Any]) -> Shape:
        values = exact + ([] if self._exact else loose)

        def draw() -> Any:
            is_wrong = self._wrong and wrong and self._random.random() < 0.1
            return self._random.choice(wrong if is_wrong else values)

        return Shape(hint, draw)

    def _scalar(self) -> Shape:
        return self._choose(*self._random.choice(self._scalars))

    def _some(self, shape: Shape) -> list[Any]:
        return [shape.draw() for _ in range(self._random.choice([0, 1, 2, 4]))]

    def _kind(self, exact: Any, loose: list[Any], wrong: list[Any]) -> Any:
        return self._choose(None, [exact] * 2, loose, wrong).draw()

    def _list(self, depth: int) -> Shape:
        if self._random.random() < 0.2:
            kinds = self._choose(None, [Animal], [], [Dog])
            item = self._shared(Shape(Animal, lambda: kinds.draw()(["rex"])))
        else:
            item = self.shape(depth)
        return Shape(list[item.hint], lambda: self._kind(list, [tuple], [deque])(self._some(item)))

    def _tuple(self, depth: int, *, hashable: bool = False) -> Shape:
        one, two = (self.shape(depth, hashable=hashable) for _ in range(2))
        loose = [] if hashable else [list]
        return Shape(
            tuple[one.hint, two.hint],
            lambda: self._kind(tuple, loose, [])([one.draw(), two.draw()]),
        )

    def _key(self, depth: int) -> Shape:
        """A shape whose values stay different from each other when they are decoded."""
        while True:
            shape = self.shape(min(depth, 1), hashable=True)
            if not any(name in repr(shape.hint) for name in ("Any", "Colour", "datetime")):
                self._has_records_as_keys |= "Money" in repr(shape.hint)
                return shape

    def _set(self, depth: int, *, hashable: bool = False) -> Shape:
        item = self._key(depth)
        kind = frozenset if hashable else set
        loose = [] if hashable else [frozenset]
        return Shape(kind[item.hint], lambda: self._kind(kind, loose, [])(self._some(item)))

    def _dict(self, depth: int) -> Shape:
        key, value = self._key(depth), self.shape(depth)
        makers: dict[Any, Callable[[Any], Any]] = {
            dict: dict,
            Counter: Counter,
            OrderedDict: _rotated,
            defaultdict: lambda items: defaultdict(list, items),
        }
        # msgspec decodes a subclass of dict without its types first, where no key can be a record.
        is_plain = self._exact or (self._has_records_as_keys and not self._wrong)
        kind = dict if is_plain else self._random.choice([dict, dict, *makers])

        def draw() -> Any:
            make = self._kind(makers[kind], list(makers.values()), [_with_lambda])
            return make({one: value.draw() for one in self._some(key)})

        return Shape(kind[key.hint, value.hint], draw)

    def _record(self, depth: int) -> Shape:
        one, two = self.shape(depth), self.shape(depth)
        members, frozen = [("items", one.hint), ("extra", two.hint)], self._random.random() < 0.3
        if self._random.random() < 0.5:
            kind = make_dataclass("Record", members, frozen=frozen, slots=frozen)
        else:
            options = {"array_like": self._random.random() < 0.5, "rename": "upper"}
            kind = msgspec.defstruct("Record", members, frozen=frozen, **options)
        return Shape(kind, lambda: kind(one.draw(), two.draw()))

    def _shared(self, shape: Shape) -> Shape:
        """The same shape, which sometimes draws an object that it has drawn before."""
        drawn: list[Any] = []

        def draw() -> Any:
            if not drawn or self._exact or self._random.random() < 0.7:
                drawn.append(shape.draw())
                return drawn[-1]
            return self._random.choice(drawn)

        return Shape(shape.hint, draw)


def _rotated(items: dict[Any, Any]) -> OrderedDict[Any, Any]:
    ordered = OrderedDict(items)
    if ordered:
        ordered.move_to_end(next(iter(ordered)))
    return ordered


def _with_lambda(items: dict[Any, Any]) -> defaultdict[Any, Any]:
    return defaultdict(lambda: 0, items)


def named_parts(value: Any) -> Iterator[tuple[str, Any]] | None:
    """The fields of a dataclass, Struct, attrs class or model, and a model's private values."""
    if isinstance(value, msgspec.Struct):
        return ((name, getattr(value, name)) for name in value.__struct_fields__)
    if is_dataclass(value):
        return ((one.name, getattr(value, one.name)) for one in fields(value))
    if hasattr(value, "__attrs_attrs__"):
        return ((one.name, getattr(value, one.name)) for one in value.__attrs_attrs__)
    if hasattr(value, "model_fields_set"):
        return iter((vars(value) | (value.__pydantic_private__ or {})).items())
    return None


def describe(value: Any, seen: dict[int, int] | None = None) -> Any:
    """All that a method could find out about *value*, except the order of its sets."""
    seen = {} if seen is None else seen
    parts = named_parts(value)
    options = getattr(value, "__struct_config__", getattr(value, "__dataclass_params__", None))
    if isinstance(value, dict | list | set | deque) or (options and not options.frozen):
        if id(value) in seen:
            return "the same as", seen[id(value)]
        seen[id(value)] = len(seen)
    name = type(value).__name__
    if parts is not None:
        return name, [(field, describe(part, seen)) for field, part in parts]
    if isinstance(value, dict):
        items = [(describe(key, seen), describe(part, seen)) for key, part in value.items()]
        return name, getattr(getattr(value, "default_factory", None), "__name__", None), items
    if isinstance(value, set | frozenset):
        return name, sorted(repr(describe(part, seen)) for part in value)
    if isinstance(value, list | tuple | deque):
        return name, getattr(value, "maxlen", None), [describe(part, seen) for part in value]
    return name if type(value) is object else repr(value)


def rebuilt(value: Any, random: Random, copies: dict[int, Any]) -> Any:
    """A deep copy of *value* whose sets have another order, as they would in another process."""
    if id(value) in copies:
        return copies[id(value)]
    kind, parts = type(value), named_parts(value)
    if parts is not None:
        result = kind(**{name: rebuilt(part, random, copies) for name, part in parts})
    elif isinstance(value, dict):
        result = value.copy()
        result.clear()
        for key, part in value.items():
            result[rebuilt(key, random, copies)] = rebuilt(part, random, copies)
        if kind is OrderedDict and result:  # the same order, but reached by moving a key
            last = next(reversed(result))
            result = OrderedDict({last: None} | result)
            result.move_to_end(last)
    elif isinstance(value, set | frozenset):
        items = [rebuilt(part, random, copies) for part in value]
        random.shuffle(items)
        result = kind(items)
    elif kind in (list, tuple, deque):
        result = kind(rebuilt(part, random, copies) for part in value)
    else:
        result = value
    copies[id(value)] = result
    return result
