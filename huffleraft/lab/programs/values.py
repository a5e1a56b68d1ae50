"""Decode a program's messages and saved states into the values that the referee checks.

Each value keeps its JSON text, which is what the program gets back. The program's own fields
therefore survive, and so does its way of writing an empty value.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass, fields
from functools import lru_cache
from typing import Any, Final, TypeVar

import msgspec

from huffleraft.lab.interface import MESSAGES, Entry, Saved, Snapshot

T = TypeVar("T")

_TEXT: Final = "_json_text"
_OWN: Final = "_json_own_fields"
_NATIVE: Final = "raw"
"""The field for a library's own encoding of a value, which means nothing to a reader."""

_MESSAGES: Final = {kind.__name__.lower(): kind for kind in MESSAGES}
_FIELDS: Final = {
    kind: tuple(one.name for one in fields(kind)) for kind in (*MESSAGES, Entry, Saved, Snapshot)
}
_NAMES: Final = {int: "an integer", bool: "true or false", str: "a string", list: "a list"}


@dataclass(frozen=True)
class OwnMessage:
    """A message of a *type* that the learner has added. It may have a *term*."""

    type: str
    term: int | None


def type_of(message: object) -> str:
    """Return the name of the type of *message*, in whichever language it was written."""
    return message.type if isinstance(message, OwnMessage) else type(message).__name__


def own_fields(value: object) -> dict[str, object]:
    """Return the fields that a program has added to *value*, except for the native one."""
    own: dict[str, object] = getattr(value, "__dict__", {}).get(_OWN, {})
    return {name: one for name, one in own.items() if name != _NATIVE} if _NATIVE in own else own


def own_text(value: object) -> bytes:
    """Return `own_fields` in a form that can be sorted."""
    return msgspec.json.encode(own, order="sorted") if (own := own_fields(value)) else b""


def as_written(value: object) -> object:
    """Return what to encode for *value*: the program's own text, if it came from there."""
    return msgspec.Raw(text) if (text := vars(value).get(_TEXT)) else value


@lru_cache(maxsize=4096)
def decode(kind: type[T], text: bytes) -> T:
    """Decode a value of the class *kind*, or a message for `object`. Raise `ValueError`."""
    data = msgspec.json.decode(text)
    value: T = _message(data) if kind is object else _value(kind, data)
    vars(value)[_TEXT] = text
    return value


def _message(data: Any) -> Any:
    if not isinstance(data, dict) or not isinstance(name := data.pop("type", None), str):
        raise ValueError('a message must be an object with a string in its field "type"')  # noqa: TRY004
    if kind := _MESSAGES.get(name.replace("_", "").lower()):
        if name != kind.__name__:
            raise ValueError(f'the type "{name}" must be spelled "{kind.__name__}"')
        return _value(kind, data)
    message = OwnMessage(name, term if isinstance(term := data.get("term"), int) else None)
    vars(message)[_OWN] = data
    return message


def _value(kind: Any, data: Any) -> Any:
    if not isinstance(data, dict):
        raise ValueError(f"{kind.__name__} must be an object, not {_brief(data)}")  # noqa: TRY004
    arguments = []
    for name in _FIELDS[kind]:
        try:
            arguments.append(_READERS.get(name, _integer)(data.get(name)))
        except TypeError as wanted:
            actual = f"not {_brief(data[name])}" if name in data else "but is missing"
            raise ValueError(f"{kind.__name__}.{name} must be {wanted}, {actual}") from None
        data.pop(name, None)
    value = kind(*arguments)
    vars(value)[_OWN] = data
    return value


def _exactly(kind: type[T], data: object) -> T:
    if type(data) is not kind:
        raise TypeError(_NAMES[kind])
    return data


def _integer(data: object) -> int:
    if type(data) is int:
        return data
    # Some languages have only floats.
    return int(data) if isinstance(data, float) and data.is_integer() else _exactly(int, data)


def _entries(data: Any) -> list[Entry]:
    entries = [] if data is None else _exactly(list, data)
    return [_entry(text) for text in map(msgspec.json.encode, entries)]


@lru_cache(maxsize=4096)
def _entry(text: bytes) -> Any:
    """Decode an entry. Every save repeats the whole log, so the cache saves most of the work."""
    return _value(Entry, msgspec.json.decode(text))


def _brief(data: object) -> str:
    return json.dumps(data)[:60]


_READERS: Final[dict[str, Callable[[Any], object]]] = {
    "vote_granted": lambda data: _exactly(bool, data),
    "success": lambda data: _exactly(bool, data),
    "data": lambda data: _exactly(str, data),
    "command": lambda data: None if data is None else _exactly(str, data) or None,
    "voted_for": lambda data: None if data is None else _integer(data) or None,
    "snapshot": lambda data: Snapshot() if data is None else _value(Snapshot, data),
    "entries": _entries,
    "log": _entries,
}
"""How to read each field that is not an integer."""
