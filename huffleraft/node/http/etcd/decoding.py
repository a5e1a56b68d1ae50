"""Decode request bodies in the same way as etcd's JSON gateway.

A field name may be in snake case (`range_end`) or camel case (`rangeEnd`). A 64-bit integer may be
a number or a string. Bytes are in base64, which may contain line breaks. Unknown fields and null
values are ignored.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Final, TypeAlias, TypeVar

import msgspec
import msgspec.inspect

from huffleraft.errors import BadRequest
from huffleraft.node.codec.json_values import check_value_count
from huffleraft.node.http.etcd.messages import TxnRequest
from huffleraft.node.http.etcd.refusals import TOO_MANY_OPERATIONS, Code, Refusal
from huffleraft.node.http.messages import Request
from huffleraft.node.http.problems import shorten

MESSAGES_MAX: Final = 128
"""The maximum number of messages in the body of one watch or keepalive request."""

# Unlike msgspec, this decoder can read one JSON document from text that contains several.
_DECODER: Final = json.JSONDecoder()
_SPACE: Final = re.compile(r"[ \t\r\n]*")
_INTEGER: Final = re.compile(r"-?[0-9]{1,19}")

T = TypeVar("T", bound=msgspec.Struct)
_Normalizer: TypeAlias = Callable[[object], object]


def decode(kind: type[T], request: Request) -> T:
    """Decode the single message in a request's body. Raise Refusal if the body is invalid.

    An empty body is decoded as a message in which every field has its default value.
    """
    messages = _decode(kind, request, 1)
    return messages[0] if messages else kind()


def decode_all(kind: type[T], request: Request) -> list[T]:
    """Decode the sequence of messages in a request's body. Raise Refusal if it is invalid."""
    return _decode(kind, request, MESSAGES_MAX)


def _decode(kind: type[T], request: Request, most: int) -> list[T]:
    body = request.body or b""
    try:
        check_value_count(body)
    except BadRequest as error:
        why = TOO_MANY_OPERATIONS if kind is TxnRequest else str(error)
        raise Refusal(Code.INVALID_ARGUMENT, why) from None
    try:
        return [
            msgspec.convert(_normalize_message(kind, document), kind)
            for document in _split_documents(body.decode(), most)
        ]
    except (ValueError, msgspec.ValidationError, RecursionError) as error:
        why = shorten(f"the body is not a valid etcd request: {error}")
        raise Refusal(Code.INVALID_ARGUMENT, why) from None


def _split_documents(text: str, most: int) -> Iterator[object]:
    """Yield the JSON documents in *text*. Raise ValueError if there are more than *most*."""
    position = _skip_space(text, 0)
    for _ in range(most):
        if position == len(text):
            return
        document, end = _DECODER.raw_decode(text, position)
        yield document
        position = _skip_space(text, end)
    if position < len(text):
        raise ValueError(f"unexpected text after message {most}; no more messages are allowed")


def _skip_space(text: str, position: int) -> int:
    space = _SPACE.match(text, position)
    assert space is not None, "the pattern matches the empty string"
    return space.end()


# A normalizer converts the alternative spellings that etcd's gateway accepts to the spelling that
# msgspec expects. It returns a value of the wrong type unchanged, so that msgspec can report the
# error along with the field's path.


def _normalize_message(kind: type[msgspec.Struct], value: object) -> object:
    if not isinstance(value, dict):
        return value
    fields = _index_fields(kind)
    known = [(fields[key], one) for key, one in value.items() if key in fields and one is not None]
    return {name: normalize(one) for (name, normalize), one in known}


def _normalize_list(normalize: _Normalizer, value: object) -> object:
    return [normalize(one) for one in value] if isinstance(value, list) else value


def _normalize_integer(value: object) -> object:
    return int(value) if isinstance(value, str) and _INTEGER.fullmatch(value) else value


def _normalize_base64(value: object) -> object:
    return value.replace("\n", "").replace("\r", "") if isinstance(value, str) else value


@cache
def _index_fields(kind: type[msgspec.Struct]) -> dict[str, tuple[str, _Normalizer]]:
    """Map each accepted spelling of a field's name to the field's Python name and normalizer.

    The spellings are snake case and camel case. A normalizer converts the field's JSON value to the
    form that msgspec expects.
    """
    struct = msgspec.inspect.type_info(kind)
    assert isinstance(struct, msgspec.inspect.StructType), "every message is a struct"
    return {
        spelling: (field.name, _choose_normalizer(field.type))
        for field in struct.fields
        for spelling in (field.name, re.sub("_(.)", lambda one: one[1].upper(), field.name))
    }


def _choose_normalizer(kind: msgspec.inspect.Type) -> _Normalizer:
    match kind:
        case msgspec.inspect.IntType():
            return _normalize_integer
        case msgspec.inspect.BytesType():
            return _normalize_base64
        case msgspec.inspect.StructType(cls=struct):
            return partial(_normalize_message, struct)
        case msgspec.inspect.VarTupleType(item_type=item):
            return partial(_normalize_list, _choose_normalizer(item))
        case msgspec.inspect.UnionType(types=(optional, msgspec.inspect.NoneType())):
            return _choose_normalizer(optional)
        case _:
            return lambda value: value
