"""A binary format for the core's values, derived from their type annotations.

| Type       | Bytes                                                          |
|------------|----------------------------------------------------------------|
| int, float | 8 bytes, big-endian. An int is from 0 to 2**63 - 1.            |
| bytes, str | The length as 4 bytes, then the contents. Text is UTF-8.       |
| tuple      | The items. A tuple of variable length starts with 4 bytes for  |
|            | their number.                                                  |
| union      | 1 byte for the position of the type in the union, then the     |
|            | value. None takes no bytes.                                    |
| bool, Enum | 1 byte for the position of the value.                          |
| dataclass  | The fields, in order.                                          |

Each value has exactly one encoding, and decoding creates only the annotated types. Journals are
stored in this format, so fields and the members of unions must keep their order.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Any, NamedTuple, get_args, get_origin, get_type_hints

from huffleraft.core import Configuration, Entry, EntryId, Log
from huffleraft.driver.errors import DecodeError

_INT, _FLOAT, _LENGTH = struct.Struct(">q"), struct.Struct(">d"), struct.Struct(">I")


def encode(kind: Any, value: object) -> bytes:
    """Encode *value*, which has the type *kind*. Raises TypeError if it does not."""
    output = bytearray()
    try:
        _format(kind).write(value, output)
    except (AttributeError, KeyError, ValueError, struct.error) as error:
        raise TypeError(f"cannot encode this {type(value).__name__}: {error!r}") from error
    return bytes(output)


def decode(kind: Any, data: bytes) -> Any:
    """Decode *data*, which must be exactly one value of the type *kind*, or raise DecodeError."""
    source = _Source(data)
    try:
        value = _format(kind).read(source)
    # This also catches invalid UTF-8 and failed checks in the core's constructors.
    except ValueError as error:
        raise DecodeError(str(error)) from None
    if source.remaining:
        raise DecodeError(f"{source.remaining} unexpected bytes follow the value")
    return value


class _Source:
    """The bytes that remain to be decoded."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self.remaining = len(data)

    def take(self, size: int) -> bytes:
        if size > self.remaining:
            raise DecodeError("the data ends in the middle of a value")
        start = len(self._data) - self.remaining
        self.remaining -= size
        return self._data[start : start + size]

    def length(self) -> int:
        return int.from_bytes(self.take(_LENGTH.size))

    def choice(self, count: int) -> int:
        (position,) = self.take(1)
        if position >= count:
            raise DecodeError(f"expected a tag below {count}, but got {position}")
        return position


class _Format(NamedTuple):
    write: Callable[[Any, bytearray], None]
    read: Callable[[_Source], Any]


@cache
def _format(kind: Any) -> _Format:
    arguments = get_args(kind)
    if isinstance(kind, UnionType):
        return _union(arguments)
    if get_origin(kind) is tuple:
        return _sequence(arguments[0]) if arguments[-1] is ... else _product(arguments)
    if kind in _PRIMITIVES:
        return _PRIMITIVES[kind]
    if kind is bool or issubclass(kind, Enum):
        return _choice((False, True) if kind is bool else tuple(kind))
    if kind is Log:
        parts = _format(tuple[EntryId, tuple[Entry, ...]])
        return _Format(
            lambda log, output: parts.write((log.base, log.between(1, log.last_index)), output),
            lambda source: Log(*parts.read(source)),
        )
    assert is_dataclass(kind), f"there is no format for {kind}"
    return _dataclass(kind)


def _union(kinds: tuple[Any, ...]) -> _Format:
    formats = [_format(kind) for kind in kinds]
    positions = {get_origin(kind) or kind: position for position, kind in enumerate(kinds)}

    def write(value: object, output: bytearray) -> None:
        output.append(position := positions[type(value)])
        formats[position].write(value, output)

    return _Format(write, lambda source: formats[source.choice(len(kinds))].read(source))


def _choice(values: tuple[object, ...]) -> _Format:
    return _Format(
        lambda value, output: output.append(values.index(value)),
        lambda source: values[source.choice(len(values))],
    )


def _sequence(kind: Any) -> _Format:
    item = _format(kind)

    def write(values: tuple[object, ...], output: bytearray) -> None:
        output += _LENGTH.pack(len(values))
        for value in values:
            item.write(value, output)

    # Every item takes at least one byte, so if the item count is too large, decoding runs out of
    # data and fails.
    return _Format(write, lambda source: tuple([item.read(source) for _ in range(source.length())]))


def _product(kinds: tuple[Any, ...]) -> _Format:
    formats = [_format(kind) for kind in kinds]

    def write(values: tuple[object, ...], output: bytearray) -> None:
        for item, value in zip(formats, values, strict=True):
            item.write(value, output)

    return _Format(write, lambda source: tuple([item.read(source) for item in formats]))


def _dataclass(kind: Any) -> _Format:
    hints = get_type_hints(kind)
    encoded = [field for field in fields(kind) if field.metadata.get("encoded", True)]
    formats = {field.name: _format(hints[field.name]) for field in encoded}

    def write(value: object, output: bytearray) -> None:
        for name, item in formats.items():
            item.write(getattr(value, name), output)

    def read(source: _Source) -> object:
        value = kind(**{name: item.read(source) for name, item in formats.items()})
        if kind is Configuration:
            _check_configuration(value)
        return value

    return _Format(write, read)


def _check_configuration(configuration: Configuration) -> None:
    """Refuse a configuration that `Configuration.of` and `entering` could not have built."""
    voters, learners = configuration.voters, configuration.learners
    addressed = tuple(node for node, _ in configuration.addresses)
    for nodes in (voters, learners, configuration.old_voters, addressed):
        if list(nodes) != sorted(set(nodes)):
            raise DecodeError("the members of a configuration must be sorted and distinct")
    if not set(voters).isdisjoint(learners):
        raise DecodeError("a member of a configuration cannot be both a voter and a learner")
    if not voters and configuration.members:
        raise DecodeError("a configuration that has members must have a voter")


def _write_int(value: int, output: bytearray) -> None:
    if value < 0:
        raise ValueError(f"{value} is negative")
    output += _INT.pack(value)


def _read_int(source: _Source) -> int:
    value = int.from_bytes(source.take(_INT.size))
    if value >> 63:
        raise DecodeError(f"{value} is too large")
    return value


def _write_bytes(value: bytes, output: bytearray) -> None:
    output += _LENGTH.pack(len(value))
    output += value


_PRIMITIVES: dict[type, _Format] = {
    NoneType: _Format(lambda _value, _output: None, lambda _source: None),
    int: _Format(_write_int, _read_int),
    float: _Format(
        lambda value, output: output.extend(_FLOAT.pack(value)),
        lambda source: _FLOAT.unpack(source.take(_FLOAT.size))[0],
    ),
    bytes: _Format(_write_bytes, lambda source: source.take(source.length())),
    str: _Format(
        lambda value, output: _write_bytes(value.encode(), output),
        lambda source: source.take(source.length()).decode(),
    ),
}
