"""Teach msgspec the types that it lacks: deques, pydantic's models, and subclasses of dict."""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import GenericAlias, ModuleType
from typing import Any, Final, NoReturn, get_args, get_origin

import msgspec

from huffleraft.node.classes.values import models
from huffleraft.node.codec.fields import UNREADABLE

DICT_SUBCLASSES: Final = (Counter, OrderedDict, defaultdict)
CONTAINERS: Final = (deque, *DICT_SUBCLASSES)

BOUNDED_DEQUE: Final = 113
"""The MessagePack extension for a deque with a `maxlen`. It holds that length and the items."""


# Encoding.


def new_encoder(*, for_arguments: bool = False, in_model: bool = False) -> Callable[[Any], bytes]:
    """Return a function that encodes any supported value as MessagePack.

    *for_arguments* is explained in `models.contents`. With *in_model*, the function also accepts
    the types that only pydantic could decode.
    """

    def hook(value: Any) -> Any:
        if isinstance(value, deque):
            if value.maxlen is None:
                return list(value)
            return msgspec.msgpack.Ext(BOUNDED_DEQUE, encode((value.maxlen, list(value))))
        if models.is_model(type(value)):
            return msgspec.Raw(encode_contents(models.contents(value, as_argument=for_arguments)))
        return models.as_plain(value) if in_model else refuse(value)

    encode = msgspec.msgpack.Encoder(enc_hook=hook).encode
    encode_contents = (
        encode if in_model else new_encoder(for_arguments=for_arguments, in_model=True)
    )
    return encode


def is_encodable(value: Any) -> bool:
    """Return whether *value* can be encoded."""
    try:
        _encode(value)
    except (TypeError, ValueError, OverflowError, RecursionError):
        return False
    return True


def encode_hook_for_json(value: Any, *, as_argument: bool = False) -> Any:
    """Convert a deque or a model for msgspec's JSON encoder. A model writes its own JSON."""
    if isinstance(value, deque):
        return list(value)
    if not models.is_model(type(value)):
        refuse(value)
    omitted = models.left_unset(value) if as_argument else None
    return msgspec.Raw(value.model_dump_json(exclude=omitted, by_alias=False, round_trip=True))


def refuse(value: Any) -> NoReturn:
    """Raise the TypeError for a *value* that an encoder does not support."""
    name = type(value).__name__
    if isinstance(value, deque) or models.is_model(type(value)):
        raise TypeError(f"a {name} needs cluster version 9; run `huffleraft cluster upgrade`")
    raise TypeError(f"Encoding objects of type {name} is unsupported")


# Decoding.


def new_decoder(hint: Any) -> Callable[[bytes | msgspec.Raw], Any]:
    """Return a function that decodes MessagePack as *hint*. Raises TypeError for a bad hint."""
    return msgspec.msgpack.Decoder(hint, dec_hook=decode_hook, ext_hook=_decode_extension).decode


def decode_json(data: bytes, hint: Any) -> Any:
    """Decode the JSON in *data* as *hint*."""
    return msgspec.json.decode(data, type=hint, dec_hook=partial(decode_hook, codec=msgspec.json))


def decode_hook(hint: Any, value: Any, codec: ModuleType = msgspec.msgpack) -> Any:
    """Build a value of the type *hint* from what *codec* has decoded without a type."""
    kind, is_json = get_origin(hint) or hint, codec is msgspec.json
    if models.is_model(kind):
        if is_json:
            return hint.model_validate_json(codec.encode(value), by_alias=True, by_name=True)
        return models.build(hint, value)
    if kind not in CONTAINERS:
        return value  # msgspec checks the type of the returned value, and reports a mismatch.
    inner = (*get_args(hint), Any, Any)
    plain = GenericAlias(list, inner[:1]) if kind is deque else GenericAlias(dict, inner[:2])
    maxlen = None
    if isinstance(value, deque):
        maxlen, value = value.maxlen, list(value)
    items = (
        decode_json(codec.encode(value), plain) if is_json else new_decoder(plain)(_encode(value))
    )
    if kind is deque:
        return deque(items, maxlen)
    return defaultdict(None, items) if kind is defaultdict else kind(items)


def _decode_extension(code: int, data: memoryview) -> Any:
    if code != BOUNDED_DEQUE:
        return msgspec.msgpack.Ext(code, bytes(data))
    maxlen, items = _decode_bounded(bytes(data))
    return deque(items, maxlen)


class _HashableMap(dict[Any, Any]):
    """A dict that is hashable, for decoding a frozen record that is used as a dict key."""

    __hash__ = object.__hash__  # type: ignore[assignment]


def decode_untyped(data: bytes, *, is_key: bool = False) -> Any:
    """Decode *data* without an annotation. Unlike msgspec, accept map keys that are maps."""
    marker = data[0]
    is_map = marker >> 4 == 0x8 or marker in (0xDE, 0xDF)  # fixmap, map 16, map 32
    is_array = marker >> 4 == 0x9 or marker in (0xDC, 0xDD)
    if not (is_map or is_array):
        return msgspec.msgpack.decode(data, ext_hook=_items_of_extension)
    if not is_key:
        with suppress(*UNREADABLE):
            return msgspec.msgpack.decode(data, ext_hook=_items_of_extension)
    if is_array:
        return tuple(decode_untyped(bytes(one), is_key=is_key) for one in decode_array(data))
    # Replace the header, to read a map of n pairs as an array of 2n items.
    start = {0xDE: 3, 0xDF: 5}.get(marker, 1)
    size = int.from_bytes(data[1:start]) if start > 1 else marker & 0xF
    items = list(map(bytes, decode_array(b"\xdd" + (2 * size).to_bytes(4) + data[start:])))
    keys = (decode_untyped(one, is_key=True) for one in items[::2])
    return _HashableMap(zip(keys, map(decode_untyped, items[1::2]), strict=True))


def _items_of_extension(code: int, data: memoryview) -> Any:
    return decode_untyped(bytes(data))[1] if code == BOUNDED_DEQUE else bytes(data)


decode_array: Final = msgspec.msgpack.Decoder(list[msgspec.Raw]).decode
"""Split an encoded array into its encoded items."""
encode_part: Final = new_encoder(in_model=True)
"""Encode a part of a value that was encoded as a whole, and so may come from a model."""
_encode: Final = new_encoder()
_decode_bounded: Final = new_decoder(tuple[int, list[Any]])
