"""The JSON form of the core's values, and its schema, both derived from their types.

The command `inject` and the protocol of `huffleraft compare` use this form. It is described in
docs/learn/compare-protocol.md. `encode` writes every field, and `decode` takes a missing or null
field for an empty one.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable
from dataclasses import dataclass, is_dataclass
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Any, Protocol, TypeAlias, get_args, get_origin, get_type_hints

Json: TypeAlias = Any
Schema: TypeAlias = dict[str, Json]

MAX_INTEGER = 2**53 - 1
"""The largest integer that JavaScript holds exactly."""


class FormError(ValueError):
    """A JSON value lacks the form of its type. ``path`` says where, as in ``.entries[2].term``."""

    def __init__(self, found: Json, expected: str, path: str = "") -> None:
        super().__init__(f"is {json.dumps(found):.60}, but must be {expected}")
        self.path = path

    def within(self, step: str) -> FormError:
        """Return this error, whose path now begins with *step*."""
        self.path = step + self.path
        return self


class Form(Protocol):
    """How the values of one type are written."""

    def encode(self, value: Any, /) -> Json:
        """Return *value* as JSON."""

    def decode(self, data: Json, /) -> Any:
        """Return the value that *data* stands for, or raise `FormError`."""

    def schema(self, definitions: Schema, /) -> Schema:
        """Return the JSON Schema, and add the objects that it refers to to *definitions*."""


@cache
def form_of(kind: Any) -> Form:
    """Return the form of *kind*, which is a type of the core."""
    parts = get_args(kind)
    if get_origin(kind) is UnionType:
        members = [one for one in parts if one is not NoneType]
        form = form_of(members[0]) if len(members) == 1 else _Union(members)
        return _Optional(form) if NoneType in parts else form
    if get_origin(kind) is tuple:
        return _List(form_of(parts[0])) if parts[1] is ... else _pair(*parts)
    if is_dataclass(kind):
        return _record(kind)
    if issubclass(kind, Enum):
        return _Choice(kind)
    return _Bytes() if kind is bytes else _Scalar(kind)


@dataclass(frozen=True)
class _Scalar:
    kind: type

    def encode(self, value: Any) -> Json:
        return value

    def decode(self, data: Json) -> Any:
        if data is None:
            return self.kind()
        if type(data) is not self.kind:
            raise FormError(data, f"of the type {self.schema({})['type']}")
        return data

    def schema(self, _: Schema) -> Schema:
        if self.kind is int:
            return {"type": "integer", "minimum": 0, "maximum": MAX_INTEGER}
        return {"type": "boolean" if self.kind is bool else "string"}


class _Bytes:
    def encode(self, value: bytes) -> Json:
        return base64.b64encode(value).decode()

    def decode(self, data: Json) -> bytes:
        try:
            return base64.b64decode("" if data is None else data, validate=True)
        except (TypeError, ValueError):
            raise FormError(data, "a string in base64") from None

    def schema(self, _: Schema) -> Schema:
        return {"type": ["string", "null"], "contentEncoding": "base64"}


@dataclass(frozen=True)
class _Choice:
    kind: type[Enum]

    def encode(self, value: Enum) -> Json:
        return value.value

    def decode(self, data: Json) -> Enum:
        try:
            return self.kind(data)
        except ValueError:
            raise FormError(data, f"one of {', '.join(one.value for one in self.kind)}") from None

    def schema(self, _: Schema) -> Schema:
        return {"enum": [one.value for one in self.kind]}


@dataclass(frozen=True)
class _Optional:
    """A value or None. No optional number of the core can be 0, and no optional id can be ""."""

    form: Form

    def encode(self, value: Any) -> Json:
        return None if value is None else self.form.encode(value)

    def decode(self, data: Json) -> Any:
        return None if data in (None, 0, "") else self.form.decode(data)

    def schema(self, definitions: Schema) -> Schema:
        return {"anyOf": [self.form.schema(definitions), {"type": "null"}]}


@dataclass(frozen=True)
class _List:
    item: Form

    def encode(self, value: tuple[Any, ...]) -> Json:
        return [self.item.encode(one) for one in value]

    def decode(self, data: Json) -> tuple[Any, ...]:
        if not isinstance(data, list | None):
            raise FormError(data, "a list")
        items = []
        for at, one in enumerate(data or ()):
            try:
                items.append(self.item.decode(one))
            except FormError as error:
                raise error.within(f"[{at}]") from None
        return tuple(items)

    def schema(self, definitions: Schema) -> Schema:
        return {"type": ["array", "null"], "items": self.item.schema(definitions)}


@dataclass(frozen=True)
class _Object:
    """Named *fields*. *build* makes a value of them, and *read* gets one of them from a value."""

    fields: dict[str, Form]
    build: Callable[..., Any]
    read: Callable[[Any, str], Any] = getattr
    name: str = ""
    summary: str = ""

    def encode(self, value: Any) -> Json:
        return {name: form.encode(self.read(value, name)) for name, form in self.fields.items()}

    def decode(self, data: Json) -> Any:
        if not isinstance(data, dict | None):
            raise FormError(data, "an object")
        given, parts = data or {}, {}
        for name, form in self.fields.items():
            try:
                parts[name] = form.decode(given.get(name))
            except FormError as error:
                raise error.within(f".{name}") from None
        return self.build(**parts)

    def schema(self, definitions: Schema) -> Schema:
        properties = {name: form.schema(definitions) for name, form in self.fields.items()}
        schema = {"type": "object", "properties": properties}
        if not self.name:
            return schema
        definitions[self.name] = {"description": self.summary, **schema}
        return {"$ref": f"#/$defs/{self.name}"}


def _record(kind: Any) -> _Object:
    fields = {name: form_of(hint) for name, hint in get_type_hints(kind).items()}
    summary = (kind.__doc__ or "").partition("\n")[0]
    return _Object(fields, kind, name=kind.__name__, summary=summary)


def _pair(key: Any, value: Any) -> _Object:
    """A pair is an object, because few languages can decode a list of mixed types."""
    fields = {"key": form_of(key), "value": form_of(value)}
    return _Object(fields, lambda key, value: (key, value), lambda pair, name: pair[name != "key"])


class _Union:
    """One of several objects, which the field ``type`` names. Bytes become a "Command"."""

    def __init__(self, members: list[type]) -> None:
        command = _Object(
            {"value": _Bytes()}, lambda value: value, lambda value, _: value, "Command", "Bytes."
        )
        self._by_class = {one: command if one is bytes else _record(one) for one in members}
        self._by_name = {form.name: form for form in self._by_class.values()}

    def encode(self, value: Any) -> Json:
        form = self._by_class[type(value)]
        return {"type": form.name, **form.encode(value)}

    def decode(self, data: Json) -> Any:
        if not isinstance(data, dict):
            raise FormError(data, 'an object with a "type"')
        name = data.get("type")
        if not isinstance(name, str) or name not in self._by_name:
            raise FormError(name, f"one of {', '.join(self._by_name)}", ".type")
        return self._by_name[name].decode(data)

    def schema(self, definitions: Schema) -> Schema:
        choices = [
            {"properties": {"type": {"const": name}}, **form.schema(definitions)}
            for name, form in self._by_name.items()
        ]
        return {"type": "object", "required": ["type"], "oneOf": choices}
