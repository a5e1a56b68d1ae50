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

The format has five versions. A field that is marked with ``"since"`` is absent from earlier ones.
Version 1 also lacks the core's ``identities``. Those of a configuration follow the name of its
state machine instead, as they do in journals of the formats 1 and 2.
Version 3 keeps packets small: an int is 1 byte for its length, then the fewest bytes that hold it.

For speed, this module generates one function that writes a type and one that reads it, much as
`dataclasses` generates ``__init__``. Only the annotations go into their source, never any data.
"""

from __future__ import annotations

import itertools
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import Field, fields, is_dataclass, replace
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Any, Final, get_args, get_origin, get_type_hints

from huffleraft.core import Configuration, Entry, EntryId, Log
from huffleraft.core.identities import Identities
from huffleraft.driver.errors import DecodeError

_INT, _FLOAT, _LENGTH = struct.Struct(">q"), struct.Struct(">d"), struct.Struct(">I")
_LOG: Final = tuple[EntryId, tuple[Entry, ...]]
_Writer = Callable[[Any, Callable[[bytes], None]], None]
_WRITER_ERRORS: Final = (AttributeError, KeyError, ValueError, struct.error)
_BEFORE_IDENTITIES: Final = "\0identities="
_TRUNCATED: Final = "the data ends in the middle of a value"


def encode(kind: Any, value: object, version: int = 1) -> bytes:
    """Encode *value*, which has the type *kind*. Raises TypeError if it does not."""
    return encoder(kind, version)(value)


@cache
def encoder(kind: Any, version: int = 1) -> Callable[[object], bytes]:
    """Return a function that does the same as `encode` for one *kind*, and starts faster."""
    write: _Writer | None = None

    def encode_value(value: object) -> bytes:
        nonlocal write
        write = write or _writer(kind, version)  # compiled on first use, to keep imports fast
        parts: list[bytes] = []
        try:
            write(value, parts.append)
        except _WRITER_ERRORS as error:
            raise _cannot_encode(value, error) from error
        return b"".join(parts)

    return encode_value


def encode_parts(kind: Any, value: object, version: int = 1) -> list[bytes]:
    """Return the result of `encode` in parts, without copying any bytes that *value* holds."""
    parts: list[bytes] = []
    try:
        _writer(kind, version)(value, parts.append)
    except _WRITER_ERRORS as error:
        raise _cannot_encode(value, error) from error
    return parts


def _cannot_encode(value: object, error: Exception) -> TypeError:
    return TypeError(f"cannot encode this {type(value).__name__}: {error!r}")


def decode(kind: Any, data: bytes | memoryview, version: int = 1) -> Any:
    """Decode *data*, which must be exactly one value of the type *kind*, or raise DecodeError."""
    try:
        value, end = _reader(kind, version)(data)
    except (IndexError, struct.error):
        raise DecodeError(_TRUNCATED) from None
    # This also catches invalid UTF-8 and failed checks in the core's constructors.
    except ValueError as error:
        raise DecodeError(str(error)) from None
    if end < len(data):
        raise DecodeError(f"{len(data) - end} unexpected bytes follow the value")
    return value


class _Function:
    """The source of a generated function, and the constants that it refers to."""

    def __init__(self, parameters: str, version: int) -> None:
        self.version = version
        self._lines = [f"def function({parameters}):"]
        self._depth = 1
        self._numbers = itertools.count()
        self._constants: dict[str, Any] = {}

    def variable(self) -> str:
        """Return a name that is not in use yet."""
        return f"v{next(self._numbers)}"

    def constant(self, value: object) -> str:
        """Return a name for *value*."""
        self._constants[name := self.variable()] = value
        return name

    def add(self, *lines: str) -> None:
        self._lines += [" " * self._depth + line for line in lines]

    @contextmanager
    def block(self, header: str) -> Iterator[None]:
        self.add(f"{header}:", " pass")
        self._depth += 1
        yield
        self._depth -= 1

    def compile(self) -> Any:
        exec("\n".join(self._lines), self._constants)  # noqa: S102 - as dataclasses do
        return self._constants["function"]


# Writing.


@cache
def _writer(kind: Any, version: int) -> _Writer:
    code = _Function("value, put", version)
    _write(code, kind, "value")
    return code.compile()  # type: ignore[no-any-return]


def _write(code: _Function, kind: Any, expression: str) -> None:
    """Add the lines that pass the bytes of *expression*, a value of type *kind*, to ``put``."""
    value, arguments = code.variable(), get_args(kind)
    code.add(f"{value} = {expression}")
    if isinstance(kind, UnionType):
        for position, member in enumerate(arguments):
            keyword, class_ = "elif" if position else "if", get_origin(member) or member
            with code.block(f"{keyword} type({value}) is {code.constant(class_)}"):
                code.add(f"put({bytes([position])!r})")
                _write(code, member, value)
        code.add(f"else: raise KeyError(type({value}))")
    elif get_origin(kind) is tuple and arguments[-1] is ...:
        code.add(f"put({code.constant(_LENGTH.pack)}(len({value})))")
        with code.block(f"for {(item := code.variable())} in {value}"):
            _write(code, arguments[0], item)
    elif get_origin(kind) is tuple:
        items = [code.variable() for _ in arguments]
        code.add(f"[{', '.join(items)}] = {value}")
        for member, item in zip(arguments, items, strict=True):
            _write(code, member, item)
    elif kind is Log:
        _write(code, _LOG, f"{value}.base, {value}.between(1, {value}.last_index)")
    elif is_dataclass(kind):
        if kind is Configuration and code.version == 1:
            code.add(f"{value} = {code.constant(_pack_identities)}({value})")
        for name, member in _fields(kind, code.version):
            _write(code, member, f"{value}.{name}")
    elif kind is not NoneType:
        _write_primitive(code, kind, value)


def _write_primitive(code: _Function, kind: Any, value: str) -> None:
    if kind is int:
        code.add(f"if {value} < 0: raise ValueError(f'{{{value}}} is negative')")
        code.add(f"put({code.constant(_INT.pack if code.version < 3 else _pack_short)}({value}))")
    elif kind is float:
        code.add(f"put({code.constant(_FLOAT.pack)}({value}))")
    elif kind is str:
        _write(code, bytes, f"{value}.encode()")
    elif kind is bytes:
        code.add(f"put({code.constant(_LENGTH.pack)}(len({value})))", f"put({value})")
    else:
        tags = {choice: bytes([position]) for position, choice in enumerate(_choices(kind))}
        code.add(f"put({code.constant(tags)}[{value}])")


def _pack_short(value: int) -> bytes:
    digits = _INT.pack(value).lstrip(b"\0")
    return bytes([len(digits)]) + digits


# Reading.


def _unpack_short(data: bytes | memoryview, at: int) -> tuple[int, int]:
    end = at + 1 + data[at]
    value = int.from_bytes(data[at + 1 : end])
    if data[at:end] != _pack_short(value):
        raise DecodeError("a number is cut short, or starts with a zero")
    return value, end


@cache
def _reader(kind: Any, version: int) -> Callable[[bytes | memoryview], tuple[Any, int]]:
    code = _Function("data", version)
    code.add("at, size, is_bytes = 0, len(data), type(data) is bytes")
    code.add(f"return {_read(code, kind)}, at")
    return code.compile()  # type: ignore[no-any-return]


def _read(code: _Function, kind: Any) -> str:
    """Add the lines that read a *kind* at ``data[at]`` and advance ``at``. Return its variable."""
    value, arguments = code.variable(), get_args(kind)
    if isinstance(kind, UnionType):
        tag = _read_tag(code, len(arguments))
        for position, member in enumerate(arguments):
            with code.block(f"{'elif' if position else 'if'} {tag} == {position}"):
                code.add(f"{value} = {_read(code, member)}")
    elif get_origin(kind) is tuple and arguments[-1] is ...:
        # Every item takes at least one byte, so a count that is too large runs out of data.
        code.add(f"{value} = []")
        with code.block(f"for _ in range({_read_number(code, _LENGTH)})"):
            code.add(f"{value}.append({_read(code, arguments[0])})")
        code.add(f"{value} = tuple({value})")
    elif get_origin(kind) is tuple:
        code.add(f"{value} = {', '.join([_read(code, member) for member in arguments])},")
    elif kind is Log:
        code.add(f"{value} = {code.constant(Log)}(*{_read(code, _LOG)})")
    elif is_dataclass(kind):
        members = {name: _read(code, member) for name, member in _fields(kind, code.version)}
        _construct(code, kind, value, members)
    else:
        return _read_primitive(code, kind)
    return value


def _read_primitive(code: _Function, kind: Any) -> str:
    if kind is NoneType:
        return "None"
    if kind is float:
        return _read_number(code, _FLOAT)
    if kind is int and code.version >= 3:
        code.add(f"{(value := code.variable())}, at = {code.constant(_unpack_short)}(data, at)")
    elif kind is int:
        value = _read_number(code, _INT)
        code.add(f"if {value} < 0: raise ValueError(f'{{{value} + 2**64}} is too large')")
    elif kind is str:
        code.add(f"{(value := code.variable())} = {_read(code, bytes)}.decode()")
    elif kind is bytes:
        value = _read_number(code, _LENGTH)
        code.add(f"start = at; at += {value}", f"if at > size: raise ValueError({_TRUNCATED!r})")
        code.add(f"{value} = data[start:at] if is_bytes else bytes(data[start:at])")
    else:
        value = _read_tag(code, len(choices := _choices(kind)))
        code.add(f"{value} = {code.constant(choices)}[{value}]")
    return value


def _read_number(code: _Function, layout: struct.Struct) -> str:
    value = code.variable()
    code.add(f"{value}, = {code.constant(layout.unpack_from)}(data, at); at += {layout.size}")
    return value


def _read_tag(code: _Function, count: int) -> str:
    tag = code.variable()
    error = f"ValueError(f'expected a tag below {count}, but got {{{tag}}}')"
    code.add(f"{tag} = data[at]; at += 1", f"if {tag} >= {count}: raise {error}")
    return tag


def _construct(code: _Function, kind: Any, value: str, members: dict[str, str]) -> None:
    """Add the lines that set *value* to an instance of the dataclass *kind*."""
    is_plain = hasattr(kind, "__slots__") and not hasattr(kind, "__post_init__")
    if not is_plain or len(members) < len(fields(kind)):
        arguments = ", ".join(f"{name}={member}" for name, member in members.items())
        code.add(f"{value} = {code.constant(kind)}({arguments})")
    else:  # several times faster than the `__init__` of a frozen class
        code.add(f"{value} = {code.constant(_mutable_subclass(kind))}()")
        code.add(*(f"{value}.{name} = {member}" for name, member in members.items()))
        code.add(f"{value}.__class__ = {code.constant(kind)}")
    if kind is Configuration:
        code.add(f"{code.constant(_check_configuration)}({value})")
        if code.version == 1:
            code.add(f"{value} = {code.constant(_unpack_identities)}({value})")


@cache
def _mutable_subclass(frozen: Any) -> type:
    plain = {name: getattr(object, name) for name in ("__init__", "__setattr__", "__delattr__")}
    return type(frozen.__name__, (frozen,), {"__slots__": (), **plain})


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


# Identities in version 1.


def _pack_identities(configuration: Configuration) -> Configuration:
    if configuration.identities is None:
        return configuration
    packed = _BEFORE_IDENTITIES + encode(Identities, configuration.identities).hex()
    return replace(configuration, machine=configuration.machine + packed)


def _unpack_identities(configuration: Configuration) -> Configuration:
    machine, found, packed = configuration.machine.partition(_BEFORE_IDENTITIES)
    if not found:
        return configuration
    identities = decode(Identities, bytes.fromhex(packed))
    return replace(configuration, machine=machine, identities=identities)


# The parts of a type.


def _fields(kind: Any, version: int) -> list[tuple[str, Any]]:
    hints = get_type_hints(kind)
    return [(one.name, hints[one.name]) for one in fields(kind) if _is_encoded(one, version)]


def _is_encoded(field: Field[Any], version: int) -> bool:
    since = 2 if field.name == "identities" else field.metadata.get("since", 1)
    return bool(since <= version)


def _choices(kind: Any) -> tuple[object, ...]:
    assert kind is bool or issubclass(kind, Enum), f"there is no format for {kind}"
    return (False, True) if kind is bool else tuple(kind)
