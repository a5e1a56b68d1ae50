"""More annotations than `generated` has: vague ones, and the records of each library."""

from __future__ import annotations

import collections.abc as abstract
import dataclasses
import typing
from collections import deque
from contextlib import suppress
from random import Random
from typing import Annotated, Any, Literal, NamedTuple, NewType, NotRequired, Union

import attrs
import msgspec
import pydantic
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

from tests.huffleraft.node.classes.generated import Generator, Shape

ADDED = "added"
"""The field that each record has only in the newer version. Its default is 0."""

_TYPE_ALIAS = getattr(typing, "TypeAliasType", NewType)  # from Python 3.12 on
_ABSTRACT = {
    abstract.Sequence: (list, tuple, deque),
    abstract.Collection: (list, tuple, deque),
    abstract.Iterable: (list, tuple),
    abstract.MutableSequence: (list, deque),
}


class Annotations(Generator):
    """Draws one shape. With equal seeds, the older and the newer version draw the same values."""

    def __init__(self, random: Random, prefix: str, *, is_newer: bool) -> None:
        exact = random.random() < 0.5
        super().__init__(random, exact=exact, wrong=not exact and random.random() < 0.4)
        self._prefix, self._added = prefix, {ADDED: 700} if is_newer else {}
        self.records: dict[str, type] = {}
        self.is_concrete = True
        """Whether the annotation names the exact type of each value."""
        self.must_pass = exact
        """Whether a node has no reason to refuse any value."""

    def shape(self, depth: int = 3, *, hashable: bool = False) -> Shape:
        if depth == 0 or hashable:
            return super().shape(depth, hashable=hashable)
        usual = [super().shape] * 3 + [self._record] * 4
        rare = [self._vague, self._abstract, self._deque, self._alias, self._union, self._tagged]
        make = self._random.choice(usual + rare)
        return make(depth) if make.__name__ == "shape" else make(depth - 1)

    def _scalar(self) -> Shape:
        shape = super()._scalar()
        self.is_concrete &= shape.hint is not Any
        return shape

    def _vague(self, depth: int) -> Shape:
        self.is_concrete = self.must_pass = False
        return Shape(self._random.choice([Any, object]), self.shape(depth).draw)

    def _abstract(self, depth: int) -> Shape:
        self.is_concrete = self.must_pass = False
        item, kind = self.shape(depth), self._random.choice([*_ABSTRACT, abstract.Mapping])
        if kind is abstract.Mapping:
            return Shape(kind[str, item.hint], lambda: {"key": item.draw()})
        makers = _ABSTRACT[kind]
        return Shape(kind[item.hint], lambda: self._random.choice(makers)(self._some(item)))

    def _deque(self, depth: int) -> Shape:
        self.must_pass = False  # Its items are decoded without their annotation first.
        item = self.shape(depth)
        return Shape(deque[item.hint], lambda: deque(self._some(item), self._kind(None, [9], [])))

    def _alias(self, depth: int) -> Shape:
        shape = self.shape(depth)
        wrap = self._random.choice([NewType, _TYPE_ALIAS, lambda name, it: Annotated[it, name]])
        return Shape(wrap("Alias", shape.hint), shape.draw)

    def _union(self, depth: int) -> Shape:
        self.must_pass = False  # msgspec cannot tell all members apart.
        shapes = self.shape(depth), self._scalar()
        hint = Union[shapes[0].hint, shapes[1].hint]  # noqa: UP007
        return Shape(hint, lambda: self._random.choice(shapes).draw())

    def _name(self) -> str:
        name = f"{self._prefix}Record{len(self.records)}"
        self.records[name] = object
        return name

    def _tagged(self, depth: int) -> Shape:
        """A model with a union of two models, which only their tags tell apart."""
        number, has_more = self._choose(int, [1, 2], [], []), self._random.random() < 0.3
        tags = [Literal[it, it * 2] if has_more else Literal[it] for it in "ab"]
        kinds = [
            self._model({"kind": (tag, it), "number": (int, ...)})
            for tag, it in zip(tags, "ab", strict=True)
        ]
        told = pydantic.Field(discriminator=self._random.choice(["kind", None]))
        outer = self._model({"either": (kinds[0] | kinds[1], told)})

        def draw() -> Any:
            inner = self._random.choice(kinds)(number=number.draw(), **self._added)
            return outer(either=inner, **self._added)

        return Shape(outer, draw)

    def _model(self, members: dict[str, Any], base: type = pydantic.BaseModel) -> Any:
        added = dict.fromkeys(self._added, (int, 0))
        kind = pydantic.create_model(name := self._name(), __base__=base, **members, **added)
        self.records[name] = kind
        return kind

    def _record(self, depth: int) -> Shape:
        random, part = self._random, self.shape(depth)
        library = random.choice([*_LIBRARIES, "model", "model", "model"])
        base = random.choice([pydantic.BaseModel, _Aliased, _Rounded, _Noted])
        kind = None
        if library == "model":
            self.must_pass &= depth == 0 and base is not _Noted and part.hint in (int, str, bytes)
            with suppress(pydantic.PydanticUserError, TypeError):  # It lacks some types.
                kind = self._model({"the_part": (part.hint, ...), "cents": (int, ...)}, base)
        if kind is None:
            define, base = _LIBRARIES.get(library, _dataclass), None
            members = [("the_part", part.hint), ("cents", int)]
            kind = self.records[name] = define(name := self._name(), members, list(self._added))

        def draw() -> Any:
            values = {"the_part": part.draw(), "cents": 1250, **self._added}
            is_dict, is_noted = not self._exact and random.random() < 0.2, random.random() < 0.5
            if is_dict:
                return {to_camel(it) if base is _Aliased else it: values[it] for it in values}
            if base is None:
                return _built(kind, values)
            model = kind.model_construct(**values)
            if base is _Noted and is_noted:
                model._note = "changed"
            return model

        return Shape(kind, draw)


class _Aliased(pydantic.BaseModel, alias_generator=to_camel):
    pass


class _Rounded(pydantic.BaseModel):
    @pydantic.field_serializer("cents", check_fields=False)
    def in_euros(self, cents: int) -> int:
        return cents // 100


class _Noted(pydantic.BaseModel):
    _note: str = ""


def _built(kind: Any, values: dict[str, Any]) -> Any:
    if not pydantic.dataclasses.is_pydantic_dataclass(kind):
        return kind(**values)
    vars(record := object.__new__(kind)).update(values)  # without validation
    return record


def _dataclass(name: str, members: list[Any], added: list[str]) -> type:
    return dataclasses.make_dataclass(name, members + [(it, int, 0) for it in added])


def _pydantic_dataclass(name: str, members: list[Any], added: list[str]) -> type:
    body = {it: pydantic.Field(default_factory=int) for it in added}
    kind = type(name, (), {"__annotations__": dict(members) | dict.fromkeys(added, int), **body})
    config = pydantic.ConfigDict(arbitrary_types_allowed=True, defer_build=True)
    return pydantic.dataclasses.dataclass(kind, config=config)


def _struct(name: str, members: list[Any], added: list[str], **options: Any) -> type:
    return msgspec.defstruct(name, members + [(it, int, 0) for it in added], **options)


def _attrs(name: str, members: list[Any], added: list[str]) -> type:
    hints = dict(members) | dict.fromkeys(added, int)
    return attrs.define(type(name, (), {"__annotations__": hints, **dict.fromkeys(added, 0)}))


def _named_tuple(name: str, members: list[Any], added: list[str]) -> type:
    kind: Any = NamedTuple(name, members + [(it, int) for it in added])
    kind._field_defaults, kind.__new__.__defaults__ = dict.fromkeys(added, 0), (0,) * len(added)
    return kind


_LIBRARIES = {
    "dataclass": _dataclass,
    "pydantic dataclass": _pydantic_dataclass,
    "Struct": _struct,
    "array": lambda *arguments: _struct(*arguments, array_like=True, tag=True),
    "attrs": _attrs,
    "NamedTuple": _named_tuple,
    "TypedDict": lambda name, members, added: TypedDict(
        name, dict(members) | dict.fromkeys(added, NotRequired[int])
    ),
}
